package explore

import (
	"dbdb/raft"
	"dbdb/rpc"
)

// This file defines the messages between the servers of the model.

// message is a request or a reply in flight. Many states of the cluster share it, so it must not change
// once it is in the explorer's table.
type message struct {
	from, to int       // the indexes of the sender and the receiver in ids
	call     raft.Call // the request; a reply holds the request that it answers

	// A reply has one of these two results, according to the type of its request.
	isReply     bool
	voteReply   raft.RequestVoteReply
	appendReply raft.AppendEntriesReply

	held      bool // whether the message cannot leave until the sender's disk has synced
	abandoned bool // whether the caller has stopped waiting for the reply
}

// caller returns the server that sent the request.
func (m *message) caller() int {
	if m.isReply {
		return m.to
	}
	return m.from
}

// callee returns the server that answers the request.
func (m *message) callee() int {
	if m.isReply {
		return m.from
	}
	return m.to
}

// isAwaited reports whether the model tells the caller that no reply will come. It does so only for a request
// with entries, which the leader then sends again.
func (m *message) isAwaited() bool {
	carriesEntries := m.call.AppendEntries != nil && len(m.call.AppendEntries.Entries) > 0
	return carriesEntries && !m.abandoned
}

// encode returns bytes that identify the message, after a renaming of the servers (symmetry.go). The bytes
// are only hashed, and never decoded. A letter keeps the types of requests apart.
func (m *message) encode(rename renaming) []byte {
	b := []byte(rename(ids[m.from]) + rename(ids[m.to]))
	b = appendFlag(b, m.isReply)
	b = appendFlag(b, m.held)
	b = appendFlag(b, m.abandoned)
	switch {
	case m.call.RequestVote != nil:
		request := *m.call.RequestVote
		request.CandidateID = rename(request.CandidateID)
		b = rpc.Encode(append(b, 'v'), request)
		return rpc.Encode(b, m.voteReply)
	case m.call.AppendEntries != nil:
		request := *m.call.AppendEntries
		request.LeaderID = rename(request.LeaderID)
		b = rpc.Encode(append(b, 'a'), request)
		return rpc.Encode(b, m.appendReply)
	}
	// The only other request is TimeoutNow, whose reply the model omits.
	return rpc.Encode(append(b, 't'), *m.call.TimeoutNow)
}

func appendFlag(b []byte, isSet bool) []byte {
	if isSet {
		return append(b, "01"...)
	}
	return append(b, "0"...)
}

// describe returns the type and the term by which a script selects the message, as in "deliver PreVote term=2".
func (m *message) describe() (label string, term raft.Term) {
	call := m.call
	switch {
	case call.TimeoutNow != nil:
		label, term = "TimeoutNow", call.TimeoutNow.Term
	case call.RequestVote != nil && call.RequestVote.PreVote:
		label, term = "PreVote", call.RequestVote.Term
	case call.RequestVote != nil:
		label, term = "RequestVote", call.RequestVote.Term
	case len(call.AppendEntries.Entries) == 0:
		label, term = "Heartbeat", call.AppendEntries.Term
	default:
		label, term = "AppendEntries", call.AppendEntries.Term
	}
	if m.isReply {
		return label + "Reply", max(m.voteReply.Term, m.appendReply.Term) // The unused result has term 0.
	}
	return label, term
}
