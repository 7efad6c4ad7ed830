package e2e

import (
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

// One follower is frozen, and the other one is removed. Whether that will be committed is open, so no
// answer may say that the member is gone: its operator would wipe it.
func TestRemovalIsDoneWhenItIsCommitted(t *testing.T) {
	servers := startCluster(t, 3)
	leader := leaderOf(t, servers)
	rest := without(servers, leader)
	frozen, leaving := rest[0], rest[1]
	remove := func() (code int, body string) { return leader.call("DELETE", "/v1/members/"+leaving.name, "") }
	members := func() string {
		_, body := leader.call("GET", "/v1/members", "")
		return body
	}
	frozen.pause()
	codes := make(chan int)
	for range 2 {
		go func() {
			code, _ := remove()
			codes <- code
		}()
		time.Sleep(100 * time.Millisecond)
	}
	for range 2 {
		assert.Contains(t, []int{503, 504}, <-codes)
		assert.Regexp(t, `"name":"`+leaving.name+`"[^}]*"leaving":true`, members())
	}
	frozen.resume()
	testkit.Eventually(t, "there is no such member", func() bool {
		code, _ := remove()
		return code == 404
	})
	assert.NotContains(t, members(), leaving.name)
}
