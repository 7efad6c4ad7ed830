package raft

// This file lets an election finish although it takes longer than the election timeout, which the
// paper rules out (§5.6). A first reading can skip it.
//
// A round trip or an fsync may take several timeouts. Each election would then be overtaken by the
// next one, and all servers would become candidates before they hear of each other. These rules
// prevent that:
//
//   - A server that is busy with an election neither times out nor grants a pre-vote.
//   - If two rivals have equal logs, one goes first and refuses the other's pre-vote. A voter goes
//     before a server that is being removed, and otherwise the lower ID goes first. Other voters may
//     still grant both, so split votes become rare but not impossible.
//   - After a split vote, the other servers leave the next election to the best candidate.
//   - A candidate that keeps losing waits for a rival with a newer log.
//
// The rules only delay elections, so safety does not depend on them. Config.NoPreVote turns them
// off, because nothing could then keep a rival from starting a newer term.

// isBusyWithElection reports whether this server has voted in an election that may still succeed.
func (r *Raft) isBusyWithElection() bool {
	if r.cfg.NoPreVote || r.busyTicks == 0 {
		return false
	}
	if r.state == Candidate {
		mayVote := func(voter NodeID) bool { return !r.candidate.refusals[voter] }
		return r.Configuration().majority(mayVote)
	}
	return r.state == Follower
}

// voteTimeouts is the longest time for which a candidate stays busy, in election timeouts. It covers
// a slow round trip and two slow fsyncs, because a voter may save the term before its vote.
const voteTimeouts = 25

// awaitVotes is called when a candidate's requests leave. The candidate is busy until it has won or
// can no longer win, so the wait adapts to the speed of the links and the disks.
func (r *Raft) awaitVotes() {
	r.busyTicks = voteTimeouts * r.cfg.ElectionTicks
}

// awaitWinner is called when this server has granted its vote, and ends its own pre-vote. The voter
// stays busy for 1.5 election timeouts, in which the vote crosses the slowest link. A pre-vote that
// it grants after that arrives too late to depose a winner that needed only this vote.
func (r *Raft) awaitWinner() {
	if r.leaderID == nobody { // Otherwise the request is late, and the election is over.
		r.becomeFollower(nobody)
		r.busyTicks = r.cfg.ElectionTicks*3/2 + 2 // Two ticks make up for rounding.
	}
}

// awaitOtherVoters is called at each tick while a busy voter waits for its disk. The vote has not
// left yet, so the wait starts over. The winner may also need the vote of a slower disk, so the
// voter allows for two more fsyncs like its own. Otherwise it would help the losers to start a newer
// term just before the winner has its votes, and that could repeat in every election.
func (r *Raft) awaitOtherVoters(fsyncTicks int) {
	r.awaitWinner()
	r.busyTicks += 2 * min(fsyncTicks, hungTimeouts*r.cfg.ElectionTicks)
}

// noticeSplitVote is called when this server refuses its vote in the current term. If the only reason
// is that it has already voted, the vote is split. Random timeouts would not prevent the next split:
// the rivals repeat their pre-votes until a busy voter is free, and then win them together. So this
// server yields the next term, unless it was a candidate too, with an equal log and a lower ID.
func (r *Raft) noticeSplitVote(a RequestVoteArgs) {
	if r.cfg.NoPreVote || r.leaderID != nobody || !r.isUpToDate(a) {
		return
	}
	isBetterCandidate := r.votedFor == r.cfg.ID && r.hasEqualLog(a) && r.cfg.ID < a.CandidateID
	if !isBetterCandidate {
		r.yieldedTerm = r.currentTerm + 1
	}
}

// yieldTimeouts is how long a server yields, in election timeouts. It covers the pause between two
// of the rival's pre-votes, a slow round trip and the rival's slow fsync.
const yieldTimeouts = 15

// yieldElection is called when this server has won the pre-vote for a term that it yields. The voters
// are free again, so the rival's time starts now. The server then forgets the split, because the
// rival may be down or unable to win.
func (r *Raft) yieldElection() {
	r.becomeFollower(nobody)
	r.trace(RuleYield, nobody, 0, r.yieldedTerm)
	r.yieldedTerm = 0
	r.resetElectionTimer()
	r.electionTimeout += yieldTimeouts * r.cfg.ElectionTicks
}

// yieldToNewerLog is called when this server grants a pre-vote. A candidate that keeps losing gives
// a rival with a newer log the time for a whole election. Otherwise it could vote for itself each
// time while the rival is still saving its term. The timer does not restart, so a rival that cannot
// win delays this server only once per term.
func (r *Raft) yieldToNewerLog(a RequestVoteArgs) {
	// This candidate has lost an election before its current one. The target of a leadership transfer
	// waits too, because HandleTimeoutNow raises its count.
	keepsLosing := r.state == Candidate && r.failedElections > 0
	if keepsLosing && !r.hasEqualLog(a) {
		r.electionTimeout = voteTimeouts * r.cfg.ElectionTicks
	}
}

func (r *Raft) hasEqualLog(a RequestVoteArgs) bool {
	return a.LastLogIndex == r.log.lastIndex() && a.LastLogTerm == r.log.lastTerm()
}

// goesFirst breaks the tie between this server and a pre-candidate with an equal log.
func (r *Raft) goesFirst(a RequestVoteArgs) bool {
	if !r.hasEqualLog(a) {
		return false
	}
	if c := r.Configuration(); !c.IsVoter(a.CandidateID) {
		// A server that is being removed needs one vote more than a voter. With slow disks, it
		// could spoil each of this voter's elections without ever winning.
		return c.IsVoter(r.cfg.ID) && r.mayCampaign()
	}
	if r.state != PreCandidate {
		return false
	}
	// If the two requests have crossed, the lower ID goes first. The advantage ends with the rival's
	// reply, so a server that cannot win does not hold up a server that can.
	hasReplied := r.candidate.votes[a.CandidateID] || r.candidate.refusals[a.CandidateID]
	return !hasReplied && r.cfg.ID < a.CandidateID
}
