package sim

import (
	"dbdb/raft"
	"dbdb/rpc"
)

// This file simulates calls that reach the wrong server. That happens when a replacement server
// takes over the address of a server whose disk was wiped, or when another cluster has the same address
// on record. The production handshake, rpc.Meet, must reject such calls.

// These are the cluster IDs that the handshake compares.
const (
	thisCluster    = "this cluster"
	anotherCluster = "another cluster"
)

// connection identifies a handshake, so that the network can cache its outcome.
type connection struct {
	from, to raft.NodeID // the caller, and the server that the caller wants
	reached  *node       // the server that is listening at the address
}

// identity returns what the server says about itself in a handshake.
func (n *node) identity() rpc.Identity { return rpc.Identity{Cluster: thisCluster, Self: n.id} }

// dial returns the server that receives a call to the given ID. Normally that is the server with
// this ID. A replacement at the same address receives the call only if the handshake wrongly
// succeeds. dial also checks that the handshake does not reject the intended server.
func (nw *network) dial(from *node, to raft.NodeID) *node {
	intended := nw.w.find(to)
	reached := nw.serverAtAddressOf(intended)
	conn := connection{from: from.id, to: to, reached: reached}
	accepted, cached := nw.handshakes[conn]
	if !cached {
		err := rpc.Meet(from.identity(), reached.identity(), to)
		accepted = err == nil
		if !accepted && reached == intended {
			failProgress(memberNotRejected, "%v refuses %v: %v", reached, from, err)
		}
		nw.handshakes[conn] = accepted
	}
	if !accepted {
		nw.w.marks.hit(markTakenAddress)
		return intended // The intended server was wiped, so the call gets no reply.
	}
	return reached
}

// serverAtAddressOf returns the server that now listens at n's address. That is n itself, unless n
// was wiped and replaced.
func (nw *network) serverAtAddressOf(n *node) *node {
	if !n.wiped {
		return n
	}
	for _, other := range nw.w.nodes {
		if !other.wiped && other.name == n.name {
			return other
		}
	}
	return n
}

// callFromForeignCluster has the leader of another cluster mistake a random server for its follower.
// The handshake must reject that leader. If the handshake succeeds, the foreign leader overwrites
// the server's whole log in a later term, which makes a safety check fail.
func (w *world) callFromForeignCluster() {
	n := w.anyNode()
	if !n.up {
		return
	}
	foreign := rpc.Identity{Cluster: anotherCluster, Self: "foreign.1"}
	err := rpc.Meet(foreign, n.identity(), n.id)
	if err != nil {
		return // The handshake has rejected the foreign leader, as it must.
	}

	args := raft.AppendEntriesArgs{Term: n.view.Term + 1, LeaderID: foreign.Self}
	last := n.view.log.last() + 1
	for i := raft.Index(1); i <= last; i++ {
		args.Entries = append(args.Entries, raft.Entry{Index: i, Term: args.Term, Kind: raft.EntryNoop})
	}
	w.checker.trackReceivedEntries(n, 1, last) // The checker will compare the whole log.
	ignoreReply := func(raft.AppendEntriesReply) {}
	n.handleInput(func() { n.replica.AppendEntries(args, ignoreReply) })
}
