package main

import (
	"testing"

	"dbdb/kvstore/cluster"
	"dbdb/rpc"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests which host a node advertises to the other members.

// awaitHost waits until n's configuration lists the member at host, for both Raft and HTTP.
func (n *testNode) awaitHost(member *testNode, host string) {
	n.t.Helper()
	testkit.Eventually(n.t, member.name+" is recorded at "+host, func() bool {
		for _, m := range n.status().Members {
			if m.Name == member.name {
				return m.RaftAddr == hostPort(host, member.raftPort) && m.HTTPAddr == hostPort(host, member.httpPort)
			}
		}
		return false
	})
}

func TestUnspecifiedAdvertiseHostIsIgnored(t *testing.T) {
	for _, host := range []string{"0.0.0.0", "::", "0:0:0:0:0:0:0:0", "::ffff:0.0.0.0"} {
		t.Run(host, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				n := m.newNode("node1").start("--bootstrap", "--advertise-host", host).awaitReady()
				n.awaitHost(n, "localhost")
				n.awaitLog(`level=WARN msg="--advertise-host ` + host + " is ignored")
			})
		})
	}
}

// A stored configuration may have 0.0.0.0 as a member's host. The only member of a cluster must correct that host
// although it has no connection to a peer from which to learn its own address.
func TestOnlyMemberReplacesARecordedUnspecifiedHost(t *testing.T) {
	for _, bind := range []string{"localhost", "0.0.0.0"} {
		t.Run(bind, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				n := m.newNode("node1").start("--bootstrap").awaitReady()
				n.shutDown()
				id := n.identity()
				n.start("--bind", bind, "--advertise-host", "0.0.0.0").awaitReady()

				old := cluster.JoinRequest{
					ID: id.Node, Instance: id.Instance,
					RaftAddr: hostPort("0.0.0.0", n.raftPort), HTTPAddr: hostPort("0.0.0.0", n.httpPort),
				}
				sender := rpc.Identity{Cluster: id.Cluster, Self: id.NodeID()}
				_, err := rpc.Options{Dial: m.dial}.Ask(t.Context(), sender, old.RaftAddr, old.Message())
				require.NoError(t, err)

				n.awaitLog(addressUpdated)
				n.awaitHost(n, "localhost")
			})
		})
	}
}

// A node learns its own host from the local address of a connection to its cluster. Here node2 moves, and its --join
// no longer names another member. Each outdated address is on loopback, so node2 would advertise localhost if it
// trusted that connection.
func TestOutdatedJoinHidesNoNewAddress(t *testing.T) {
	for name, outdated := range map[string]func(l *lan, node1, node2 *testNode) string{
		"nothing":          func(l *lan, _, _ *testNode) string { return l.freeAddr() },
		"a frozen process": func(l *lan, _, _ *testNode) string { return l.frozenAddr() },
		"the node itself":  func(_ *lan, _, node2 *testNode) string { return node2.addr() },
		"another cluster": func(l *lan, _, _ *testNode) string {
			return l.newNode("other").start("--bootstrap").awaitReady().addr()
		},
		"a node that wants another token": func(l *lan, _, _ *testNode) string {
			return l.newNode("other").start("--bootstrap", "--token-file", writeKey(l.t)).awaitReady().addr()
		},
		"a removed node": func(l *lan, node1, _ *testNode) string {
			node3 := l.start(l.newNode("node3"), "10.0.0.3", "--join", hostPort("10.0.0.1", node1.httpPort)).awaitReady()
			node1.remove("node3")
			node3.awaitLog("node3 was removed")
			return node3.addr()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				l, node1, node2 := newLANPair(t, m)
				join := outdated(l, node1, node2)
				node2.shutDown()

				l.start(node2, "10.0.0.22", "--join", join)
				node1.awaitHost(node2, "10.0.0.22")
				assert.NotContains(t, node2.log.String(), "raft=localhost:")
			})
		})
	}
}

// If --join names a current member, the node advertises the local address of that connection, because the operator
// chose the route. Here --join is on loopback, so node2 advertises localhost instead of 10.0.0.2.
func TestCurrentJoinChoosesTheRouteToTheCluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		l, node1, node2 := newLANPair(t, m)
		node2.shutDown()

		l.start(node2, "10.0.0.2", "--join", node1.addr())
		node1.awaitHost(node2, "localhost")
	})
}

// A node learns its new address from a connection to another member, so it must keep trying while the others are
// down.
func TestNodeThatStartsFirstReportsItsNewAddress(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		l, node1, node2 := newLANPair(t, m)
		node2.shutDown()
		node1.shutDown()

		l.start(node2, "10.0.0.22").awaitLog("waiting for a quorum")
		l.start(node1, "10.0.0.1", "--advertise-host", "10.0.0.1").awaitReady()
		node1.awaitHost(node2, "10.0.0.22")
	})
}
