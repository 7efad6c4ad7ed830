package server_test

import (
	"net/http"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

// This file tests membership changes while the leader waits for its --stop-delay to end: the time for which a
// node keeps serving after SIGTERM. Beyond the Raft paper, a leader rejects a change that would leave too few voters
// up, and a voter that is stopping does not count as up.

// withStoppingLeader runs a test on three voters whose leader, node1, has been told to stop but still serves.
func withStoppingLeader(t *testing.T, test func(t *testing.T, m *apptest.Machine, node1 *apptest.Node)) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _ := m.NewPair("--stop-delay", "1m")
		m.NewNode("node3").Start("--join", node1.Addr()).AwaitReady()
		testkit.Eventually(t, "node3 votes", func() bool { return node1.Voters() == 3 })
		node1.Stop()
		node1.AwaitLog("draining")
		test(t, m, node1)
	})
}

func TestRemovalDoesNotCountOnAStoppingLeader(t *testing.T) {
	withStoppingLeader(t, func(t *testing.T, _ *apptest.Machine, node1 *apptest.Node) {
		_, body := node1.Call("DELETE", "/v1/members/node2", "")
		assert.Contains(t, body,
			"without node2, 1 of 2 voters would be up, and a quorum is 2; stopping or not reachable: node1")
	})
}

func TestJoinDoesNotCountOnAStoppingLeader(t *testing.T) {
	withStoppingLeader(t, func(t *testing.T, m *apptest.Machine, node1 *apptest.Node) {
		node4 := m.NewNode("node4").Start("--join", node1.Addr())

		node4.AwaitLog("with node4, 3 of 4 voters would have to be up; stopping or not reachable: node1")
		assert.Len(t, node1.Status().Members, 3)
	})
}

func TestStoppingLeaderMayBeRemoved(t *testing.T) {
	withStoppingLeader(t, func(t *testing.T, _ *apptest.Machine, node1 *apptest.Node) {
		status, body := node1.Call("DELETE", "/v1/members/node1", "")
		assert.Equal(t, http.StatusOK, status, body)
	})
}

// A load balancer keeps sending requests until its next readiness check.
func TestStopDelayKeepsServing(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := m.NewNode("node1").Start("--bootstrap", "--stop-delay=3s").AwaitReady()
		w := wire{Machine: m}

		begin := time.Now()
		n.Stop()
		n.AwaitLog("draining: ")

		assert.Equal(t, http.StatusServiceUnavailable, w.call(n, "GET /readyz", "").StatusCode)
		resp := w.call(n, "POST /apply", `{"op":"set","key":"x","value":"1"}`)
		assert.Equal(t, http.StatusOK, resp.StatusCode)
		assert.True(t, resp.Close, "the client must not reuse the connection")

		assert.Zero(t, n.AwaitExit())
		assert.WithinRange(t, time.Now(), begin.Add(3*time.Second), begin.Add(3100*time.Millisecond))
		transferWarning := testkit.Phrase("cmd/dbdb/internal/server/shutdown.go", "leadership transfer")
		assert.NotContains(t, n.Log.String(), transferWarning, "there is no other voter")
	})
}
