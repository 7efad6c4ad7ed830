package main

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"dbdb/kvstore/api"
	"dbdb/raft"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

// This file tests when a removed member may return to its cluster.

func TestRemovedMemberReturnsOnlyWithJoinOrPeers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _ := m.newPair()
		node3 := m.newNode("node3").start("--join", node1.addr()).awaitReady()
		remove := func() {
			testkit.Eventually(t, "three voters", func() bool { return node1.voters() == 3 })
			node1.remove("node3")
			node3.awaitLog("level=WARN msg=\"node3 was removed at index ")
		}
		remove()
		node3.shutDown()
		before := node3.identity()

		// Without flags, node3 runs but does not serve.
		node3.start().awaitLog("level=WARN msg=\"node3 was removed at index ")
		status, body := node3.call("GET", "/readyz", "")
		assert.Equal(t, http.StatusServiceUnavailable, status)
		assert.Contains(t, body, "[-]member failed: node3 was removed at index ")
		node3.shutDown()
		transferWarning := testkit.Phrase("cmd/dbdb/internal/server/shutdown.go", "leadership transfer")
		assert.NotContains(t, node3.log.String(), transferWarning, "a removed node has no leadership to transfer")

		// node3 may not start a new cluster with its old data.
		for _, flags := range [][]string{{"--bootstrap"}, {"--bootstrap", "--peers", node3.addr()}} {
			node3.start(append(flags, "--stop-delay", "1h")...)
			node3.awaitFailure(exitData, "cannot bootstrap: this node was removed from cluster %s; "+
				"start it with --join <member> to return to it",
				api.ShortCluster(before.Cluster))
		}

		// With the address of a member, node3 returns under its old identity.
		for _, flags := range [][]string{
			{"--join", node1.addr()},
			{"--bootstrap", "--peers", node3.addr() + "," + node1.addr()},
		} {
			node3.start(flags...).awaitReady()
			remove() // A node that is removed while it runs does not ask to join again.
			node3.shutDown()
			assert.Equal(t, before, node3.identity())
		}
	})
}

func TestRemovedMemberKeepsItsDataIfItsPeersCannotAddIt(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _, node3 := m.newTrio()
		node3.shutDown()
		node1.remove("node3")
		before := node3.identity()

		other := m.newNode("other").start("--bootstrap").awaitReady()
		node3.start("--bootstrap", "--peers", other.addr())
		assert.Equal(t, exitData, node3.awaitExit())
		assert.Contains(t, node3.log.String(), "node3 already belongs to cluster "+api.ShortCluster(before.Cluster))
		assert.Len(t, other.status().Members, 1)

		empty := m.newNode("empty").start()
		empty.awaitLog("belongs to no cluster yet")
		node3.start("--bootstrap", "--peers", empty.addr(), "--join-timeout=300ms")
		assert.Equal(t, exitFailure, node3.awaitExit())
		// The rest of the message depends on which request times out.
		assert.Contains(t, node3.log.String(), "could not join within 300ms: ")
		assert.Equal(t, before, node3.identity())
	})
}

// node3 is removed while it is down, so its own log still lists it. When it restarts on other ports, its address
// update must not make it a member again.
func TestRemovedMemberThatMovedDoesNotReturnByItself(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _, node3 := m.newTrio()
		node3.shutDown()
		node1.remove("node3")

		moved := node3.clone().start(node3.movedFlag(), "--log-level=debug")
		moved.awaitLog("level=WARN msg=\"node3 was removed at index ")
		const rejection = `err="no such member`
		moved.awaitLog(rejection)
		time.Sleep(10 * time.Second) // Leave time for a retry, which must not happen.
		moved.shutDown()
		assert.Equal(t, 1, strings.Count(moved.log.String(), rejection), "node3 must not retry the address update")
		assert.Equal(t, 2, node1.voters())
	})
}

func TestRemovedMemberExitsIfItsNameIsTaken(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _, node3 := m.newTrio()
		node3.shutDown()
		node1.remove("node3")
		successor := m.newNode("node3")
		successor.start("--join", node1.addr()).awaitReady()

		node3.start("--join", node1.addr())
		node3.awaitFailure(exitData, "node3 is the name of a running member, at %s: give each node its own --node-id",
			successor.addr())
	})
}

// removedAndForgotten returns a stopped node that was removed while it was down, and a member that it has never known.
// All members that it knows are gone.
func (m *machine) removedAndForgotten() (removed, member *testNode) {
	node1, node2, node3 := m.servingTrio()
	node3.shutDown()
	node1.remove("node3")
	node4 := node1.growBy("node4")[0]
	node4.remove("node1")
	node4.remove("node2")
	shutDownAll(node1, node2)
	return node3, node4.awaitReady()
}

func TestRemovedMemberWhoseMembersAreGoneReturnsThroughJoin(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		removed, member := m.removedAndForgotten()
		before := removed.identity()

		removed.start("--join", member.addr())

		time.Sleep(longAfter)
		removed.awaitReady().requireX("node1")
		assert.Equal(t, before.NodeID(), raft.NodeID(removed.status().ID))
	})
}

// The removed node has no leader anymore, but it has had one since its start.
func TestMemberThatIsRemovedWhileItRunsStaysOut(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _, node3 := m.newTrio()
		node3.shutDown()
		node3.start("--join", node1.addr()).awaitReady()

		node1.remove("node3")

		time.Sleep(time.Minute)
		assert.Len(t, node1.status().Members, 2)
		assert.NotContains(t, node3.log.String(), "requesting to")
	})
}

func TestMemberWithoutAQuorumDoesNotAskAnotherClusterToAddIt(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()
		shutDownAll(node1, node2)
		other := m.newNode("other").start("--bootstrap").awaitReady()

		node2.start("--join", other.addr())
		time.Sleep(time.Minute)

		assert.NotContains(t, node2.log.String(), "requesting to")
		revive(node1)
		checkServing(t, node2.awaitReady())
	})
}
