package raft

// readRounds are the leader's rounds of heartbeats for linearizable reads (thesis §6.4). One
// round serves any number of reads.
type readRounds struct {
	waiting []uint64 // reads for the next round

	round  uint64   // number of the newest round
	index  Index    // commitIndex when it began
	reads  []uint64 // reads of this round
	active bool     // no majority has acknowledged it yet
}

// ReadIndex asks for an index from which a read sees every write that was acknowledged before
// the call (§8, thesis §6.4). The answer is a ReadState with the same id; none comes if this
// server stops leading.
//
// A read joins the next round, never the current one, whose index may be older than a write
// that was acknowledged since.
func (r *Raft) ReadIndex(id uint64) error {
	if r.state != Leader {
		return ErrNotLeader
	}
	r.leader.reads.waiting = append(r.leader.reads.waiting, id)
	if !r.committedInTerm() {
		r.trace(RuleReadWaits, nobody, r.commitIndex, r.log.term(r.commitIndex))
	}
	return nil
}

// maxHeartbeats bounds the heartbeats to one peer that wait for their reply.
const maxHeartbeats = 16

// confirmReads finishes the current round if it can, and starts the next one by asking all members
// whether this server still leads. The only voter needs no reply, hence the loop.
func (r *Raft) confirmReads() {
	for q := &r.leader.reads; q.active || len(q.waiting) > 0; {
		if r.finishReadRound() {
			r.trace(RuleReadConfirmed, nobody, q.index, r.currentTerm)
		}
		if !r.startReadRound() {
			return
		}
		r.trace(RuleReadRound, nobody, q.index, r.currentTerm)
		for _, m := range r.leader.receivers {
			// Heartbeats must not pile up on a slow link. Later messages carry the round, too.
			if p := r.leader.peers[m.ID]; p.heartbeats < maxHeartbeats {
				r.sendHeartbeat(m.ID, p)
			}
		}
	}
}

// startReadRound starts a round for the reads that wait, and reports whether it did. They wait
// until the leader has committed an entry of its term: before that, its commitIndex may be behind
// what an earlier leader acknowledged (thesis §6.4, etcd#12680).
func (r *Raft) startReadRound() bool {
	q := &r.leader.reads
	if q.active || len(q.waiting) == 0 || !r.committedInTerm() {
		return false
	}
	q.round++
	q.index, q.active = r.commitIndex, true
	q.reads, q.waiting = q.waiting, nil
	return true
}

// finishReadRound releases the reads of the round once a majority has replied to a message that
// left after it began. It reports whether it did.
func (r *Raft) finishReadRound() bool {
	q := &r.leader.reads
	acked := func(voter NodeID) bool {
		return voter == r.cfg.ID || r.leader.peers[voter].ackedRound >= q.round
	}
	if !q.active || !r.Configuration().majority(acked) {
		return false
	}
	for _, id := range q.reads {
		r.effects.Reads = append(r.effects.Reads, ReadState{ID: id, Index: q.index})
	}
	q.reads, q.active = nil, false
	return true
}
