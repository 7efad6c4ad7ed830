package node

import (
	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file carries the replies to this server's requests back to the loop. All five RPCs work like
// AppendEntries.

// loopTransport is the Transport that the replica uses. The real transport delivers a reply on any
// goroutine, but the replica's done callback must run on the loop. So loopTransport posts the reply
// and the callback as an event.
type loopTransport struct {
	replica.Transport
	post  func(event)
	debug debugLog
}

func (t loopTransport) AppendEntries(to raft.NodeID, a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply, error)) {
	t.debug.logSend(to, a)
	t.Transport.AppendEntries(to, a, func(reply raft.AppendEntriesReply, err error) {
		t.post(appendEntriesReplyEvent{reply, err, done})
	})
}

type appendEntriesReplyEvent struct {
	reply raft.AppendEntriesReply
	err   error
	done  func(raft.AppendEntriesReply, error)
}

// handle continues in Replica.handleAppendEntriesReply (replica/rpcs.go).
func (e appendEntriesReplyEvent) handle(*Node) { e.done(e.reply, e.err) }

func (t loopTransport) RequestVote(to raft.NodeID, a raft.RequestVoteArgs, done func(raft.RequestVoteReply, error)) {
	t.Transport.RequestVote(to, a, func(reply raft.RequestVoteReply, err error) {
		t.debug.logVoteReply(to, a, reply, err)
		t.post(requestVoteReplyEvent{reply, err, done})
	})
}

type requestVoteReplyEvent struct {
	reply raft.RequestVoteReply
	err   error
	done  func(raft.RequestVoteReply, error)
}

// handle continues in Replica.handleRequestVoteReply (replica/rpcs.go).
func (e requestVoteReplyEvent) handle(*Node) { e.done(e.reply, e.err) }

func (t loopTransport) InstallSnapshot(to raft.NodeID, a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply, error)) {
	t.Transport.InstallSnapshot(to, a, func(reply raft.InstallSnapshotReply, err error) {
		t.post(installSnapshotReplyEvent{reply, err, done})
	})
}

type installSnapshotReplyEvent struct {
	reply raft.InstallSnapshotReply
	err   error
	done  func(raft.InstallSnapshotReply, error)
}

// handle continues in Replica.handleInstallSnapshotReply (replica/installsnapshot.go).
func (e installSnapshotReplyEvent) handle(*Node) { e.done(e.reply, e.err) }

func (t loopTransport) TimeoutNow(to raft.NodeID, a raft.TimeoutNowArgs, done func(raft.TimeoutNowReply, error)) {
	t.Transport.TimeoutNow(to, a, func(reply raft.TimeoutNowReply, err error) {
		t.post(timeoutNowReplyEvent{reply, err, done})
	})
}

type timeoutNowReplyEvent struct {
	reply raft.TimeoutNowReply
	err   error
	done  func(raft.TimeoutNowReply, error)
}

// handle continues in Replica.handleTimeoutNowReply (replica/transfer.go).
func (e timeoutNowReplyEvent) handle(*Node) { e.done(e.reply, e.err) }

func (t loopTransport) ReadIndex(to raft.NodeID, a raft.ReadIndexArgs, done func(raft.ReadIndexReply, error)) {
	t.debug.logReadIndexRequest(to)
	t.Transport.ReadIndex(to, a, func(reply raft.ReadIndexReply, err error) {
		t.debug.logReadIndexReply(to, reply, err)
		t.post(readIndexReplyEvent{reply, err, done})
	})
}

type readIndexReplyEvent struct {
	reply raft.ReadIndexReply
	err   error
	done  func(raft.ReadIndexReply, error)
}

// handle continues in Replica.handleReadIndexReply (replica/reads.go).
func (e readIndexReplyEvent) handle(*Node) { e.done(e.reply, e.err) }
