package sim

import (
	"errors"
	"syscall"

	"dbdb/raft"
	"dbdb/tests/simdisk"
)

// This file checks durability. The checker keeps a model of each disk. It compares the model with
// every message that depends on durable state, and with what the WAL restores after a crash.

// diskModel is what the checker knows about a server's disk.
type diskModel struct {
	// durable is the state that a restart must find if all unsynced writes are lost.
	durable diskState
	// submitted is the state that the disk will hold once all submitted Saves are durable.
	submitted diskState
	// seq is the sequence number of the last Save that the current process submitted.
	seq uint64
	// unsynced lists the Saves that were written but not synced when the process ended. The disk
	// may have kept any prefix of this list.
	unsynced []raft.Save
	// votes holds the server's durable vote in each term. Never range over it, as map order is
	// random.
	votes map[raft.Term]raft.NodeID
}

// checkSubmittedSave checks a Save that the core submits to the disk.
func (c *checker) checkSubmittedSave(n *node, s raft.Save) {
	model := &n.model
	if s.Seq != model.seq+1 {
		fail(savesNumbered, "%v submits Save %d after %d", n, s.Seq, model.seq)
	}
	model.seq = s.Seq
	if s.Snapshot.Index > 0 {
		c.checkSnapshot(n, s.Snapshot)
		validKeepFrom := s.KeepFrom > 0 && s.KeepFrom <= s.Snapshot.Index+1
		if s.Snapshot.Index <= model.submitted.snapshot || !validKeepFrom {
			fail(snapshotNewer, "%v submits a snapshot through %d, to keep from %d, after a snapshot through %d", n, s.Snapshot.Index, s.KeepFrom, model.submitted.snapshot)
		}
	}
	if err := model.submitted.apply(s, c.committed); err != nil {
		fail(savesFitLog, "%v: %v", n, err)
	}
}

// checkFlush runs the checks that hold only after a Flush. Above all, the server must have submitted
// all of its persistent state to the disk.
func (c *checker) checkFlush(n *node) {
	if c.isStopped {
		return
	}
	submitted := &n.model.submitted
	v := &n.view
	sameVote := submitted.term == v.Term && submitted.votedFor == v.VotedFor
	sameLastEntry := submitted.last() == v.LastIndex && submitted.at(v.LastIndex) == v.log.at(v.LastIndex)
	if !sameVote || !sameLastEntry || submitted.snapshot != v.SnapshotIndex {
		fail(allStateSaved, "%v is in term %d, vote %q, log to %d@%d; its Saves hold only %v", n,
			v.Term, v.VotedFor, v.LastIndex, v.log.at(v.LastIndex).term, submitted)
	}
	if n.failed == nil {
		c.checkTransportKnows(n)
		c.checkRemovedLeaderStepsDown(n)
		c.checkWaiters(n)
	}
}

// checkWALError checks that an error from the WAL was caused by the disk. Any WAL error ends the
// process, so without this check a WAL that rejects an invalid Save would look like a disk failure.
func (c *checker) checkWALError(n *node, err error) {
	if !isDiskError(err) {
		fail(savesFitLog, "%v's log refuses what it is given: %v", n, err)
	}
}

// isDiskError reports whether an error comes from the simulated disk.
func isDiskError(err error) bool {
	return errors.Is(err, errDisk) || errors.Is(err, simdisk.ErrPowerCut) || errors.Is(err, syscall.ENOSPC)
}

// trackDurableSave checks a Save that has become durable, and adds the Save to the model of the disk.
func (c *checker) trackDurableSave(n *node, s raft.Save) {
	d := &n.model.durable
	if s.Term < d.term {
		fail(durableTermRises, "%v: %d after %d", n, s.Term, d.term)
	}
	if s.VotedFor != "" {
		if n.model.votes == nil {
			n.model.votes = map[raft.Term]raft.NodeID{}
		}
		if before, voted := n.model.votes[s.Term]; voted && before != s.VotedFor {
			c.failInternal(oneVote, "%v's disk holds a vote for %s in term %d; it held one for %s", n, s.VotedFor, s.Term, before)
		}
		n.model.votes[s.Term] = s.VotedFor
	}
	if !c.isStopped {
		c.checkDiskKeepsCommitted(n, s)
	}
	if err := d.apply(s, c.committed); err != nil {
		fail(savesFitLog, "%v's disk: %v", n, err)
	}
}

// checkDiskKeepsCommitted checks that a Save removes no committed entry from a server's disk.
func (c *checker) checkDiskKeepsCommitted(n *node, s raft.Save) {
	d := &n.model.durable
	lastToCheck := min(d.last(), raft.Index(len(c.committed)))
	if s.TruncateFrom > 0 {
		for i := s.TruncateFrom; i <= lastToCheck; i++ {
			if c.mustKeep(i, d.at(i), d.term) {
				fail(committedStays, "%v's disk loses entry %d@%d", n, i, d.at(i).term)
			}
		}
	}
	snapshotReplacesLog := s.Snapshot.Index > 0 && d.at(s.Snapshot.Index).term != s.Snapshot.Term
	if snapshotReplacesLog {
		for i := s.Snapshot.Index + 1; i <= lastToCheck; i++ {
			if d.at(i) == c.committed[i-1].entryID {
				fail(committedStays, "%v's disk loses entry %d@%d to a snapshot through %d", n, i, d.at(i).term, s.Snapshot.Index)
			}
		}
	}
}

// trackProcessEnd records the Saves that are written but not synced when a server's process ends.
func (c *checker) trackProcessEnd(n *node) {
	n.model.unsynced = nil
	for _, p := range n.logWriter.batch {
		n.model.unsynced = append(n.model.unsynced, partialSaves(p.save)...)
	}
}

// partialSaves splits a Save into the steps between which a crash can interrupt it. A Save without
// a snapshot is atomic. A Save with a snapshot stores the term and vote first, then the snapshot,
// and then the entries.
func partialSaves(s raft.Save) []raft.Save {
	if s.Snapshot.Index == 0 {
		return []raft.Save{s}
	}
	termOnly := raft.Save{Seq: s.Seq, Term: s.Term, VotedFor: s.VotedFor}
	withSnapshot := termOnly
	withSnapshot.Snapshot, withSnapshot.KeepFrom = s.Snapshot, s.KeepFrom
	return []raft.Save{termOnly, withSnapshot, s}
}

// checkRestored checks the state that the WAL restores at a start. That state must consist of all
// synced Saves and a prefix, possibly empty, of the unsynced Saves. The server will act on the
// restored state, so the model treats all of it as durable from now on.
func (c *checker) checkRestored(n *node, restored raft.Restored) {
	model := &n.model
	got, err := diskStateOf(restored, c.committed)
	if err != nil {
		fail(restoresDurableState, "%v's disk gives back what cannot be: %v", n, err)
	}
	if restored.Snapshot.Index > 0 {
		c.checkSnapshot(n, restored.Snapshot)
	}

	// Add unsynced Saves to the durable state until it equals the restored state.
	want := model.durable.clone()
	survived := 0
	for !want.equal(&got) && survived < len(model.unsynced) {
		if err := want.apply(model.unsynced[survived], c.committed); err != nil {
			fail(savesFitLog, "%v: %v", n, err)
		}
		survived++
	}
	if !want.equal(&got) {
		// The summaries below show only where each log ends.
		for i := raft.Index(1); i <= min(got.last(), want.last()); i++ {
			if got.at(i).term == want.at(i).term && got.at(i) != want.at(i) {
				fail(restoresDurableState, "%v's disk gives back entry %d@%d with other contents than were saved", n, i, got.at(i).term)
			}
		}
		fail(restoresDurableState, "%v's disk gives back %v; synced was %v, and %d Saves were not synced", n, &got, &model.durable, len(model.unsynced))
	}

	if restored.Snapshot.Index > model.durable.snapshot {
		c.w.marks.hit(markSwitchSurvived)
	}
	for _, s := range model.unsynced[:survived] {
		c.trackDurableSave(n, s)
	}
	switch {
	case survived > 0:
		c.w.marks.hit(markUnsyncedSurvived)
	case len(model.unsynced) > 0:
		c.w.marks.hit(markTornBatch)
	}
	model.unsynced = nil
	model.seq = 0
	model.submitted = model.durable.clone()
}

// voteIsDurable reports whether a crash can no longer make a server vote for anyone but candidate
// in this term. That is so if the server's disk holds the vote, or holds a newer term.
func (m *diskModel) voteIsDurable(term raft.Term, candidate raft.NodeID) bool {
	d := &m.durable
	return d.term > term || (d.term == term && d.votedFor == candidate)
}

// checkRequestVote checks that a candidate requests votes only after its own vote is durable.
func (c *checker) checkRequestVote(n *node, a raft.RequestVoteArgs) {
	if !a.PreVote && !n.model.voteIsDurable(a.Term, n.id) {
		c.failInternal(durableBeforeSent, "%v asks for votes in term %d; its disk holds %v", n, a.Term, &n.model.durable)
	}
}

// checkRequestVoteReply checks that a server sends its vote only after the vote is durable.
func (c *checker) checkRequestVoteReply(n *node, a raft.RequestVoteArgs, rep raft.RequestVoteReply) {
	if !a.PreVote && rep.VoteGranted && !n.model.voteIsDurable(a.Term, a.CandidateID) {
		c.failInternal(durableBeforeSent, "%v votes for %s in term %d; its disk holds %v", n, a.CandidateID, a.Term, &n.model.durable)
	}
	c.checkReplyTerm(n, rep.Term)
}

// checkReplyTerm checks that the term in a reply is durable, so that a crash cannot make the sender
// forget that term.
func (c *checker) checkReplyTerm(n *node, t raft.Term) {
	if d := &n.model.durable; t > d.term {
		c.failInternal(durableBeforeSent, "%v answers in term %d; its disk holds %v", n, t, d)
	}
}

// ack describes what a follower acknowledges if it accepts an AppendEntries request.
type ack struct {
	term     raft.Term  // the term of the request
	last     raft.Index // the index of the request's last entry, or PrevLogIndex if it has no entries
	lastTerm raft.Term  // the term of the entry at index last
}

func ackOf(a raft.AppendEntriesArgs) ack {
	if len(a.Entries) == 0 {
		return ack{a.Term, a.PrevLogIndex, a.PrevLogTerm}
	}
	last := a.Entries[len(a.Entries)-1]
	return ack{a.Term, last.Index, last.Term}
}

// checkAppendEntriesReply checks that a follower acknowledges only durable entries. A follower with a
// newer durable term is exempt, because it may have truncated the entries since.
func (c *checker) checkAppendEntriesReply(n *node, acked ack, rep raft.AppendEntriesReply) {
	c.checkReplyTerm(n, rep.Term)
	d := &n.model.durable
	if rep.Success && d.term <= acked.term && d.at(acked.last).term != acked.lastTerm {
		c.failInternal(durableBeforeSent, "%v acknowledges entry %d@%d in term %d; its disk holds %v", n, acked.last, acked.lastTerm, acked.term, d)
	}
	if rep.Success && n.model.submitted.last() > d.last() {
		c.w.marks.hit(markReplyBeforeSync)
	}
}

// checkAppendEntries checks that the leader's own vote is durable, and that LeaderCommit covers
// only committed entries.
func (c *checker) checkAppendEntries(n *node, a raft.AppendEntriesArgs) {
	if c.isStopped {
		return
	}
	c.checkLeaderVoteDurable(n, a.Term)
	if a.LeaderCommit > raft.Index(len(c.committed)) {
		c.checkStep(n) // The leader may have committed entries since the last check.
	}
	if a.LeaderCommit > raft.Index(len(c.committed)) {
		fail(stateMachineSafety, "%v tells that %d is committed; %d is", n, a.LeaderCommit, len(c.committed))
	}
}

// checkLeaderVoteDurable checks that a server sends requests as leader only after its vote for
// itself is durable.
func (c *checker) checkLeaderVoteDurable(n *node, term raft.Term) {
	if !n.model.voteIsDurable(term, n.id) {
		c.failInternal(durableBeforeSent, "%v leads term %d; its disk holds %v", n, term, &n.model.durable)
	}
}
