package e2e

import (
	"strings"
	"testing"

	"dbdb/tests/testkit"
	"dbdb/tests/testkit/browser"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDefaultQuotaFollowsGOMEMLIMIT(t *testing.T) {
	t.Parallel()
	s := newSingleNode(t)
	s.via = []string{"env", "GOMEMLIMIT=256MiB"}
	s.start()
	s.ready()
	assert.EqualValues(t, 160<<20/6, s.storage().Quota)
}

// An older voter reports no quota. It passes on the leader's rejections, and enforces nothing when it leads.
func TestHistoricVoterHasNoQuota(t *testing.T) {
	for _, commit := range []string{release6, release8} {
		t.Run(commit, func(t *testing.T) {
			servers := newCluster(t, 3)
			current, small, old := servers[0], servers[1], servers[2]
			old.binary = buildRelease(t, commit)
			current.binary = old.binary // a new cluster would be too new for it
			current.start()
			small.args = append(small.args, "--quota", "10kB")
			small.start()
			old.start()
			awaitVoters(servers)
			current.restartWith(binary)
			awaitVoters(servers)
			testkit.Eventually(t, "node1 knows node2's quota", func() bool { return current.storage().Quota == 10_000 })
			putUnder := func(leader, through *server, key string, status int) (body string) {
				testkit.Eventually(t, leader.name+" leads", func() bool {
					current.call("POST", "/v1/leader/transfer?to="+leader.name, "")
					return leaderOf(t, servers) == leader
				})
				return through.expect(status, "PUT", "/v1/kv/"+key, strings.Repeat("x", 6000))
			}
			putUnder(current, old, "a", 204)
			body := putUnder(current, old, "b", 507)
			require.Contains(t, body, "quota_exceeded")
			putUnder(old, small, "b", 204)
			putUnder(small, current, "c", 507)
		})
	}
}

func TestPageWarnsOfAFullStore(t *testing.T) {
	needsFastMachine(t)
	t.Parallel()
	s := newSingleNode(t)
	s.args = append(s.args, "--quota", "10KiB")
	s.start()
	s.ready()
	p := browser.Open(t, s.page())
	p.Await(`document.querySelector('#about').textContent.includes('0 B of 10 KiB used')`)
	p.Picture("empty.png")
	s.expect(204, "PUT", "/v1/kv/a", strings.Repeat("x", 9100))
	p.Await(`document.querySelector('#summary.warning').textContent.endsWith('The store is at 90% of its quota.')`)
	p.Await(`document.querySelector('#about').textContent.includes('9 KiB of 10 KiB used')`)
	p.Await(`document.querySelector('#story .grave')?.textContent.includes('running out of room')`)
	p.Picture("nearly-full.png")
}
