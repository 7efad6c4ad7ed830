package rpc

import (
	"log/slog"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"dbdb/raft"
)

// This file starts the client and the server that most tests use. The client belongs to node1, and the server
// to node2. Most tests run inside synctest.Test, where time is virtual and a leaked goroutine fails the test.

const (
	node1 raft.NodeID = "node1.aaaaaa"
	node2 raft.NodeID = "node2.bbbbbb"
	node3 raft.NodeID = "node3.cccccc"

	node2Addr = "node2:2222"

	clusterID      = "3f2a77d0c1"
	otherClusterID = "91bc00ffee"

	// defaultCallTimeout is the documented default of Options.CallTimeout.
	defaultCallTimeout = time.Second
	// longerThanAnyBackoff exceeds the longest wait between two dials, which is 1 s plus a quarter.
	longerThanAnyBackoff = 2 * time.Second
)

var discardLogger = slog.New(slog.DiscardHandler)

// realTimeOptions has long timeouts, so that a slow machine does not look like a slow peer.
var realTimeOptions = Options{CallTimeout: time.Minute, DialTimeout: time.Minute}

func identity(id raft.NodeID) Identity { return Identity{Cluster: clusterID, Self: id} }

// membersWithNode2At returns a configuration of node1 and node2. No test dials node1.
func membersWithNode2At(addr string) raft.Configuration {
	return raft.Configuration{Members: []raft.Member{
		{ID: node1, Role: raft.Voter, RaftAddr: "127.0.0.1:1"},
		{ID: node2, Role: raft.Voter, RaftAddr: addr},
	}}
}

// newServer returns a server of node2 that is not serving yet, so the test may still set its fields.
func newServer(handler Handler) *Server { return NewServer(identity(node2), handler, discardLogger) }

// serve runs the server in the background until the test ends.
func serve(t testing.TB, server *Server, listener net.Listener) {
	var serving sync.WaitGroup
	serving.Go(func() {
		err := server.Serve(listener)
		assert.NoError(t, err)
	})
	t.Cleanup(func() {
		server.Close()
		serving.Wait()
	})
}

// newClient returns a client of node1 that expects node2 at addr. The client is closed when the test ends.
func newClient(t testing.TB, addr string, opts Options) *Client {
	if opts.Logger == nil {
		opts.Logger = discardLogger
	}
	client := NewClient(identity(node1), opts)
	t.Cleanup(client.Close)
	client.Configure(membersWithNode2At(addr))
	return client
}

// newNetworkWithServer returns a simulated network on which a server passes requests to the handler.
func newNetworkWithServer(t testing.TB, handler Handler) *testNetwork {
	network := newNetwork(t)
	serve(t, newServer(handler), network)
	return network
}

// newClientWithServer returns a client whose requests reach the handler over a simulated network.
func newClientWithServer(t testing.TB, handler Handler) (*Client, *testNetwork) {
	network := newNetworkWithServer(t, handler)
	return newClient(t, node2Addr, Options{Dial: network.Dial}), network
}

// newClientWithoutServer returns a client whose connections wait at the network's listener until the test
// accepts them or starts a server.
func newClientWithoutServer(t testing.TB) (*Client, *testNetwork) {
	network := newNetwork(t)
	return newClient(t, node2Addr, Options{Dial: network.Dial}), network
}

// An outcome records how and when a call ended.
type outcome[Reply any] struct {
	reply   Reply
	err     error
	endedAt time.Time
}

// A clientMethod is a method of Client that makes a Raft RPC, such as AppendEntries.
type clientMethod[Args, Reply any] = func(to raft.NodeID, args Args, done func(Reply, error))

// startCall calls node2, and returns a channel that receives the outcome. The channel has room for a second
// outcome, so that a test can detect a call that ends twice.
func startCall[Args, Reply any](method clientMethod[Args, Reply], args Args) <-chan outcome[Reply] {
	ended := make(chan outcome[Reply], 2)
	method(node2, args, func(reply Reply, err error) {
		ended <- outcome[Reply]{reply: reply, err: err, endedAt: time.Now()}
	})
	return ended
}

// callAndWait calls node2, and waits until the call ends.
func callAndWait[Args, Reply any](method clientMethod[Args, Reply], args Args) (Reply, error) {
	result := <-startCall(method, args)
	return result.reply, result.err
}

// awaitError waits until a call ends, and returns its error, or nil if it succeeded.
func awaitError[Reply any](ended <-chan outcome[Reply]) error {
	result := <-ended
	return result.err
}

// sendHeartbeat sends a heartbeat to node2, and waits until the call ends.
func sendHeartbeat(client *Client) error {
	_, err := callAndWait(client.AppendEntries, heartbeat())
	return err
}

// breakConnections ends all connections of the client, as if the server had closed them.
func breakConnections(client *Client) {
	for _, s := range client.senders {
		s.disconnect(s.conn, errClosedByPeer)
	}
}

// totalAllocatedBytes returns how many bytes the process has allocated since it started.
func totalAllocatedBytes() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.TotalAlloc
}
