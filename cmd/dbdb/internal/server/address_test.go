package server_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"dbdb/cmd/dbdb/internal/app"
	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/kvstore/cluster"
	"dbdb/rpc"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

// This file tests how the cluster learns the new address of a member, and how it rejects a wrong address. The
// configuration records each member's addresses. A member that restarts elsewhere asks the leader to update them, and
// the leader first checks that it can reach the member there.

// A node logs these messages before and after the cluster records its new address.
const (
	addressOutdated = "the cluster has an outdated address for this node"
	addressUpdated  = "the cluster has updated this node's address"
)

// wrongHost is an address of the simulated network on which no node listens.
var wrongHost = simnet.Host(99).String()

func TestWrongAdvertisedHostStopsNoCluster(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.NewTrio()

		for _, n := range []*apptest.Node{node3, node2} {
			n.ShutDown()
			n.Start(n.MovedFlag(), "--advertise-host", wrongHost, "--log-level=debug").AwaitReady()
			testkit.Eventually(t, "the update is retried", func() bool {
				return strings.Count(n.Log.String(), "is its --advertise-host correct?") > 1
			})
		}

		apptest.CheckServing(t, node1, node2, node3)
	})
}

// If the join succeeded, the node would be a member that never receives the log.
func TestNodeThatTheLeaderCannotReachDoesNotJoin(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := m.NewNode("node1").Start("--bootstrap").AwaitReady()
		node2 := m.NewNode("node2")

		node2.Start("--join", node1.Addr(), "--advertise-host", wrongHost)
		node2.AwaitLog(fmt.Sprintf("node2 is unreachable at %s:%d: "+
			"is its --advertise-host correct? (connection refused)", wrongHost, node2.RaftPort))
		require.Len(t, node1.Status().Members, 1)

		node2.ShutDown()
		node2.Start("--join", node1.Addr()).AwaitReady()
	})
}

func TestOnlyVoterMovesToOtherPorts(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := m.NewNode("node1").Start("--bootstrap").AwaitReady()
		node1.ShutDown()

		moved := node1.Clone().Start()
		node2 := m.NewNode("node2").Start("--join", moved.Addr()).AwaitReady()
		apptest.CheckServing(t, moved, node2)
	})
}

func TestOnlyVoterTakesItsNewHostFromPeers(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := m.NewNode("node1").Start("--bootstrap", "--bind", apptest.OtherHost.String())
		n.AwaitLog("node1 leads")
		n.ShutDown()

		listed := apptest.Resolve(n.Addr())
		n.Start("--bind", "0.0.0.0", "--peers", listed).AwaitLog(addressUpdated)
		testkit.Eventually(t, "the new address is known", func() bool { return n.Status().Members[0].HTTPAddr == listed })
	})
}

func TestRecoveredNodeMovesToAnotherHost(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _ := m.StoppedPair()
		code, _, stderr := m.RunOnce(nil, "recover", "--node-id", "node1", "--data-dir", node1.Dir, "--yes")
		require.Zero(t, code, stderr)

		node1.Start("--bind", apptest.OtherHost.String())
		node2 := m.NewNode("node2").Start("--join", apptest.HostPort(apptest.OtherHost.String(), node1.HTTPPort)).AwaitReady()
		apptest.CheckServing(t, node2)
	})
}

func TestLeaderFindsMajorityThatMoved(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.NewTrio()
		apptest.CheckServing(t, node1)
		node2.ShutDown()
		node3.ShutDown()
		status, body := node1.Call("PUT", "/v1/kv/x", "1")
		require.Equal(t, http.StatusGatewayTimeout, status,
			"node1 must have the longest log, so that only it can win an election: %s", body)

		for _, n := range []*apptest.Node{node2, node3} {
			moved := n.MovedFlag()
			n.RaftPort, n.HTTPPort = m.FreePort(), m.FreePort()
			n.Start(moved)
		}

		node1.AwaitReady()
		apptest.CheckServing(t, node1, node2, node3)
		testkit.Eventually(t, "the new addresses are known", func() bool {
			members := node1.Status().Members
			return members[1].HTTPAddr == node2.Addr() &&
				members[2].HTTPAddr == node3.Addr() &&
				members[2].RaftAddr == node3.RaftAddr()
		})
	})
}

func TestMembersThatAllMovedFindEachOtherThroughPeers(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.ServingTrio()
		apptest.ShutDownAll(node1, node2, node3)
		old := []*apptest.Node{node1, node2, node3}
		moved := []*apptest.Node{node1.Clone(), node2.Clone(), node3.Clone()}

		for k, n := range moved {
			n.Start(apptest.PeersFlag(moved...), old[k].MovedFlag())
		}

		for k, n := range moved {
			n.AwaitReady().RequireX("node1")
			testkit.Eventually(t, "the new address is known", func() bool { return n.Status().Members[k].RaftAddr == n.RaftAddr() })
		}
	})
}

func TestAddressUpdateWaitsForLeader(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.StoppedPair()

		moved := node2.Clone().Start(node2.MovedFlag(), "--join", node1.Addr(), "--join-timeout=1ms")
		moved.AwaitLog(addressOutdated)
		node1.Start()
		moved.AwaitLog(addressUpdated)
	})
}

func TestAddressUpdateWaitsUntilAddressIsFree(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		_, node2, node3 := m.NewTrio()
		node2.ShutDown()
		node3.ShutDown()

		node2.HTTPPort, node3.HTTPPort = m.FreePort(), node2.HTTPPort
		// The leader rejects the wrong host, so node2's old address, which node3 now uses, stays in the
		// configuration.
		node2.Start(node2.MovedFlag(), "--advertise-host", wrongHost).AwaitReady()
		node3.Start("--log-level=debug").AwaitLog("has the address of node2")

		node2.ShutDown()
		node3.AwaitLog(addressUpdated)
	})
}

func TestAddressUpdateWaitsForOldProcessUntilJoinTimeout(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		_, _, node3 := m.NewTrio()
		node3.ShutDown()
		clone := node3.Clone()
		node3.Start().AwaitReady()
		// The clone cannot connect to node3, so its check at startup cannot see that node3 is running.
		clone.Machine = m.UnableToReach(node3.Addr(), node3.RaftAddr())

		rejection := fmt.Sprintf("node3 is still running at localhost:%d: is its data directory used twice?",
			node3.RaftPort)
		clone.Start(node3.MovedFlag(), "--join-timeout=300ms")
		clone.AwaitFailure(app.ExitData, "%s Stop that process before starting the node at localhost:%d", rejection,
			clone.RaftPort)

		clone.Start(node3.MovedFlag(), "--log-level=debug").AwaitLog(rejection)
		node3.ShutDown()
		clone.AwaitLog(addressUpdated)
	})
}

// An update from the node's previous run may enter its log after startup.
func TestStaleAddressUpdateIsCorrected(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := m.NewNode("node1").Start("--bootstrap").AwaitReady()
		n.ShutDown()
		id := n.Identity()
		n.Start().AwaitReady()

		stale := cluster.JoinRequest{
			ID: id.Node, Instance: id.Instance, Moved: true,
			RaftAddr: n.RaftAddr(), HTTPAddr: m.FreeAddr(),
		}
		sender := rpc.Identity{Cluster: id.Cluster, Self: id.NodeID()}
		_, err := rpc.Options{Dial: m.Dial}.Ask(t.Context(), sender, stale.RaftAddr, stale.Message())
		require.NoError(t, err)

		n.AwaitLog(addressUpdated)
		require.Equal(t, 1, strings.Count(n.Log.String(), addressUpdated))
	})
}

// Both machines advertise the same hostname. On the clone, that name resolves to the clone itself.
func TestClonedMachineIsToldThatItSharesAHostname(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		hostname := simnet.Host(1).String()
		original := m.NewNode("ubuntu").Start("--bootstrap", "--bind", apptest.OtherHost.String(), "--advertise-host", hostname)
		clone := m.NewNode("ubuntu")
		clone.RaftPort = original.RaftPort
		clone.Start("--join", apptest.HostPort(apptest.OtherHost.String(), original.HTTPPort), "--bind", "0.0.0.0",
			"--advertise-host", hostname)
		clone.AwaitLog("both advertise " + apptest.HostPort(hostname, clone.RaftPort) + ": give each machine its own hostname")
	})
}
