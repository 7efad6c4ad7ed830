package replica

import "dbdb/raft"

// This file settles the requests that are pending when a leader steps down, so that no client waits
// for a result that may never come.

// leaderTerm returns the current term if this server is the leader, and 0 otherwise.
func (p *Replica) leaderTerm() raft.Term {
	if p.raft.State() != raft.Leader {
		return 0
	}
	return p.raft.Term()
}

// noticeLeadership checks whether this server's leadership has ended since the last call. If so, it
// fails the pending commands and configuration changes, and requeues the unconfirmed reads.
//
// Flush calls it for every batch. It must also run before a new request is accepted, because
// leadership can change within a batch. Otherwise two things could go wrong. The end of an earlier
// leadership could fail the new request. Or a leadership could begin and end without Flush
// noticing, and the request would be left waiting.
func (p *Replica) noticeLeadership() {
	term := p.leaderTerm()
	if p.ledTerm != 0 && term != p.ledTerm {
		p.waiters.fail(raft.ErrOutcomeUnknown)
		p.failChanges(raft.ErrNotLeader)
		p.reads.leadershipLost()
	}
	p.ledTerm = term
}
