package raft

// This file lets a leadership outlast a long silence, such as a pause in a debugger. The paper does
// not cover this.
//
// Config.PatienceTicks lengthens two waits: a follower's for its leader, and a leader's for a quorum.
// Raising ElectionTicks would also delay every election without a leader, and every reaction to a
// hung disk or a failed leadership transfer.

// awaitsPausedLeader reports whether this follower still waits for its leader. Its election timer
// stands still meanwhile, so it also ignores candidates (hearsLeader). A removal of either server ends
// the wait, because it explains the silence.
func (r *Raft) awaitsPausedLeader() bool {
	if r.ticksSinceLeader >= r.cfg.PatienceTicks {
		return false
	}
	c := r.Configuration()
	return c.IsVoter(r.leaderID) && c.isMember(r.cfg.ID)
}

// stopAwaitingPausedLeader stops waiting for a leader that asks for a pre-vote, because it has stepped
// down or restarted. It may be unable to win, as with a hung disk or a short log.
func (r *Raft) stopAwaitingPausedLeader(a RequestVoteArgs) {
	if r.awaitsPausedLeader() && a.CandidateID == r.leaderID && a.Term > r.currentTerm {
		r.leaderID = nobody
	}
}

// tickWaitForPausedQuorum measures for how long this leader has stayed without a quorum. That time
// counts as time without a leader, because the server cannot serve.
func (r *Raft) tickWaitForPausedQuorum() {
	if r.hasLostQuorum() {
		r.ticksSinceLeader = addTick(r.ticksSinceLeader)
	} else {
		r.ticksSinceLeader = 0
	}
}
