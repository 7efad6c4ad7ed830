package raft

// Heartbeats need no disk, so a leader can pass the quorum check and still commit nothing. Its
// followers then refuse to vote (thesis §4.2.3), even if they form a healthy majority with voters
// that the leader cannot reach (databendlabs/openraft#2080). Such a leader must step down.

// stallTimeouts is how many election timeouts a voter may take to store something. It exceeds
// hungTimeouts so that a leadership transfer, which is less disruptive, is tried first.
const stallTimeouts = 2 * hungTimeouts

// ackWait is the leader's wait for a responsive peer to acknowledge entries or a snapshot chunk.
type ackWait struct {
	ticks  int
	failed bool // a message with entries or a chunk failed during the wait
}

// checkStall makes a leader step down if it cannot commit and a majority without it might.
// If there can be no such majority, an election would only interrupt reads. It reports whether
// the server still leads.
func (r *Raft) checkStall() bool {
	for _, m := range r.leader.receivers {
		p := r.leader.peers[m.ID]
		p.wait.ticks++
		if p.matchIndex == r.log.lastIndex() || !r.repliedWithin(quorumTimeouts, p) {
			p.wait = ackWait{}
		}
	}
	c := r.Configuration()
	isStalled := r.commitIndex < r.log.lastIndex() && !c.majority(r.makesProgress)
	if r.cfg.NoCheckQuorum || !isStalled || !c.majority(r.mayServeAnotherLeader) {
		return true
	}
	r.trace(RuleCommitStalled, nobody, r.commitIndex+1, r.log.term(r.commitIndex+1))
	r.becomeFollower(nobody)
	return false
}

// makesProgress reports whether a voter is storing the leader's log, however slowly.
func (r *Raft) makesProgress(voter NodeID) bool {
	limit := stallTimeouts * r.cfg.ElectionTicks
	diskWorks := r.leader.diskSilent < limit
	if voter == r.cfg.ID {
		return diskWorks
	}
	p := r.leader.peers[voter]
	if !r.repliedWithin(quorumTimeouts, p) {
		return false
	}
	// A large message has no time limit here: the transport fails it once its bytes stop arriving.
	isLarge := p.largeUntil > p.matchIndex
	if p.snapshot != nil {
		isLarge = diskWorks // a chunk, unless the leader is still reading it
	}
	return p.wait.ticks < limit || isLarge && p.inflight > 0 && !p.wait.failed
}

// mayServeAnotherLeader reports whether a voter may belong to a healthy majority without this leader.
func (r *Raft) mayServeAnotherLeader(voter NodeID) bool {
	switch p := r.leader.peers[voter]; {
	case voter == r.cfg.ID || p.lostEntries:
		return false
	case !r.repliedWithin(quorumTimeouts, p):
		return true // perhaps only its link to this leader is down
	case p.snapshot != nil:
		return p.wait.failed || !r.makesProgress(r.cfg.ID) // the sender may be at fault
	default:
		return p.matchIndex > r.commitIndex
	}
}
