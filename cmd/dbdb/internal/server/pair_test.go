package server_test

import (
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests what the nodes advise in a cluster of two, where one failure leaves no quorum.

// wipedFounder returns a pair whose node1 has lost its data, and has started a second cluster while node2 was down.
// begin starts node1 in that cluster.
func wipedFounder(m *apptest.Machine, begin func(node1 *apptest.Node)) (node1, node2 *apptest.Node) {
	node1, node2 = m.StoppedPair()
	apptest.LoseData(node1)
	begin(node1)
	node1.AwaitReady()
	node2.Start("--join", node1.Addr())
	node1.AwaitLog("split brain: node1 is in cluster ")
	return node1, node2
}

func byBootstrap(n *apptest.Node) { n.Start("--bootstrap") }

func byRestore(n *apptest.Node) { n.RestoreFrom(apptest.EmptyBackup).Start() }

func TestWipedFounderOfAPairHaltsDurably(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := wipedFounder(m, byBootstrap)
		node1.AwaitHalt("by accident")
		apptest.ShutDownAll(node1, node2)

		node1.Start("--bootstrap").RequireFirstWriteFails()
	})
}

func TestFounderWithAJumpReportsASplitBrainWhileItLasts(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := wipedFounder(m, byRestore)

		for range 30 {
			time.Sleep(time.Second)
			require.Regexp(t, "^Split brain: node1 is in cluster .*, but its peer node2 .* has a node1 with other data",
				m.StatusAt(node1))
		}
		// node1 keeps serving: node2 does not lead, so node2 might be a leftover of an abandoned cluster.
		apptest.CheckServing(t, node1)

		node2.ShutDown()
		testkit.Eventually(t, "the report ends", func() bool { return node1.Status().SplitBrain == "" })
	})
}

func TestSurvivorOfAPairReportsTheSecondCluster(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		_, node2 := wipedFounder(m, byRestore)
		time.Sleep(time.Second) // Wait until node1 has rejected a connection from node2.
		assert.Regexp(t, `2 of 2 are needed\. node1 belongs to another cluster\. .*"Two clusters"`, m.StatusAt(node2))
	})
}

// node2 has the only good copy, and its old command line names the accidental cluster.
func TestSurvivorOfAPairIsRecoveredBesideTheHaltedFounder(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := wipedFounder(m, byBootstrap)
		node1.AwaitHalt("by accident")
		apptest.ShutDownAll(node1, node2)
		code, _, stderr := node2.RunRecover("--yes")
		require.Zero(t, code, stderr)
		node1.Start("--bootstrap").AwaitHalt("by accident")

		node2.Start("--join", node1.Addr())

		node2.AwaitReady().RequireX("node1")
	})
}

// leaderWithoutItsFollower returns a node1 that still leads, although node2 has stopped.
func leaderWithoutItsFollower(m *apptest.Machine) (node1 *apptest.Node) {
	node1, node2 := m.NewPair("--election-timeout", "1m")
	node2.ShutDown()
	return node1
}

func TestJoinOfAPairWithoutAQuorumAdvisesNoRemoval(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := leaderWithoutItsFollower(m)
		node3 := m.NewNode("node3").Start("--join", node1.Addr())
		node3.AwaitLog("stopping or not reachable: node2")
		assert.NotContains(t, node3.Log.String(), "members remove")
	})
}

func TestRejectedRemovalInAPairAdvisesNoOtherRemoval(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := leaderWithoutItsFollower(m)
		_, body := node1.Call("DELETE", "/v1/members/node1", "")
		assert.Contains(t, body, "Start them. If a majority of the voters are lost for good")
	})
}

func TestFailedTransferInAPairPromisesNoElection(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := leaderWithoutItsFollower(m)
		node1.ShutDown()
		node1.AwaitLog("the remaining nodes will elect a leader if they are a quorum")
	})
}
