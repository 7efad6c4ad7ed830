package main

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"dbdb/kvstore/cluster"
	"dbdb/rpc"
	"dbdb/tests/ports"

	"github.com/stretchr/testify/require"
)

const (
	addressOutdated = "the cluster has an outdated address for this node"
	addressUpdated  = "the cluster has updated this node's address"
)

// unusedHost returns an address of this machine on which no node listens.
func unusedHost(t *testing.T) string {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has more than one address on loopback")
	}
	return "127.0.0.99"
}

func TestWrongAdvertisedHostStopsNoCluster(t *testing.T) {
	t.Parallel()
	wrong := unusedHost(t)
	node1, node2, node3 := newTrio(t)
	for _, n := range []*testNode{node3, node2} {
		n.halt()
		n.start("--advertise-host", wrong, "--log-level=debug").ready()
		eventually(t, "the update is retried", func() bool { return strings.Count(n.log.String(), "is its --advertise-host correct?") > 1 })
	}
	checkServing(t, node1, node2, node3)
}

// It would be a member, and wait for the log for ever.
func TestNodeThatTheLeaderCannotReachDoesNotJoin(t *testing.T) {
	t.Parallel()
	wrong := unusedHost(t)
	node1 := newNode(t, "node1").start("--bootstrap").ready()
	node2 := newNode(t, "node2")
	node2.start("--join", node1.addr(), "--advertise-host", wrong)
	node2.logs(fmt.Sprintf("node2 is unreachable at %s:%d: is its --advertise-host correct? (connection refused)", wrong, node2.raftPort))
	require.Len(t, node1.status().Members, 1)
	node2.halt()
	node2.start("--join", node1.addr()).ready()
}

func TestLeaderFindsMajorityThatMoved(t *testing.T) {
	t.Parallel()
	node1, node2, node3 := newTrio(t)
	checkServing(t, node1)
	for { // until node1 has the longest log, so that only it can win an election
		node2.halt()
		node3.halt()
		if status, _ := node1.call("PUT", "/v1/kv/x", "1"); status == 504 {
			break
		}
		node2.start().ready()
		node3.start().ready()
		node1.ask("POST", "/v1/leader/transfer?to=node1", "")
	}
	for _, n := range []*testNode{node2, node3} {
		n.raftPort, n.httpPort = ports.Free(), ports.Free()
		n.start()
	}
	node1.ready()
	checkServing(t, node1, node2, node3)
	eventually(t, "the new addresses are known", func() bool {
		m := node1.status().Members
		return m[1].HTTPAddr == node2.addr() && m[2].HTTPAddr == node3.addr() && m[2].RaftAddr == hostPort("localhost", node3.raftPort)
	})
}

func TestAddressUpdateWaitsForLeader(t *testing.T) {
	t.Parallel()
	node1, node2 := stoppedPair(t)
	moved := node2.clone().start("--join", node1.addr(), "--join-timeout=1ms")
	moved.logs(addressOutdated)
	node1.start()
	moved.logs(addressUpdated)
}

func TestAddressUpdateWaitsUntilAddressIsFree(t *testing.T) {
	t.Parallel()
	wrong := unusedHost(t)
	_, node2, node3 := newTrio(t)
	node2.halt()
	node3.halt()
	node2.httpPort, node3.httpPort = ports.Free(), node2.httpPort
	node2.start("--advertise-host", wrong).ready() // rejected, so it keeps its old address
	node3.start("--log-level=debug").logs("has the address of node2")
	node2.halt()
	node3.logs(addressUpdated)
}

func TestAddressUpdateWaitsForOldProcessUntilJoinTimeout(t *testing.T) {
	t.Parallel()
	_, _, node3 := newTrio(t)
	node3.halt()
	clone := node3.clone()
	node3.start("--token-file", writeKey(t)).ready() // the token hides it from the clone's startup check
	rejection := fmt.Sprintf("node3 is still running at localhost:%d: is its data directory used twice?", node3.raftPort)
	clone.start("--join-timeout=300ms").fails(3, "%s Stop that process before starting the node at localhost:%d", rejection, clone.raftPort)
	clone.start("--log-level=debug").logs(rejection)
	node3.halt()
	clone.logs(addressUpdated)
}

// An update from the node's previous run may enter its log after startup.
func TestStaleAddressUpdateIsCorrected(t *testing.T) {
	t.Parallel()
	n := newNode(t, "node1").start("--bootstrap").ready()
	n.halt()
	id := n.identity()
	n.start().ready()
	stale := cluster.JoinRequest{ID: id.Node, Instance: id.Instance, RaftAddr: hostPort("localhost", n.raftPort), HTTPAddr: hostPort("localhost", ports.Free()), Moved: true}
	_, err := rpc.Options{}.Ask(t.Context(), rpc.Identity{Cluster: id.Cluster, Self: id.NodeID()}, stale.RaftAddr, stale.Message())
	require.NoError(t, err)
	n.logs(addressUpdated)
	require.Equal(t, 1, strings.Count(n.log.String(), addressUpdated))
}
