package cluster_test

import (
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/tests/testkit/apitest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	expiring = `{"op":"set","key":"x","value":"1","ttl":30}`
	renewX   = "/v1/kv/x?renew=true"
)

func TestRenewalDoesNotWaitForALeaderThatHasASuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 3)
		require.Equal(t, 200, c.call(c.Nodes[1], "POST", "/apply", expiring).Code)
		c.requirePromptFailover(t, func(follower *dbdbtest.Node) {
			assert.Equal(t, 204, c.call(follower, "POST", renewX, "").Code)
		})
	})
}

// Otherwise a former holder would keep the lock of a dead successor alive.
func TestRenewalForAnotherIndexDoesNotRestartTheTTL(t *testing.T) {
	leader, lf := leaderServer(t)
	require.Equal(t, 200, send(leader, "POST", "/apply", expiring).Code)
	lf.Store.SetTickInterval(time.Second)
	expiresWithin := func(seconds int) (expired bool) {
		for range seconds {
			lf.Store.Tick(lf.State.Term, func([]byte) error { expired = true; return nil })
		}
		return expired
	}
	require.False(t, expiresWithin(25))
	requireProblem(t, send(leader, "POST", renewX, "", apitest.Header("If-Match", `"3"`)).Result(), 412, "condition_failed")
	assert.True(t, expiresWithin(25))
}
