package rpc

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/node"
)

// This file runs clusters of whole Raft nodes over this package's transport. Their links and disks are simulated,
// so a cluster must run inside synctest.Test.

const (
	// firstLeader is the index of the node that leads after transferToFirstLeader.
	firstLeader = 0
	// shortRoundTrip is the round trip between the nodes that startClusterWithLeader starts.
	shortRoundTrip = 20 * time.Millisecond
	// tinyValueBytes is the size of a write that puts no load on a link.
	tinyValueBytes = 1
)

// A testCluster has up to five nodes. Its methods identify a node by its index in the slices.
type testCluster struct {
	t       *testing.T
	nodes   []*node.Node
	clients []*Client
	disks   []*slowDisk
	uplinks []*uplink // nil if the test chooses its own routes

	firstLeaderTerm raft.Term // the term in which firstLeader was elected
}

type clusterConfig struct {
	nodes       int
	roundTrip   time.Duration
	uplinkSpeed int // in bytes per second; 0 means unlimited
}

// startCluster starts nodes that each have their own uplink. It does not wait for an election.
func startCluster(t *testing.T, config clusterConfig) *testCluster {
	var uplinks []*uplink
	for range config.nodes {
		uplinks = append(uplinks, &uplink{bytesPerSecond: config.uplinkSpeed})
	}
	route := func(from, _ int) (*uplink, time.Duration) { return uplinks[from], config.roundTrip }
	cluster := startRoutedCluster(t, config.nodes, route)
	cluster.uplinks = uplinks
	return cluster
}

// startClusterWithLeader returns a cluster that firstLeader leads. It sets the round trip to shortRoundTrip.
func startClusterWithLeader(t *testing.T, config clusterConfig) *testCluster {
	config.roundTrip = shortRoundTrip
	cluster := startCluster(t, config)
	time.Sleep(2 * time.Second) // The nodes elect a leader.
	cluster.transferToFirstLeader()
	return cluster
}

// A routeFunc returns the link on which one node sends to another, and the round trip between the two nodes.
type routeFunc func(from, to int) (link *uplink, roundTrip time.Duration)

// startRoutedCluster starts nodes whose links route chooses. It does not wait for an election.
func startRoutedCluster(t *testing.T, size int, route routeFunc) *testCluster {
	network := &routedNetwork{route: route}
	t.Cleanup(network.forwarders.Wait)
	ids := []raft.NodeID{node1, node2, node3, "node4.dddddd", "node5.eeeeee"}
	var members []raft.Member
	for _, id := range ids[:size] {
		members = append(members, raft.Member{ID: id, Role: raft.Voter, RaftAddr: string(id)})
		network.addrs = append(network.addrs, string(id))
		network.listeners = append(network.listeners, newNetwork(t))
	}

	cluster := &testCluster{t: t}
	for i := range members {
		cluster.startNode(i, members, network)
	}
	return cluster
}

// A routedNetwork connects the nodes of a cluster through uplinks. Its slices have one element for each node.
type routedNetwork struct {
	route      routeFunc
	addrs      []string
	listeners  []*testNetwork
	forwarders sync.WaitGroup
}

func (n *routedNetwork) dial(ctx context.Context, from int, addr string) (net.Conn, error) {
	to := slices.Index(n.addrs, addr)
	requestLink, roundTrip := n.route(from, to)
	replyLink, _ := n.route(to, from)
	time.Sleep(roundTrip) // TCP's handshake takes a round trip.
	toServer, err := n.listeners[to].Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	clientEnd, toClient := net.Pipe()
	n.forwarders.Go(func() { requestLink.forward(toClient, toServer, roundTrip/2) })
	n.forwarders.Go(func() { replyLink.forward(toServer, toClient, roundTrip/2) })
	return clientEnd, nil
}

// startNode runs members[i] until the test ends.
func (c *testCluster) startNode(i int, members []raft.Member, network *routedNetwork) {
	id := members[i].ID
	disk := &slowDisk{}
	require.NoError(c.t, disk.Save(raft.Bootstrap(members...)))
	client := NewClient(identity(id), Options{
		Logger: discardLogger,
		Dial:   func(ctx context.Context, addr string) (net.Conn, error) { return network.dial(ctx, i, addr) },
	})
	raftNode, err := node.Open(node.Config{
		Raft: raft.Config{
			ID:            id,
			Rand:          rand.New(rand.NewPCG(uint64(i), 1)),
			ElectionTicks: 20, // The tests choose the speeds of their links and disks for this timeout.
			TrailingBytes: -1, // A snapshot discards all the entries that it covers.
		},
		Log:          disk,
		Snapshots:    disk,
		Restored:     disk.Restored(),
		Transport:    client,
		StateMachine: new(commandCounter),
	})
	require.NoError(c.t, err)

	server := NewServer(identity(id), raftNode, discardLogger)
	serve(c.t, server, network.listeners[i])
	c.t.Cleanup(func() {
		assert.NoError(c.t, raftNode.Close())
		client.Close()
	})

	c.nodes = append(c.nodes, raftNode)
	c.clients = append(c.clients, client)
	c.disks = append(c.disks, disk)
}

func (c *testCluster) status(i int) node.Status { return c.nodes[i].Status() }

// leader returns the index of a node that considers itself the leader, or -1.
func (c *testCluster) leader() int {
	return slices.IndexFunc(c.nodes, func(n *node.Node) bool { return n.Status().State == raft.Leader })
}

// followerOf returns the index of one of the leader's followers.
func (c *testCluster) followerOf(leader int) int { return (leader + 1) % len(c.nodes) }

// write proposes a command at node i, and waits until the node has applied the command.
func (c *testCluster) write(i, valueBytes int, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	_, err := c.nodes[i].Apply(ctx, make([]byte, valueBytes))
	return err
}

// transferToFirstLeader makes the current leader hand over to firstLeader, and commits a write there.
func (c *testCluster) transferToFirstLeader() {
	err := c.nodes[c.leader()].TransferLeadership(c.t.Context(), c.status(firstLeader).ID)
	require.NoError(c.t, err)
	time.Sleep(time.Second)
	err = c.write(firstLeader, tinyValueBytes, time.Second)
	require.NoError(c.t, err)
	c.firstLeaderTerm = c.status(firstLeader).Term
}

// A commandCounter is a state machine that counts its commands.
type commandCounter struct{ count atomic.Int64 }

func (c *commandCounter) Apply(raft.Index, []byte) []byte { return fmt.Append(nil, c.count.Add(1)) }

// Snapshot pads the count, so that a snapshot takes three full chunks and a short fourth chunk.
func (c *commandCounter) Snapshot() io.WriterTo {
	padding := strings.Repeat(" ", 3*raft.MaxChunkBytes)
	return strings.NewReader(fmt.Sprint(c.count.Load()) + padding)
}

func (c *commandCounter) Restore(r io.Reader) (func(), error) {
	var count int64
	_, err := fmt.Fscan(r, &count)
	return func() { c.count.Store(count) }, err
}
