package server_test

import (
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/app"
	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/kvstore/api"
	"dbdb/raft"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests when a removed member may return to its cluster.

func TestRemovedMemberReturnsOnlyWithJoinOrPeers(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _ := m.NewPair()
		node3 := m.NewNode("node3").Start("--join", node1.Addr()).AwaitReady()
		remove := func() {
			testkit.Eventually(t, "three voters", func() bool { return node1.Voters() == 3 })
			node1.Remove("node3")
			node3.AwaitLog("level=WARN msg=\"node3 was removed at index ")
		}
		remove()
		node3.ShutDown()
		before := node3.Identity()

		// Without flags, node3 runs but does not serve.
		node3.Start().AwaitLog("level=WARN msg=\"node3 was removed at index ")
		status, body := node3.Call("GET", "/readyz", "")
		assert.Equal(t, http.StatusServiceUnavailable, status)
		assert.Contains(t, body, "[-]member failed: node3 was removed at index ")
		node3.ShutDown()
		transferWarning := testkit.Phrase("cmd/dbdb/internal/server/shutdown.go", "leadership transfer")
		assert.NotContains(t, node3.Log.String(), transferWarning, "a removed node has no leadership to transfer")

		// node3 may not start a new cluster with its old data.
		for _, flags := range [][]string{{"--bootstrap"}, {"--bootstrap", "--peers", node3.Addr()}} {
			node3.Start(append(flags, "--stop-delay", "1h")...)
			node3.AwaitFailure(app.ExitData, "cannot bootstrap: this node was removed from cluster %s; "+
				"start it with --join <member> to return to it",
				api.ShortCluster(before.Cluster))
		}

		// With the address of a member, node3 returns under its old identity.
		for _, flags := range [][]string{
			{"--join", node1.Addr()},
			{"--bootstrap", "--peers", node3.Addr() + "," + node1.Addr()},
		} {
			node3.Start(flags...).AwaitReady()
			remove() // A node that is removed while it runs does not ask to join again.
			node3.ShutDown()
			assert.Equal(t, before, node3.Identity())
		}
	})
}

func TestRemovedMemberKeepsItsDataIfItsPeersCannotAddIt(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _, node3 := m.NewTrio()
		node3.ShutDown()
		node1.Remove("node3")
		before := node3.Identity()

		other := m.NewNode("other").Start("--bootstrap").AwaitReady()
		node3.Start("--bootstrap", "--peers", other.Addr())
		assert.Equal(t, app.ExitData, node3.AwaitExit())
		assert.Contains(t, node3.Log.String(), "node3 already belongs to cluster "+api.ShortCluster(before.Cluster))
		assert.Len(t, other.Status().Members, 1)

		empty := m.NewNode("empty").Start()
		empty.AwaitLog("belongs to no cluster yet")
		node3.Start("--bootstrap", "--peers", empty.Addr(), "--join-timeout=300ms")
		assert.Equal(t, app.ExitFailure, node3.AwaitExit())
		// The rest of the message depends on which request times out.
		assert.Contains(t, node3.Log.String(), "could not join within 300ms: ")
		assert.Equal(t, before, node3.Identity())
	})
}

// node3 is removed while it is down, so its own log still lists it. When it restarts on other ports, its address
// update must not make it a member again.
func TestRemovedMemberThatMovedDoesNotReturnByItself(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _, node3 := m.NewTrio()
		node3.ShutDown()
		node1.Remove("node3")

		moved := node3.Clone().Start(node3.MovedFlag(), "--log-level=debug")
		moved.AwaitLog("level=WARN msg=\"node3 was removed at index ")
		const rejection = `err="no such member`
		moved.AwaitLog(rejection)
		time.Sleep(10 * time.Second) // Leave time for a retry, which must not happen.
		moved.ShutDown()
		assert.Equal(t, 1, strings.Count(moved.Log.String(), rejection), "node3 must not retry the address update")
		assert.Equal(t, 2, node1.Voters())
	})
}

func TestRemovedMemberExitsIfItsNameIsTaken(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _, node3 := m.NewTrio()
		node3.ShutDown()
		node1.Remove("node3")
		successor := m.NewNode("node3")
		successor.Start("--join", node1.Addr()).AwaitReady()

		node3.Start("--join", node1.Addr())
		node3.AwaitFailure(app.ExitData, "node3 is the name of a running member, at %s: give each node its own --node-id",
			successor.Addr())
	})
}

// removedAndForgotten returns a stopped node that was removed while it was down, and a member that it has never known.
// All members that it knows are gone.
func removedAndForgotten(m *apptest.Machine) (removed, member *apptest.Node) {
	node1, node2, node3 := m.ServingTrio()
	node3.ShutDown()
	node1.Remove("node3")
	node4 := node1.GrowBy("node4")[0]
	node4.Remove("node1")
	node4.Remove("node2")
	apptest.ShutDownAll(node1, node2)
	return node3, node4.AwaitReady()
}

func TestRemovedMemberWhoseMembersAreGoneReturnsThroughJoin(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		removed, member := removedAndForgotten(m)
		before := removed.Identity()

		removed.Start("--join", member.Addr())

		time.Sleep(apptest.LongAfter)
		removed.AwaitReady().RequireX("node1")
		assert.Equal(t, before.NodeID(), raft.NodeID(removed.Status().ID))
	})
}

// The removed node has no leader anymore, but it has had one since its start.
func TestMemberThatIsRemovedWhileItRunsStaysOut(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _, node3 := m.NewTrio()
		node3.ShutDown()
		node3.Start("--join", node1.Addr()).AwaitReady()

		node1.Remove("node3")

		time.Sleep(time.Minute)
		assert.Len(t, node1.Status().Members, 2)
		assert.NotContains(t, node3.Log.String(), "requesting to")
	})
}

// rationedConn drops its writes once they have used up a number of bytes, which several connections may share.
type rationedConn struct {
	net.Conn
	bytesLeft *atomic.Int64
}

func (c rationedConn) Write(p []byte) (int, error) {
	if c.bytesLeft.Add(-int64(len(p))) < 0 {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// node2 gets only the first part of the log, so it never learns that its addition was committed.
func TestNewcomerThatIsRemovedWhileItCatchesUpStaysOut(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		const values, valueBytes = 8, 512 << 10
		node1, node2 := m.NewNode("node1"), m.NewNode("node2")
		var bytesLeft atomic.Int64
		bytesLeft.Store(values * valueBytes / 2)
		node1.WrapConnections(func(conn net.Conn) net.Conn { return rationedConn{conn, &bytesLeft} }, node2)
		node1.Start("--bootstrap").AwaitReady()
		for range values {
			status, body := node1.Call("PUT", "/v1/kv/large", strings.Repeat("x", valueBytes))
			require.Equal(t, http.StatusNoContent, status, body)
		}
		node2.Start("--join", node1.Addr())
		testkit.Eventually(t, "node2 has entries", func() bool { return bytesLeft.Load() < 0 && node2.Status().LastIndex > 0 })

		node1.OutputOf("members", "remove", "node2")
		time.Sleep(10 * time.Second)

		assert.NotZero(t, node2.Status().RemovedAt)
		assert.Len(t, node1.Status().Members, 1)
	})
}

func TestMemberWithoutAQuorumDoesNotAskAnotherClusterToAddIt(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		apptest.ShutDownAll(node1, node2)
		other := m.NewNode("other").Start("--bootstrap").AwaitReady()

		node2.Start("--join", other.Addr())
		time.Sleep(time.Minute)

		assert.NotContains(t, node2.Log.String(), "requesting to")
		apptest.Revive(node1)
		apptest.CheckServing(t, node2.AwaitReady())
	})
}
