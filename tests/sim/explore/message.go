package explore

import (
	"dbdb/raft"
	"dbdb/rpc"
)

// message is a request or a reply in flight. It never changes.
type message struct {
	from, to int
	call     raft.Call // of a reply: the request
	isReply  bool
	vote     raft.RequestVoteReply
	entries  raft.AppendEntriesReply

	held      bool // until the sender's disk has synced
	abandoned bool // the caller no longer waits for the reply
}

// caller is the server that sent the request, and peer the one that receives it.
func (m *message) caller() int {
	if m.isReply {
		return m.to
	}
	return m.from
}

func (m *message) peer() int { return m.from + m.to - m.caller() }

// isAwaited reports whether the caller does something if it gets no reply.
func (m *message) isAwaited() bool {
	return m.call.AppendEntries != nil && len(m.call.AppendEntries.Entries) > 0 && !m.abandoned
}

// encode writes the message as it is if the servers have other names.
func (m *message) encode(rename renaming) []byte {
	b := []byte(rename(ids[m.from]) + rename(ids[m.to]))
	for _, flag := range []bool{m.isReply, m.held, m.abandoned} {
		b = append(b, '0')
		if flag {
			b = append(b, '1')
		}
	}
	switch c := m.call; {
	case c.RequestVote != nil:
		a := *c.RequestVote
		a.CandidateID = rename(a.CandidateID)
		return rpc.EncodeRequestVoteReply(rpc.EncodeRequestVoteArgs(append(b, 'v'), a), m.vote)
	case c.AppendEntries != nil:
		a := *c.AppendEntries
		a.LeaderID = rename(a.LeaderID)
		return rpc.EncodeAppendEntriesReply(rpc.EncodeAppendEntriesArgs(append(b, 'a'), a), m.entries)
	}
	return rpc.EncodeTimeoutNowArgs(append(b, 't'), *m.call.TimeoutNow)
}

// describe returns the message's name in scripts, and its term.
func (m *message) describe() (name string, term raft.Term) {
	switch c := m.call; {
	case c.TimeoutNow != nil:
		name, term = "TimeoutNow", c.TimeoutNow.Term
	case c.RequestVote != nil:
		name, term = "RequestVote", c.RequestVote.Term
		if c.RequestVote.PreVote {
			name = "PreVote"
		}
	default:
		name, term = "AppendEntries", c.AppendEntries.Term
		if len(c.AppendEntries.Entries) == 0 {
			name = "Heartbeat"
		}
	}
	if m.isReply {
		return name + "Reply", max(m.vote.Term, m.entries.Term)
	}
	return name, term
}
