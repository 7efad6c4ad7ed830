package main

import (
	"os"
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests what the nodes advise in a cluster of two, where one failure leaves no quorum.

// wipedFounder returns a pair whose node1 has lost its data, and has started a second cluster while node2 was down.
func (m *machine) wipedFounder(t *testing.T, flags ...string) (node1, node2 *testNode) {
	node1, node2 = m.newPair()
	checkServing(t, node1, node2)
	shutDownAll(node1, node2)
	require.NoError(t, os.RemoveAll(node1.dir))
	node1.start(append(flags, "--bootstrap")...).awaitReady()
	node2.start("--join", node1.addr())
	node1.awaitLog("split brain: node1 is in cluster ")
	return node1, node2
}

func (m *machine) statusAt(n *testNode) string {
	_, stdout, _ := m.runOnce(nil, "status", "--http", n.addr())
	return stdout
}

func TestWipedFounderOfAPairHaltsDurably(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.wipedFounder(t)
		node1.awaitHalt("by accident")
		shutDownAll(node1, node2)

		node1.start("--bootstrap").requireFirstWriteFails()
	})
}

func TestFounderWithAJumpReportsASplitBrainWhileItLasts(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.wipedFounder(t, "--advance-index")

		for range 30 {
			time.Sleep(time.Second)
			require.Regexp(t, "^Split brain: node1 is in cluster .*, but its peer node2 .* has a node1 with other data",
				m.statusAt(node1))
		}
		// node1 keeps serving: node2 does not lead, so node2 might be a leftover of an abandoned cluster.
		checkServing(t, node1)

		node2.shutDown()
		testkit.Eventually(t, "the report ends", func() bool { return node1.status().SplitBrain == "" })
	})
}

func TestSurvivorOfAPairReportsTheSecondCluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		_, node2 := m.wipedFounder(t, "--advance-index")
		time.Sleep(time.Second) // Wait until node1 has rejected a connection from node2.
		assert.Regexp(t, `2 of 2 are needed\. node1 belongs to another cluster\. .*"Two clusters"`, m.statusAt(node2))
	})
}

// node2 has the only good copy, and its old command line names the accidental cluster.
func TestSurvivorOfAPairIsRecoveredBesideTheHaltedFounder(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.wipedFounder(t)
		node1.awaitHalt("by accident")
		shutDownAll(node1, node2)
		code, _, stderr := node2.runRecover("--yes")
		require.Zero(t, code, stderr)
		node1.start("--bootstrap").awaitHalt("by accident")

		node2.start("--join", node1.addr())

		node2.awaitReady().requireX("node1")
	})
}

// leaderWithoutItsFollower returns a node1 that still leads, although node2 has stopped.
func (m *machine) leaderWithoutItsFollower() (node1 *testNode) {
	node1, node2 := m.newPair("--election-timeout", "1m")
	node2.shutDown()
	return node1
}

func TestJoinOfAPairWithoutAQuorumAdvisesNoRemoval(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1 := m.leaderWithoutItsFollower()
		node3 := m.newNode("node3").start("--join", node1.addr())
		node3.awaitLog("stopping or not reachable: node2")
		assert.NotContains(t, node3.log.String(), "members remove")
	})
}

func TestRejectedRemovalInAPairAdvisesNoOtherRemoval(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1 := m.leaderWithoutItsFollower()
		_, body := node1.call("DELETE", "/v1/members/node1", "")
		assert.Contains(t, body, "Start them. If a majority of the voters are lost for good")
	})
}

func TestFailedTransferInAPairPromisesNoElection(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1 := m.leaderWithoutItsFollower()
		node1.shutDown()
		node1.awaitLog("the remaining nodes will elect a leader if they are a quorum")
	})
}
