package server_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the diagnosis and the advice that a node gives after a fault or a start. GET /v1/cluster returns
// this report, and "dbdb status" prints it.

// reportOf requires n to respond to GET /v1/cluster.
func reportOf(n *apptest.Node) string {
	n.T.Helper()
	status, report := n.Call("GET", "/v1/cluster", "")
	require.Equal(n.T, http.StatusOK, status, report)
	return report
}

// awaitReport waits until the report of n contains the text.
func awaitReport(n *apptest.Node, text string) {
	n.T.Helper()
	testkit.Eventually(n.T, fmt.Sprintf("%s reports %q", n.Name, text), func() bool {
		status, report := n.Call("GET", "/v1/cluster", "")
		return status == http.StatusOK && strings.Contains(report, text)
	})
}

// dropWritesTo drops what from sends on its connections to the other nodes while isCut is set. Call it before Start.
func dropWritesTo(from *apptest.Node, isCut *atomic.Bool, others ...*apptest.Node) {
	from.WrapConnections(func(conn net.Conn) net.Conn { return testkit.DropWrites(conn, isCut.Load) }, others...)
}

func TestNodeThatReachesOnlyTheLeaderReportsAWorkingCluster(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes := m.NewNodes(5)
		node1, node5 := nodes[0], nodes[4]
		var isCut atomic.Bool
		dropWritesTo(node5, &isCut, nodes[1:4]...)
		apptest.StartAll(nodes, apptest.PeersFlag(nodes...))
		apptest.AwaitOneCluster(t, nodes...)
		node1.OutputOf("transfer", "node1")

		isCut.Store(true)

		awaitReport(node5, "The cluster serves, but node5 cannot reach ")
		status, body := node5.Call("PUT", "/v1/kv/x", "")
		assert.Equal(t, http.StatusNoContent, status, body)
	})
}

func TestAdviceAfterLostDisksNeedsNoQuorum(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes, peers := m.NewPeers()
		node1, node2, node3 := nodes[0], nodes[1], nodes[2]
		apptest.StartAll(nodes, peers)
		apptest.AwaitOneCluster(t, nodes...)
		apptest.ShutDownAll(node2, node3)
		apptest.LoseData(node2, node3)

		node2.Start(peers)
		awaitReport(node1, "node2 runs without its data. If node3 is down, start node3;")

		node3.Start(peers)
		time.Sleep(20 * time.Second)
		const advice = "If a majority of the voters are lost for good, delete nothing"
		assert.Contains(t, reportOf(node1), "node2 and node3 run without their data, and 2 of 3 are needed. "+advice)
		assert.Contains(t, reportOf(node2), "node1 reaches 1 of 3 voters. "+advice)
	})
}

func TestNodeThatTheLeaderCannotReachIsNotReportedHealthy(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes, peers := m.NewPeers()
		node1, node2, node3 := nodes[0], nodes[1], nodes[2]
		var isCut atomic.Bool
		dropWritesTo(node1, &isCut, node3)
		apptest.StartAll(nodes, peers)
		apptest.AwaitOneCluster(t, nodes...)
		node1.OutputOf("transfer", "node1")
		time.Sleep(3 * time.Second)

		isCut.Store(true)
		time.Sleep(5 * time.Second)

		assert.Contains(t, reportOf(node3), "This node is cut off from the leader")
		status, body := node3.Call("GET", "/v1/kv/x", "")
		assert.Equal(t, http.StatusServiceUnavailable, status)
		assert.Contains(t, body, "the leader cannot reach this node")
		assert.Contains(t, reportOf(node2), "No other node may fail")
	})
}

// A firewall blocks new connections to the leader, node1, but spares open connections. It does no harm until
// node2 restarts, as in a rolling upgrade. While the firewall stays, the report must not say that another node
// may fail.
func TestNoNodeMayFailAfterARestartedNodeCannotConnectToTheLeader(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes, peers := m.NewPeers()
		node1, node2 := nodes[0], nodes[1]
		var hasFirewall atomic.Bool
		dial := m.Dial
		m.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if hasFirewall.Load() && node1.ListensAt(addr) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return dial(ctx, addr)
		}
		apptest.StartAll(nodes, peers)
		awaitReport(node1, "One node may fail")
		time.Sleep(2 * time.Second)

		hasFirewall.Store(true)
		node2.ShutDown()
		node2.Start(peers)

		for range 100 {
			require.NotContains(t, reportOf(node1), "One node may fail")
			time.Sleep(50 * time.Millisecond)
		}
		assert.Contains(t, reportOf(node1), "The cluster serves, but node2 cannot connect to node1.")
	})
}

func TestWaitingBootstrapNamesADNSTimeout(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		m.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, &net.OpError{Op: "dial", Err: &net.DNSError{UnwrapErr: ctx.Err(), IsTimeout: true}}
		}

		n := m.NewNode("node1").Start("--peers", "node2.invalid:8221")

		awaitReport(n, "node2.invalid:8221 is unreachable: the DNS lookup timed out")
	})
}

// The nodes poll each other once a second, so the report may precede the first poll that succeeds.
func TestNodeThatHasJustServedAWriteIsNotCutOff(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		requireBothServe := func() {
			for _, n := range []*apptest.Node{node1, node2} {
				status, _ := n.AwaitReady().Call("PUT", "/v1/kv/x", "1")
				require.Equal(t, http.StatusNoContent, status)
				require.Regexp(t, "^The cluster serves", m.StatusAt(n))
			}
		}
		requireBothServe()

		// The polls of a stopped node fail. Either node may lead after the restart.
		for range 10 {
			node1.ShutDown()
			time.Sleep(3 * time.Second)
			node1.Start()
			requireBothServe()
		}
	})
}

func TestStatusNamesAWrongClusterKey(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		key := apptest.WriteKey(t)
		node1 := m.NewNode("node1").Start("--bootstrap", "--cluster-key", key).AwaitReady()
		node2 := m.NewNode("node2").Start("--join", node1.Addr(), "--cluster-key", key).AwaitReady()
		testkit.Eventually(t, "two voters", func() bool { return node1.Voters() == 2 })

		node2.ShutDown()
		node2.Start("--cluster-key", apptest.WriteKey(t))
		time.Sleep(3 * time.Second)

		for _, n := range []*apptest.Node{node1, node2} {
			assert.Regexp(t, `(?s)runs, but refuses it\..*\nthe other node has a different cluster key`, m.StatusAt(n))
		}
	})
}

func TestStatusOfAnOldCopyBeginsWithItsCause(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		node3 := m.NewNode("node3").Start("--join", node1.Addr()).AwaitReady()
		node3.ShutDown()
		oldCopy := node3.Clone().Dir
		apptest.CheckServing(t, node1, node2, node3.Start().AwaitReady())

		node3.ShutDown()
		node3.WithDataDir(oldCopy).Start().AwaitLog("lost entries")

		assert.Regexp(t, "^node3 has halted, because it has lost entries ", m.StatusAt(node3))
	})
}

func TestStatusNamesAnExcludedFollowerAndItsCure(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		node3 := m.NewNode("node3").Start("--join", node1.Addr()).AwaitReady()
		node3.ShutDown()
		trueDir, oldCopy := node3.Dir, node3.Clone().Dir
		apptest.CheckServing(t, node1, node2, node3.Start().AwaitReady())
		node3.ShutDown()
		node3.WithDataDir(oldCopy).Start().AwaitLog("lost entries")
		node3.ShutDown()

		node3.WithDataDir(trueDir).Start()
		apptest.CheckServing(t, node1, node2)
		time.Sleep(3 * time.Second)

		for _, n := range []*apptest.Node{node1, node2, node3} {
			assert.Regexp(t, `^The cluster serves\. No other node may fail until node3 has caught up\. `+
				`The leader has excluded node3, which had lost entries\. .* run "dbdb transfer"`, m.StatusAt(n))
		}
		status, _ := node3.Call("GET", "/readyz", "")
		assert.Equal(t, http.StatusServiceUnavailable, status)

		code, _, stderr := m.RunOnce(nil, "transfer", "--http", node1.Addr())
		require.Equal(t, 0, code, stderr)
		apptest.CheckServing(t, node3.AwaitReady(), node1, node2)
		time.Sleep(2 * time.Second)
		assert.Regexp(t, "^The cluster serves. One node may fail.\n", m.StatusAt(node1))
	})
}
