package node

import (
	"dbdb/raft"
	"dbdb/raft/replica"
)

// RPCs of other servers. Each method returns at once. done is called on the loop when the
// reply may leave, or never if the node stops first.

// RequestVote handles a candidate's request.
func (n *Node) RequestVote(a raft.RequestVoteArgs, done func(raft.RequestVoteReply)) {
	n.post(func() { n.replica.RequestVote(a, done) })
}

// AppendEntries handles a leader's entries or heartbeat.
func (n *Node) AppendEntries(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply)) {
	n.post(func() { n.replica.AppendEntries(a, done) })
}

// ReadIndex handles the question of a follower that serves a read.
func (n *Node) ReadIndex(a raft.ReadIndexArgs, done func(raft.ReadIndexReply)) {
	n.post(func() { n.replica.ReadIndex(a, done) })
}

// InstallSnapshot handles a chunk of a leader's snapshot.
func (n *Node) InstallSnapshot(a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply)) {
	n.post(func() { n.replica.InstallSnapshot(a, done) })
}

// TimeoutNow handles a leader's request to start an election and take over.
func (n *Node) TimeoutNow(a raft.TimeoutNowArgs, done func(raft.TimeoutNowReply)) {
	n.post(func() { n.replica.TimeoutNow(a, done) })
}

// loopTransport brings the replies to this server's own RPCs back to the loop.
type loopTransport struct {
	replica.Transport
	post func(func())
}

func onLoop[R any](post func(func()), done func(R, error)) func(R, error) {
	return func(reply R, err error) { post(func() { done(reply, err) }) }
}

func (t loopTransport) RequestVote(to raft.NodeID, a raft.RequestVoteArgs, done func(raft.RequestVoteReply, error)) {
	t.Transport.RequestVote(to, a, onLoop(t.post, done))
}

func (t loopTransport) AppendEntries(to raft.NodeID, a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply, error)) {
	t.Transport.AppendEntries(to, a, onLoop(t.post, done))
}

func (t loopTransport) ReadIndex(to raft.NodeID, a raft.ReadIndexArgs, done func(raft.ReadIndexReply, error)) {
	t.Transport.ReadIndex(to, a, onLoop(t.post, done))
}

func (t loopTransport) InstallSnapshot(to raft.NodeID, a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply, error)) {
	t.Transport.InstallSnapshot(to, a, onLoop(t.post, done))
}

func (t loopTransport) TimeoutNow(to raft.NodeID, a raft.TimeoutNowArgs, done func(raft.TimeoutNowReply, error)) {
	t.Transport.TimeoutNow(to, a, onLoop(t.post, done))
}
