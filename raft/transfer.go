package raft

// This file has leadership transfer (thesis §3.10). A first reading can skip it.
//
// The leader stops accepting commands, brings the target's log up to date, and sends it TimeoutNow.
// The target then starts an election at once, which it almost always wins.

// transfer is a leadership transfer in progress.
type transfer struct {
	to    NodeID // the target
	ticks int    // the duration of the transfer so far
	// paused is set when TimeoutNow is sent, and cleared by the next heartbeat. The request is
	// thus repeated once per heartbeat, in case it was lost.
	paused bool
}

const (
	// transferTimeouts is the number of election timeouts that a transfer may take. The thesis
	// proposes one. That is too short on a slow link, where a single round trip can exceed an
	// election timeout. The target needs up to two round trips for the last entries, and another to
	// start its election.
	transferTimeouts = 10
	// targetSilentTimeouts is the number of election timeouts for which the target may be silent.
	// The limit is generous, because one lost packet on a slow link delays all later replies by a
	// round trip.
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

// MayStillHandOver reports whether the latest leadership transfer has sent TimeoutNow. If so, its
// target may still start an election, even after the transfer has timed out.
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
// timer had expired, but without a pre-vote.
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
		// Set the count of failed elections as high as it matters, which selects the longest
		// election timeout. The votes may have to cross a slow link, and no rival is campaigning
		// meanwhile.
		r.failedElections = maxTimeoutDoublings
		r.becomeCandidate(true)
	}
	return TimeoutNowReply{Term: r.currentTerm}
}
