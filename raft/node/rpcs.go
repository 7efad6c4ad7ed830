package node

import "dbdb/raft"

// This file carries the requests of other servers to the loop. All five RPCs work like AppendEntries.
//
// Each method posts an event and returns at once. The loop calls done when the reply may leave. It
// never calls done if the node stops first, or if the replica drops the request because it is forged
// or because the disk hangs.

// AppendEntries handles a leader's entries or heartbeat.
func (n *Node) AppendEntries(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply)) {
	n.post(appendEntriesEvent{a, done})
}

type appendEntriesEvent struct {
	args raft.AppendEntriesArgs
	done func(raft.AppendEntriesReply)
}

func (e appendEntriesEvent) handle(n *Node) {
	sendReply := n.debug.withAcknowledgment(e.args, e.done)
	n.replica.AppendEntries(e.args, sendReply)
}

// RequestVote handles a candidate's request for a vote.
func (n *Node) RequestVote(a raft.RequestVoteArgs, done func(raft.RequestVoteReply)) {
	n.post(requestVoteEvent{a, done})
}

type requestVoteEvent struct {
	args raft.RequestVoteArgs
	done func(raft.RequestVoteReply)
}

func (e requestVoteEvent) handle(n *Node) { n.replica.RequestVote(e.args, e.done) }

// InstallSnapshot handles a chunk of a leader's snapshot.
func (n *Node) InstallSnapshot(a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply)) {
	n.post(installSnapshotEvent{a, done})
}

type installSnapshotEvent struct {
	args raft.InstallSnapshotArgs
	done func(raft.InstallSnapshotReply)
}

func (e installSnapshotEvent) handle(n *Node) { n.replica.InstallSnapshot(e.args, e.done) }

// TimeoutNow handles a leader's request to start an election, which is the last step of a
// leadership transfer.
func (n *Node) TimeoutNow(a raft.TimeoutNowArgs, done func(raft.TimeoutNowReply)) {
	n.post(timeoutNowEvent{a, done})
}

type timeoutNowEvent struct {
	args raft.TimeoutNowArgs
	done func(raft.TimeoutNowReply)
}

func (e timeoutNowEvent) handle(n *Node) { n.replica.TimeoutNow(e.args, e.done) }

// ReadIndex handles a follower's request for a read index.
func (n *Node) ReadIndex(a raft.ReadIndexArgs, done func(raft.ReadIndexReply)) {
	n.post(readIndexEvent{a, done})
}

type readIndexEvent struct {
	args raft.ReadIndexArgs
	done func(raft.ReadIndexReply)
}

func (e readIndexEvent) handle(n *Node) { n.replica.ReadIndex(e.args, e.done) }

// PeerDown passes on the hint that a peer's process has ended (see raft.Raft.PeerDown).
func (n *Node) PeerDown(peer raft.NodeID) { n.post(peerDownEvent{peer}) }

type peerDownEvent struct{ peer raft.NodeID }

func (e peerDownEvent) handle(n *Node) { n.replica.PeerDown(e.peer) }
