package server_test

import (
	"testing"

	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/kvstore/cluster"
	"dbdb/rpc"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests which host a node advertises to the other members.

// awaitHost waits until n's configuration lists the member at host, for both Raft and HTTP.
func awaitHost(n *apptest.Node, member *apptest.Node, host string) {
	n.T.Helper()
	testkit.Eventually(n.T, member.Name+" is recorded at "+host, func() bool {
		for _, m := range n.Status().Members {
			if m.Name == member.Name {
				return m.RaftAddr == apptest.HostPort(host, member.RaftPort) && m.HTTPAddr == apptest.HostPort(host, member.HTTPPort)
			}
		}
		return false
	})
}

func TestUnspecifiedAdvertiseHostIsIgnored(t *testing.T) {
	for _, host := range []string{"0.0.0.0", "::", "0:0:0:0:0:0:0:0", "::ffff:0.0.0.0"} {
		t.Run(host, func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				n := m.NewNode("node1").Start("--bootstrap", "--advertise-host", host).AwaitReady()
				awaitHost(n, n, "localhost")
				n.AwaitLog(`level=WARN msg="--advertise-host ` + host + " is ignored")
			})
		})
	}
}

// A stored configuration may have 0.0.0.0 as a member's host. The only member of a cluster must correct that host
// although it has no connection to a peer from which to learn its own address.
func TestOnlyMemberReplacesARecordedUnspecifiedHost(t *testing.T) {
	for _, bind := range []string{"localhost", "0.0.0.0"} {
		t.Run(bind, func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				n := m.NewNode("node1").Start("--bootstrap").AwaitReady()
				n.ShutDown()
				id := n.Identity()
				n.Start("--bind", bind, "--advertise-host", "0.0.0.0").AwaitReady()

				old := cluster.JoinRequest{
					ID: id.Node, Instance: id.Instance,
					RaftAddr: apptest.HostPort("0.0.0.0", n.RaftPort), HTTPAddr: apptest.HostPort("0.0.0.0", n.HTTPPort),
				}
				sender := rpc.Identity{Cluster: id.Cluster, Self: id.NodeID()}
				_, err := rpc.Options{Dial: m.Dial}.Ask(t.Context(), sender, old.RaftAddr, old.Message())
				require.NoError(t, err)

				n.AwaitLog(addressUpdated)
				awaitHost(n, n, "localhost")
			})
		})
	}
}

// A node learns its own host from the local address of a connection to its cluster. Here node2 moves, and its --join
// no longer names another member. Each outdated address is on loopback, so node2 would advertise localhost if it
// trusted that connection.
func TestOutdatedJoinHidesNoNewAddress(t *testing.T) {
	for name, outdated := range map[string]func(l *lan, node1, node2 *apptest.Node) string{
		"nothing":          func(l *lan, _, _ *apptest.Node) string { return l.FreeAddr() },
		"a frozen process": func(l *lan, _, _ *apptest.Node) string { return l.FrozenAddr() },
		"the node itself":  func(_ *lan, _, node2 *apptest.Node) string { return node2.Addr() },
		"another cluster": func(l *lan, _, _ *apptest.Node) string {
			return l.NewNode("other").Start("--bootstrap").AwaitReady().Addr()
		},
		"a node that wants another token": func(l *lan, _, _ *apptest.Node) string {
			return l.NewNode("other").Start("--bootstrap", "--token-file", apptest.WriteKey(l.T)).AwaitReady().Addr()
		},
		"a removed node": func(l *lan, node1, _ *apptest.Node) string {
			node3 := l.start(l.NewNode("node3"), "10.0.0.3", "--join", apptest.HostPort("10.0.0.1", node1.HTTPPort)).AwaitReady()
			node1.Remove("node3")
			node3.AwaitLog("node3 was removed")
			return node3.Addr()
		},
	} {
		t.Run(name, func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				l, node1, node2 := newLANPair(t, m)
				join := outdated(l, node1, node2)
				node2.ShutDown()

				l.start(node2, "10.0.0.22", "--join", join)
				awaitHost(node1, node2, "10.0.0.22")
				assert.NotContains(t, node2.Log.String(), "raft=localhost:")
			})
		})
	}
}

// If --join names a current member, the node advertises the local address of that connection, because the operator
// chose the route. Here --join is on loopback, so node2 advertises localhost instead of 10.0.0.2.
func TestCurrentJoinChoosesTheRouteToTheCluster(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		l, node1, node2 := newLANPair(t, m)
		node2.ShutDown()

		l.start(node2, "10.0.0.2", "--join", node1.Addr())
		awaitHost(node1, node2, "localhost")
	})
}

// A node learns its new address from a connection to another member, so it must keep trying while the others are
// down.
func TestNodeThatStartsFirstReportsItsNewAddress(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		l, node1, node2 := newLANPair(t, m)
		node2.ShutDown()
		node1.ShutDown()

		l.start(node2, "10.0.0.22").AwaitLog("waiting for a quorum")
		l.start(node1, "10.0.0.1", "--advertise-host", "10.0.0.1").AwaitReady()
		awaitHost(node1, node2, "10.0.0.22")
	})
}
