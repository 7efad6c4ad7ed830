package raft

// This file tracks which part of the persistent state is durable (thesis §10.2.1). A change must be
// durable before the reply that depends on it is sent. Read it after follower.go.
//
// The server never waits for its disk. After a batch of inputs, takeSave collects the changes to
// the persistent state in a Save, which is one disk write. Package replica submits the Save to the
// disk, and calls the method Saved once the Save is durable. Several Saves may be in flight, and
// they become durable in order.

// diskState is what the server knows about its own disk.
type diskState struct {
	// These fields describe the newest submitted Save, which may not be durable yet.
	seq               uint64
	submittedTerm     Term
	submittedVote     NodeID
	submittedSnapshot Index

	// These fields describe what would survive a crash: the term, the last index of the snapshot,
	// and the last index of the log.
	durableTerm     Term
	durableSnapshot Index
	durableIndex    Index

	// truncationSeq is the sequence number of the newest Save that deletes entries, or 0 once that
	// Save is durable. Saves with a lower number must not raise durableIndex, because their entries
	// may be among the deleted ones.
	truncationSeq uint64
}

// newDiskState describes a disk from which the server has just started: everything is durable.
func newDiskState(disk Restored, lastIndex Index) diskState {
	return diskState{
		submittedTerm:     disk.Term,
		submittedVote:     disk.VotedFor,
		submittedSnapshot: disk.Snapshot.Index,
		durableTerm:       disk.Term,
		durableSnapshot:   disk.Snapshot.Index,
		durableIndex:      lastIndex,
	}
}

// takeSave puts a Save into the effects if the persistent state has changed since the last Save.
// It compares the term, the vote and the snapshot with their last saved values, and the log tracks
// its own changes. So no rule can forget to request a Save.
func (r *Raft) takeSave() {
	d := &r.disk
	termChanged := d.submittedTerm != r.currentTerm
	voteChanged := d.submittedVote != r.votedFor
	snapshotChanged := d.submittedSnapshot != r.snapshot.Index
	logChanged := r.log.unsavedFrom <= r.log.lastIndex() || r.log.truncateFrom != 0
	if !termChanged && !voteChanged && !snapshotChanged && !logChanged {
		return
	}

	d.seq++
	r.effects.Save = Save{
		Seq:          d.seq,
		Term:         r.currentTerm,
		VotedFor:     r.votedFor,
		TruncateFrom: r.log.truncateFrom,
		Entries:      r.log.between(r.log.unsavedFrom, r.log.lastIndex()),
	}
	if snapshotChanged {
		r.effects.Save.Snapshot = r.snapshot
		r.effects.Save.KeepFrom = r.log.base + 1
	}

	d.submittedTerm = r.currentTerm
	d.submittedVote = r.votedFor
	d.submittedSnapshot = r.snapshot.Index
	r.log.unsavedFrom = r.log.lastIndex() + 1
	r.log.truncateFrom = 0
}

// Saved tells the server that s is durable. Saves must be reported in the order of their Seq.
func (r *Raft) Saved(s Save) {
	r.disk.durableTerm = max(r.disk.durableTerm, s.Term)
	r.disk.durableSnapshot = max(r.disk.durableSnapshot, s.Snapshot.Index)
	if s.Seq >= r.disk.truncationSeq {
		r.disk.durableIndex = max(r.disk.durableIndex, s.lastIndex())
		r.disk.truncationSeq = 0
	}
	switch r.state {
	case Candidate:
		r.countOwnVote(s)
	case Leader:
		r.advanceCommitIndex() // The leader's own copy may complete a majority (thesis §10.2.1).
	}
}

// logShrank records that the log in memory was cut back to the index last. It lowers durableIndex
// to at most last, and holds it there until the next Save has deleted the same entries from the
// disk.
func (r *Raft) logShrank(last Index) {
	r.disk.durableIndex = min(r.disk.durableIndex, last)
	r.disk.truncationSeq = r.disk.seq + 1
}

// MayReplyAtOnce reports whether a follower may send rep without waiting for its pending disk
// writes. It may if rep accepts a heartbeat, and the follower's term and its log up to PrevLogIndex
// are already durable. These quick replies keep a leader from stepping down just because its
// followers have slow disks.
func (r *Raft) MayReplyAtOnce(a AppendEntriesArgs, rep AppendEntriesReply) bool {
	isDurable := rep.Term == r.disk.durableTerm && a.PrevLogIndex <= r.disk.durableIndex
	return a.isHeartbeat() && rep.Success && isDurable
}

// MayRefuseAtOnce reports whether a voter may send rep without waiting for its pending disk writes. It
// may if rep refuses a removed server, and the voter's term is durable. The removal is committed, so
// it holds even if the voter crashes. A slow and busy disk would otherwise delay every such reply
// beyond its timeout, and the server would never learn of its removal.
func (r *Raft) MayRefuseAtOnce(rep RequestVoteReply) bool {
	return rep.RemovedAt != 0 && !rep.VoteGranted && rep.Term == r.disk.durableTerm
}
