package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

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
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.newTrio()

		for _, n := range []*testNode{node3, node2} {
			n.shutDown()
			n.start(n.movedFlag(), "--advertise-host", wrongHost, "--log-level=debug").awaitReady()
			testkit.Eventually(t, "the update is retried", func() bool {
				return strings.Count(n.log.String(), "is its --advertise-host correct?") > 1
			})
		}

		checkServing(t, node1, node2, node3)
	})
}

// If the join succeeded, the node would be a member that never receives the log.
func TestNodeThatTheLeaderCannotReachDoesNotJoin(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1 := m.newNode("node1").start("--bootstrap").awaitReady()
		node2 := m.newNode("node2")

		node2.start("--join", node1.addr(), "--advertise-host", wrongHost)
		node2.awaitLog(fmt.Sprintf("node2 is unreachable at %s:%d: "+
			"is its --advertise-host correct? (connection refused)", wrongHost, node2.raftPort))
		require.Len(t, node1.status().Members, 1)

		node2.shutDown()
		node2.start("--join", node1.addr()).awaitReady()
	})
}

func TestOnlyVoterMovesToOtherPorts(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1 := m.newNode("node1").start("--bootstrap").awaitReady()
		node1.shutDown()

		moved := node1.clone().start()
		node2 := m.newNode("node2").start("--join", moved.addr()).awaitReady()
		checkServing(t, moved, node2)
	})
}

func TestOnlyVoterTakesItsNewHostFromPeers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.newNode("node1").start("--bootstrap", "--bind", otherHost.String())
		n.awaitLog("node1 leads")
		n.shutDown()

		listed := resolve(n.addr())
		n.start("--bind", "0.0.0.0", "--peers", listed).awaitLog(addressUpdated)
		testkit.Eventually(t, "the new address is known", func() bool { return n.status().Members[0].HTTPAddr == listed })
	})
}

func TestRecoveredNodeMovesToAnotherHost(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _ := m.stoppedPair()
		code, _, stderr := m.runOnce(nil, "recover", "--node-id", "node1", "--data-dir", node1.dir, "--yes")
		require.Zero(t, code, stderr)

		node1.start("--bind", otherHost.String())
		node2 := m.newNode("node2").start("--join", hostPort(otherHost.String(), node1.httpPort)).awaitReady()
		checkServing(t, node2)
	})
}

func TestLeaderFindsMajorityThatMoved(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.newTrio()
		checkServing(t, node1)
		node2.shutDown()
		node3.shutDown()
		status, body := node1.call("PUT", "/v1/kv/x", "1")
		require.Equal(t, http.StatusGatewayTimeout, status,
			"node1 must have the longest log, so that only it can win an election: %s", body)

		for _, n := range []*testNode{node2, node3} {
			moved := n.movedFlag()
			n.raftPort, n.httpPort = m.freePort(), m.freePort()
			n.start(moved)
		}

		node1.awaitReady()
		checkServing(t, node1, node2, node3)
		testkit.Eventually(t, "the new addresses are known", func() bool {
			members := node1.status().Members
			return members[1].HTTPAddr == node2.addr() &&
				members[2].HTTPAddr == node3.addr() &&
				members[2].RaftAddr == hostPort("localhost", node3.raftPort)
		})
	})
}

func TestMembersThatAllMovedFindEachOtherThroughPeers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.servingTrio()
		shutDownAll(node1, node2, node3)
		old := []*testNode{node1, node2, node3}
		moved := []*testNode{node1.clone(), node2.clone(), node3.clone()}

		for k, n := range moved {
			n.start(peersFlag(moved...), old[k].movedFlag())
		}

		for k, n := range moved {
			n.awaitReady().requireX("node1")
			testkit.Eventually(t, "the new address is known", func() bool { return n.status().Members[k].RaftAddr == n.raftAddr() })
		}
	})
}

func TestAddressUpdateWaitsForLeader(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.stoppedPair()

		moved := node2.clone().start(node2.movedFlag(), "--join", node1.addr(), "--join-timeout=1ms")
		moved.awaitLog(addressOutdated)
		node1.start()
		moved.awaitLog(addressUpdated)
	})
}

func TestAddressUpdateWaitsUntilAddressIsFree(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		_, node2, node3 := m.newTrio()
		node2.shutDown()
		node3.shutDown()

		node2.httpPort, node3.httpPort = m.freePort(), node2.httpPort
		// The leader rejects the wrong host, so node2's old address, which node3 now uses, stays in the
		// configuration.
		node2.start(node2.movedFlag(), "--advertise-host", wrongHost).awaitReady()
		node3.start("--log-level=debug").awaitLog("has the address of node2")

		node2.shutDown()
		node3.awaitLog(addressUpdated)
	})
}

func TestAddressUpdateWaitsForOldProcessUntilJoinTimeout(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		_, _, node3 := m.newTrio()
		node3.shutDown()
		clone := node3.clone()
		node3.start().awaitReady()
		// The clone cannot connect to node3, so its check at startup cannot see that node3 is running.
		clone.machine = m.unableToReach(node3.addr(), node3.raftAddr())

		rejection := fmt.Sprintf("node3 is still running at localhost:%d: is its data directory used twice?",
			node3.raftPort)
		clone.start(node3.movedFlag(), "--join-timeout=300ms")
		clone.awaitFailure(exitData, "%s Stop that process before starting the node at localhost:%d", rejection,
			clone.raftPort)

		clone.start(node3.movedFlag(), "--log-level=debug").awaitLog(rejection)
		node3.shutDown()
		clone.awaitLog(addressUpdated)
	})
}

// An update from the node's previous run may enter its log after startup.
func TestStaleAddressUpdateIsCorrected(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.newNode("node1").start("--bootstrap").awaitReady()
		n.shutDown()
		id := n.identity()
		n.start().awaitReady()

		stale := cluster.JoinRequest{
			ID: id.Node, Instance: id.Instance, Moved: true,
			RaftAddr: hostPort("localhost", n.raftPort), HTTPAddr: m.freeAddr(),
		}
		sender := rpc.Identity{Cluster: id.Cluster, Self: id.NodeID()}
		_, err := rpc.Options{Dial: m.dial}.Ask(t.Context(), sender, stale.RaftAddr, stale.Message())
		require.NoError(t, err)

		n.awaitLog(addressUpdated)
		require.Equal(t, 1, strings.Count(n.log.String(), addressUpdated))
	})
}

// Both machines advertise the same hostname. On the clone, that name resolves to the clone itself.
func TestClonedMachineIsToldThatItSharesAHostname(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		hostname := simnet.Host(1).String()
		original := m.newNode("ubuntu").start("--bootstrap", "--bind", otherHost.String(), "--advertise-host", hostname)
		clone := m.newNode("ubuntu")
		clone.raftPort = original.raftPort
		clone.start("--join", hostPort(otherHost.String(), original.httpPort), "--bind", "0.0.0.0",
			"--advertise-host", hostname)
		clone.awaitLog("both advertise " + hostPort(hostname, clone.raftPort) + ": give each machine its own hostname")
	})
}
