package raft

// transfer is a leadership transfer in progress (thesis §3.10). The leader takes no commands
// until its target leads, or does not make progress.
type transfer struct {
	to    NodeID
	ticks int
	asked bool // TimeoutNow was sent since the last heartbeat
}

// TransferLeadership hands over to another voter, or, if to is empty, to the one with the
// longest log. The transfer is over when this server no longer leads, or Transferring returns
// false.
func (r *Raft) TransferLeadership(to NodeID) error {
	if r.state != Leader {
		return ErrNotLeader
	}
	switch {
	case to != nobody:
	case r.leader.transfer != nil:
		to = r.leader.transfer.to
	default:
		to = r.successor()
	}
	switch _, known := r.Configuration().Member(to); {
	case to == nobody:
		return ErrNoTransfer
	case !known:
		return ErrUnknownMember
	case to == r.cfg.ID:
		return nil
	case !r.Configuration().IsVoter(to), !r.repliedWithin(silentTimeouts, r.leader.peers[to]):
		return ErrNoTransfer
	case r.leader.transfer != nil && r.leader.transfer.to != to:
		return ErrNoTransfer
	case r.leader.transfer == nil:
		r.leader.transfer, r.leader.toldToLead = &transfer{to: to}, false
		r.trace(RuleTransfer, to, r.leader.peers[to].matchIndex, r.currentTerm)
	}
	return nil
}

// Transferring reports whether this server leads and is handing over.
func (r *Raft) Transferring() bool { return r.state == Leader && r.leader.transfer != nil }

// MayStillHandOver reports whether the target of a transfer that timed out was sent TimeoutNow:
// it may still start an election.
func (r *Raft) MayStillHandOver() bool { return r.state == Leader && r.leader.toldToLead }

// successor returns the voter with the longest log among those that reply, or nobody.
func (r *Raft) successor() NodeID {
	best, match := nobody, Index(0)
	for _, m := range r.Configuration().Members {
		p := r.leader.peers[m.ID]
		if m.ID != r.cfg.ID && m.Role == Voter && r.answers(p) && (best == nobody || p.matchIndex > match) {
			best, match = m.ID, p.matchIndex
		}
	}
	return best
}

// hungTimeouts is how many election timeouts a leader waits for its disk before it hands over.
const hungTimeouts = 10

// DiskSilent reports for how many ticks this server has waited for its disk. A leader whose
// disk hangs still sends heartbeats, so no follower starts an election. But it sends no
// snapshots, and counts in no majority. So it hands over to a voter that has stored as much, if
// the others are a majority without it. Otherwise checkStall may make it step down.
func (r *Raft) DiskSilent(ticks int) {
	if r.state != Leader {
		return
	}
	r.leader.diskSilent = ticks
	if r.leader.transfer != nil || ticks < hungTimeouts*r.cfg.ElectionTicks {
		return
	}
	to := r.successor()
	if to == nobody || r.leader.peers[to].matchIndex < r.disk.durableIndex {
		return
	}
	if r.Configuration().majority(func(voter NodeID) bool { return voter != r.cfg.ID && r.answers(r.leader.peers[voter]) }) {
		_ = r.TransferLeadership(to) // a transfer to the successor is possible
	}
}

// transferTimeouts is how many election timeouts a transfer may take. On a slow link, the last
// entries need up to two round trips, and the target's election begins one later.
const transferTimeouts = 10

// silentTimeouts is for how many election timeouts the target may be silent. On a slow link, a lost
// packet delays all replies behind it by a round trip.
const silentTimeouts = 4

// tickTransfer ends a transfer whose target is silent, or takes too long. The thesis proposes one
// election timeout (§3.10), but a single round trip can take longer.
func (r *Raft) tickTransfer() {
	t := r.leader.transfer
	if t == nil {
		return
	}
	if t.ticks++; t.ticks >= transferTimeouts*r.cfg.ElectionTicks || !r.repliedWithin(silentTimeouts, r.leader.peers[t.to]) {
		r.leader.transfer = nil
		r.trace(RuleTransferOver, t.to, 0, r.currentTerm)
	}
}

// handOver sends TimeoutNow once the target has the whole log. Earlier, the target would lose
// the election, and the cluster its leader (hashicorp/raft#570).
func (r *Raft) handOver() {
	t := r.leader.transfer
	if t == nil || t.asked || r.leader.peers[t.to].matchIndex != r.log.lastIndex() {
		return
	}
	t.asked, r.leader.toldToLead = true, true
	r.timeoutNow(t.to)
}

func (r *Raft) timeoutNow(to NodeID) {
	r.send(Call{To: to, TimeoutNow: &TimeoutNowArgs{Term: r.currentTerm, LeaderID: r.cfg.ID}})
}

// HandleTimeoutNow starts an election as if the timer had elapsed, but without a pre-vote
// (thesis §3.10).
func (r *Raft) HandleTimeoutNow(a TimeoutNowArgs) TimeoutNowReply {
	if a.Term < r.currentTerm {
		return TimeoutNowReply{Term: r.currentTerm}
	}
	r.receiveTerm(a.Term)
	// A delayed request may arrive after the entry that removes this server.
	if r.state == Follower && r.mayCampaign() && r.Configuration().IsVoter(r.cfg.ID) {
		r.trace(RuleTimeoutNow, a.LeaderID, 0, a.Term)
		// No other server campaigns now, so this one can wait for votes over a slow link.
		r.failedElections = maxTimeoutDoublings
		r.becomeCandidate(true)
	}
	return TimeoutNowReply{Term: r.currentTerm}
}

// HandleTimeoutNowReply steps down if the target has started its election.
func (r *Raft) HandleTimeoutNowReply(_ NodeID, _ TimeoutNowArgs, rep TimeoutNowReply) {
	r.receiveTerm(rep.Term)
}
