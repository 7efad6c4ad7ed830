package raft

// This file has leadership transfer (thesis §3.10).
//
// The leader stops accepting commands, brings the target's log up to date, and sends it TimeoutNow.
// The target then starts an election at once, which it almost always wins.

// transfer is a leadership transfer in progress.
type transfer struct {
	to    NodeID // the target
	ticks int    // the duration of the transfer so far
	// paused limits TimeoutNow to one request per heartbeat. Sending TimeoutNow sets paused. The
	// next heartbeat clears it, so that a lost request is repeated.
	paused bool
}

const (
	// transferTimeouts is the number of election timeouts after which the leader gives up a
	// transfer. The thesis proposes one. But a transfer needs up to three round trips, and on a
	// slow link each round trip can exceed an election timeout.
	transferTimeouts = 10
	// targetSilentTimeouts is the number of election timeouts without a reply from the target,
	// after which the leader gives up a transfer. The limit is generous, so that one lost packet on
	// a slow link does not end the transfer.
	targetSilentTimeouts = 4
)

// --- The leader's side ---

// TransferLeadership starts a leadership transfer to another voter. If no target is given, it picks
// the responsive voter with the longest log. The transfer has succeeded when this server no longer
// leads. It has timed out if Transferring returns false while this server still leads.
func (r *Raft) TransferLeadership(to NodeID) error {
	if r.state != Leader {
		return ErrNotLeader
	}
	if to == nobody {
		to = r.defaultTransferTarget()
	}
	switch {
	case to == nobody:
		return ErrNoTransfer
	case !r.Configuration().isMember(to):
		return ErrUnknownMember
	case to == r.cfg.ID:
		return nil
	case !r.Configuration().IsVoter(to):
		return ErrNoTransfer
	case !r.repliedWithin(targetSilentTimeouts, r.leader.peers[to]):
		return ErrNoTransfer
	}
	if current := r.leader.transfer; current != nil {
		if current.to != to {
			return ErrNoTransfer
		}
		return nil
	}
	r.leader.transfer = &transfer{to: to}
	r.leader.sentTimeoutNow = false
	r.trace(RuleTransfer, to, r.leader.peers[to].matchIndex, r.currentTerm)
	return nil
}

// defaultTransferTarget returns the target for a caller that accepts any voter.
func (r *Raft) defaultTransferTarget() NodeID {
	if r.leader.transfer != nil {
		return r.leader.transfer.to
	}
	return r.successor()
}

// successor returns the responsive voter with the longest log, or nobody if there is none.
func (r *Raft) successor() NodeID {
	best := nobody
	for _, m := range r.Configuration().Members {
		if m.ID == r.cfg.ID || m.Role != Voter {
			continue
		}
		p := r.leader.peers[m.ID]
		if !r.isResponsive(p) {
			continue
		}
		if best == nobody || p.matchIndex > r.leader.peers[best].matchIndex {
			best = m.ID
		}
	}
	return best
}

// Transferring reports whether this server is the leader and a leadership transfer is in progress.
func (r *Raft) Transferring() bool { return r.state == Leader && r.leader.transfer != nil }

// MayStillHandOver reports whether this leader has sent TimeoutNow during its latest leadership
// transfer. If so, the target may still start an election, even after the transfer has timed out.
func (r *Raft) MayStillHandOver() bool { return r.state == Leader && r.leader.sentTimeoutNow }

// tickTransfer gives up a transfer that takes too long, or whose target has fallen silent.
func (r *Raft) tickTransfer() {
	t := r.leader.transfer
	if t == nil {
		return
	}
	t.ticks++
	takesTooLong := t.ticks >= transferTimeouts*r.cfg.ElectionTicks
	targetIsSilent := !r.repliedWithin(targetSilentTimeouts, r.leader.peers[t.to])
	if takesTooLong || targetIsSilent {
		r.leader.transfer = nil
		r.trace(RuleTransferOver, t.to, 0, r.currentTerm)
	}
}

// continueTransfer sends TimeoutNow once the target has the leader's whole log. With a shorter log,
// the target would depose the leader and then lose the election (hashicorp/raft#570).
func (r *Raft) continueTransfer() {
	t := r.leader.transfer
	if t == nil || t.paused || r.leader.peers[t.to].matchIndex != r.log.lastIndex() {
		return
	}
	t.paused = true
	r.leader.sentTimeoutNow = true
	r.sendTimeoutNow(t.to)
}

func (r *Raft) sendTimeoutNow(to NodeID) {
	r.send(Call{To: to, TimeoutNow: &TimeoutNowArgs{Term: r.currentTerm, LeaderID: r.cfg.ID}})
}

// HandleTimeoutNowReply handles the target's reply. If the target has started its election, the
// reply carries a newer term, and the leader steps down.
func (r *Raft) HandleTimeoutNowReply(_ NodeID, _ TimeoutNowArgs, rep TimeoutNowReply) {
	r.receiveTerm(rep.Term)
}

// --- The target's side ---

// HandleTimeoutNow is the receiver of the TimeoutNow RPC. It starts an election as if the election
// timer had expired. It skips the pre-vote (thesis §9.6), which would fail while there is a leader.
func (r *Raft) HandleTimeoutNow(a TimeoutNowArgs) TimeoutNowReply {
	if a.Term < r.currentTerm {
		return TimeoutNowReply{Term: r.currentTerm}
	}
	r.receiveTerm(a.Term)
	// Check that this server is still a voter: it may have been removed while the request was
	// delayed.
	isVoter := r.Configuration().IsVoter(r.cfg.ID)
	if r.state == Follower && isVoter && r.mayCampaign() {
		r.trace(RuleTimeoutNow, a.LeaderID, 0, a.Term)
		// Give this election the longest timeout, by pretending that earlier elections have failed.
		// The votes may be slow to arrive, and there is no rival candidate to hurry for.
		r.slowElection.failedElections = maxTimeoutDoublings
		r.becomeCandidate(true)
	}
	return TimeoutNowReply{Term: r.currentTerm}
}

// isAboutToStepDown reports whether the leader is handing over its leadership, or is being removed
// from the voters. Such a leader accepts no new commands.
func (r *Raft) isAboutToStepDown() bool {
	return r.leader.transfer != nil || !r.Configuration().IsVoter(r.cfg.ID)
}
