package main

import (
	"net/http"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

// This file tests membership changes while the leader waits for its --stop-delay to end: the time for which a
// node keeps serving after SIGTERM. Beyond the Raft paper, a leader rejects a change that would leave too few voters
// up, and a voter that is stopping does not count as up.

// withStoppingLeader runs a test on three voters whose leader, node1, has been told to stop but still serves.
func withStoppingLeader(t *testing.T, test func(t *testing.T, m *machine, node1 *testNode)) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _ := m.newPair("--stop-delay", "1m")
		m.newNode("node3").start("--join", node1.addr()).awaitReady()
		testkit.Eventually(t, "node3 votes", func() bool { return node1.voters() == 3 })
		node1.stop()
		node1.awaitLog("draining")
		test(t, m, node1)
	})
}

func TestRemovalDoesNotCountOnAStoppingLeader(t *testing.T) {
	withStoppingLeader(t, func(t *testing.T, _ *machine, node1 *testNode) {
		_, body := node1.call("DELETE", "/v1/members/node2", "")
		assert.Contains(t, body,
			"without node2, 1 of 2 voters would be up, and a quorum is 2; stopping or not reachable: node1")
	})
}

func TestJoinDoesNotCountOnAStoppingLeader(t *testing.T) {
	withStoppingLeader(t, func(t *testing.T, m *machine, node1 *testNode) {
		node4 := m.newNode("node4").start("--join", node1.addr())

		node4.awaitLog("with node4, 3 of 4 voters would have to be up; stopping or not reachable: node1")
		assert.Len(t, node1.status().Members, 3)
	})
}

func TestStoppingLeaderMayBeRemoved(t *testing.T) {
	withStoppingLeader(t, func(t *testing.T, _ *machine, node1 *testNode) {
		status, body := node1.call("DELETE", "/v1/members/node1", "")
		assert.Equal(t, http.StatusOK, status, body)
	})
}
