package node

import (
	"errors"
	"sync"
	"time"

	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file holds an in-memory network for tests and examples.

// Network connects nodes within one process. Package rpc connects nodes over TCP.
// The zero value is ready to use.
type Network struct {
	mu    sync.Mutex
	nodes map[raft.NodeID]*Node
}

// Connect lets n exchange RPCs with the other connected nodes.
func (w *Network) Connect(n *Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.nodes == nil {
		w.nodes = map[raft.NodeID]*Node{}
	}
	w.nodes[n.Status().ID] = n
}

// Disconnect makes all new RPCs from and to n fail, until n is connected again.
func (w *Network) Disconnect(n *Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.nodes, n.Status().ID)
}

// Transport returns the Transport through which the given node sends its requests.
func (w *Network) Transport(of raft.NodeID) replica.Transport { return memoryTransport{w, of} }

type memoryTransport struct {
	network *Network
	from    raft.NodeID
}

// replyTimeout is how long a request waits for its reply. A closed node never replies, and a
// Transport must still call done.
const replyTimeout = time.Second

// call passes request a to the handle method of the receiving node. It calls done exactly once,
// with the reply or with an error.
func (t memoryTransport) call[A, R any](to raft.NodeID, handle func(*Node, A, func(R)), a A, done func(R, error)) {
	var none R
	t.network.mu.Lock()
	n := t.network.nodes[to]
	connected := n != nil && t.network.nodes[t.from] != nil
	t.network.mu.Unlock()
	if !connected {
		done(none, errors.New("node: not connected"))
		return
	}
	timeout := time.AfterFunc(replyTimeout, func() { done(none, errors.New("node: no reply")) })
	handle(n, a, func(reply R) {
		inTime := timeout.Stop()
		if inTime {
			done(reply, nil)
		}
	})
}

func (t memoryTransport) Configure(raft.Configuration) {}

func (t memoryTransport) RequestVote(to raft.NodeID, a raft.RequestVoteArgs, done func(raft.RequestVoteReply, error)) {
	t.call(to, (*Node).RequestVote, a, done)
}

func (t memoryTransport) AppendEntries(to raft.NodeID, a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply, error)) {
	t.call(to, (*Node).AppendEntries, a, done)
}

func (t memoryTransport) ReadIndex(to raft.NodeID, a raft.ReadIndexArgs, done func(raft.ReadIndexReply, error)) {
	t.call(to, (*Node).ReadIndex, a, done)
}

func (t memoryTransport) InstallSnapshot(to raft.NodeID, a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply, error)) {
	t.call(to, (*Node).InstallSnapshot, a, done)
}

func (t memoryTransport) TimeoutNow(to raft.NodeID, a raft.TimeoutNowArgs, done func(raft.TimeoutNowReply, error)) {
	t.call(to, (*Node).TimeoutNow, a, done)
}
