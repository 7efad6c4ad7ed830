package main

import (
	"testing"

	"dbdb/kvstore/cluster"
	"dbdb/rpc"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

// awaitHost waits until the configuration of n has this host in both addresses of a member.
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
				n := m.newNode("node1").start("--bootstrap", "--advertise-host", host).ready()
				n.awaitHost(n, "localhost")
				n.logs(`level=WARN msg="--advertise-host ` + host + " is ignored")
			})
		})
	}
}

// Older releases recorded such a host. The only member has no connection that shows a better host.
func TestOnlyMemberReplacesARecordedUnspecifiedHost(t *testing.T) {
	for _, bind := range []string{"localhost", "0.0.0.0"} {
		t.Run(bind, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				n := m.newNode("node1").start("--bootstrap").ready()
				n.halt()
				id := n.identity()
				n.start("--bind", bind, "--advertise-host", "0.0.0.0").ready()
				old := cluster.JoinRequest{ID: id.Node, Instance: id.Instance, RaftAddr: hostPort("0.0.0.0", n.raftPort), HTTPAddr: hostPort("0.0.0.0", n.httpPort)}
				_, err := rpc.Options{Dial: m.dial}.Ask(t.Context(), rpc.Identity{Cluster: id.Cluster, Self: id.NodeID()}, old.RaftAddr, old.Message())
				require.NoError(t, err)
				n.logs(addressUpdated)
				n.awaitHost(n, "localhost")
			})
		})
	}
}
