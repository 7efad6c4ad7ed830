package sim

import "dbdb/raft"

// This file checks the messages of Figure 2 as a server sends them. Persistent state must be "updated
// on stable storage before responding to RPCs", or a crash could make a server take back its word.
// So each check compares a message with n.diskModel.durable, the checker's model of the sender's disk.
// The rules about durability are internal: a script can turn them off to show what then goes wrong
// (see failInternal).

// checkRequestVote checks that a candidate requests votes only after its own vote is durable. A
// pre-vote changes no persistent state, so it is exempt.
func (c *checker) checkRequestVote(n *node, a raft.RequestVoteArgs) {
	if !a.PreVote && !n.diskModel.voteIsDurable(a.Term, n.id) {
		c.failInternal(durableBeforeSent, "%v asks for votes in term %d; its disk holds %v",
			n, a.Term, &n.diskModel.durable)
	}
}

// checkRequestVoteReply checks that a server sends its vote only after the vote is durable.
func (c *checker) checkRequestVoteReply(n *node, a raft.RequestVoteArgs, rep raft.RequestVoteReply) {
	grantsRealVote := rep.VoteGranted && !a.PreVote
	if grantsRealVote && !n.diskModel.voteIsDurable(a.Term, a.CandidateID) {
		c.failInternal(durableBeforeSent, "%v votes for %s in term %d; its disk holds %v",
			n, a.CandidateID, a.Term, &n.diskModel.durable)
	}
	c.checkReplyTerm(n, rep.Term)
}

// checkReplyTerm checks that the term in a reply is durable, so that a crash cannot make the sender
// forget that term.
func (c *checker) checkReplyTerm(n *node, t raft.Term) {
	disk := &n.diskModel.durable
	if t > disk.term {
		c.failInternal(durableBeforeSent, "%v answers in term %d; its disk holds %v", n, t, disk)
	}
}

// checkAppendEntries checks that the leader's own vote is durable, and that LeaderCommit covers
// only committed entries.
func (c *checker) checkAppendEntries(n *node, a raft.AppendEntriesArgs) {
	if c.isStopped {
		return
	}
	c.checkLeaderVoteDurable(n, a.Term)
	if a.LeaderCommit > c.lastCommitted() {
		c.checkStep(n) // The leader may have committed entries since the last check.
	}
	if a.LeaderCommit > c.lastCommitted() {
		fail(stateMachineSafety, "%v tells that %d is committed; %d is", n, a.LeaderCommit, len(c.committed))
	}
}

// checkLeaderVoteDurable checks that a server sends requests as leader only after its vote for
// itself is durable.
func (c *checker) checkLeaderVoteDurable(n *node, term raft.Term) {
	if !n.diskModel.voteIsDurable(term, n.id) {
		c.failInternal(durableBeforeSent, "%v leads term %d; its disk holds %v", n, term, &n.diskModel.durable)
	}
}

// ack describes what a follower acknowledges if it accepts an AppendEntries request.
type ack struct {
	term     raft.Term  // the term of the request
	last     raft.Index // the index of the request's last entry, or PrevLogIndex if it has no entries
	lastTerm raft.Term  // the term of the entry at index last
}

// ackOf returns what a successful reply to this request acknowledges. The reply itself does not say.
func ackOf(a raft.AppendEntriesArgs) ack {
	if len(a.Entries) == 0 {
		return ack{term: a.Term, last: a.PrevLogIndex, lastTerm: a.PrevLogTerm}
	}
	last := a.Entries[len(a.Entries)-1]
	return ack{term: a.Term, last: last.Index, lastTerm: last.Term}
}

// checkAppendEntriesReply checks that a follower acknowledges only durable entries. A follower with a
// newer durable term is exempt, because it may have truncated the entries since.
func (c *checker) checkAppendEntriesReply(n *node, acked ack, rep raft.AppendEntriesReply) {
	c.checkReplyTerm(n, rep.Term)
	disk := &n.diskModel.durable
	mayHaveTruncated := disk.term > acked.term
	holdsEntries := disk.at(acked.last).term == acked.lastTerm
	if rep.Success && !holdsEntries && !mayHaveTruncated {
		c.failInternal(durableBeforeSent, "%v acknowledges entry %d@%d in term %d; its disk holds %v",
			n, acked.last, acked.lastTerm, acked.term, disk)
	}

	isStillWriting := n.diskModel.submitted.last() > disk.last()
	if rep.Success && isStillWriting {
		c.w.marks.hit(markReplyBeforeSync)
	}
}

// voteIsDurable reports whether a crash can no longer make a server vote for anyone but candidate
// in this term. That is so if the server's disk holds the vote, or holds a newer term.
func (m *diskModel) voteIsDurable(term raft.Term, candidate raft.NodeID) bool {
	holdsVote := m.durable.term == term && m.durable.votedFor == candidate
	return holdsVote || m.durable.term > term
}
