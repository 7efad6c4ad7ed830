package raft

// This file is the follower's side of log replication (§5.3), and leader.go is the other side. Read it
// after leader.go.
//
// No function here waits for the disk. Package replica holds each reply until the changes that it
// depends on are durable: see Effects.

// receiveAppendEntries follows the box "AppendEntries RPC" of Figure 2.
func (r *Raft) receiveAppendEntries(a AppendEntriesArgs) AppendEntriesReply {
	// 1. Reply false if term < currentTerm (§5.1). This check comes first, so that a deposed
	// leader's request does not reset the election timer.
	if a.Term < r.currentTerm {
		return AppendEntriesReply{Term: r.currentTerm}
	}
	// The sender is the current leader, whether or not the logs match.
	r.follow(a.Term, a.LeaderID)
	if r.lostEntries {
		return AppendEntriesReply{Term: r.currentTerm} // See lostentries.go.
	}
	// Drop the request's entries that a snapshot has already replaced in this server's log. If the
	// whole request lies within the snapshot, accept it: see snapshot_follower.go.
	a, isCovered := r.skipCoveredEntries(a)
	if isCovered {
		return AppendEntriesReply{Term: r.currentTerm, Success: true}
	}
	// Rules 2 to 5 are in the method store.
	stored := r.store(a)
	if !stored {
		return r.conflict(a.PrevLogIndex)
	}
	return AppendEntriesReply{Term: r.currentTerm, Success: true}
}

// follow accepts the sender of a request as the leader of its term, and resets the election timer.
// For a candidate, this is rule "Candidates 3": if AppendEntries RPC received from new leader:
// convert to follower (§5.2).
func (r *Raft) follow(term Term, leader NodeID) {
	r.receiveTerm(term)
	if r.state == Leader {
		broken("Election Safety: second leader %q in term %d", leader, term)
	}
	switch {
	case r.state != Follower:
		r.becomeFollower(leader)
		r.trace(RuleLostElection, leader, 0, term)
	case r.leaderID != leader:
		r.becomeFollower(leader)
		r.trace(RuleNewLeader, leader, 0, term)
	}
	r.membership.recordLeaderContact() // See removal_notice.go.
	r.ticksSinceLeader = 0
	r.resetElectionTimer()
}

// truncate deletes the entry at the given index and all entries after it. The caller has found that
// this entry conflicts with the leader's log.
func (r *Raft) truncate(from Index) {
	assert(from > r.commitIndex,
		"State Machine Safety: entry %v conflicts, but %d is committed", r.log.entry(from), r.commitIndex)
	r.trace(RuleTruncate, nobody, from, r.log.term(from))
	r.traceDroppedConfigurations(from)
	r.log.truncate(from)
	r.dropConfigurations(from) // See membership.go.
	r.logShrank(from - 1)
}

// conflict builds the reply to a request that failed the consistency check. The argument is the
// request's PrevLogIndex. To speed up the leader's search, "the follower can include the term of
// the conflicting entry and the first index it stores for that term" (end of §5.3).
func (r *Raft) conflict(prev Index) AppendEntriesReply {
	if prev > r.log.lastIndex() {
		// No entry conflicts. The log is too short, so the reply says where it ends.
		return AppendEntriesReply{Term: r.currentTerm, ConflictIndex: r.log.lastIndex() + 1}
	}
	return AppendEntriesReply{
		Term:          r.currentTerm,
		ConflictTerm:  r.log.term(prev),
		ConflictIndex: r.log.firstOfTerm(prev),
	}
}
