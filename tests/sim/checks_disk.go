package sim

import (
	"errors"
	"syscall"

	"dbdb/raft"
	"dbdb/tests/simdisk"
)

// diskModel is what the checker knows of a server's disk.
type diskModel struct {
	durable   diskState                 // what recovery gives back if all unsynced writes are lost
	submitted diskState                 // durable, with all Saves of the present process
	seq       uint64                    // of the last of these Saves
	unsynced  []raft.Save               // written when the process ended: the disk has the first few, or none
	votes     map[raft.Term]raft.NodeID // each durable vote so far; looked up, never ranged over
}

// submits checks a Save that the core gives to the disk.
func (c *checker) submits(n *node, s raft.Save) {
	l := &n.model
	if s.Seq != l.seq+1 {
		fail(savesNumbered, "%v hands out Save %d after %d", n, s.Seq, l.seq)
	}
	l.seq = s.Seq
	if s.Snapshot.Index > 0 {
		c.checkSnapshot(n, s.Snapshot)
		if s.Snapshot.Index <= l.submitted.snapshot || s.KeepFrom == 0 || s.KeepFrom > s.Snapshot.Index+1 {
			fail(snapshotNewer, "%v hands out one through %d, to keep from %d, after one through %d", n, s.Snapshot.Index, s.KeepFrom, l.submitted.snapshot)
		}
	}
	if err := l.submitted.apply(s, c.committed); err != nil {
		fail(savesFitLog, "%v: %v", n, err)
	}
}

// flushed: after a Flush, all persistent state was given to the disk.
func (c *checker) flushed(n *node) {
	h, v := &n.model.submitted, &n.view
	if h.term != v.Term || h.snapshot != v.SnapshotIndex || h.votedFor != v.VotedFor || h.last() != v.LastIndex || h.at(h.last()) != v.log.at(v.LastIndex) {
		fail(allStateSaved, "%v is in term %d, vote %q, log to %d@%d; it handed out %v", n,
			v.Term, v.VotedFor, v.LastIndex, v.log.at(v.LastIndex).term, h)
	}
	if n.failed == nil {
		c.transportKnows(n)
		c.removedLeaderStepsDown(n)
		c.checkWaiters(n)
	}
}

// logFails: a log may only fail because its disk failed. A log that refuses a Save ends the
// process too, and hides the error.
func (c *checker) logFails(n *node, err error) {
	if !isDiskError(err) {
		fail(savesFitLog, "%v's log refuses what it is given: %v", n, err)
	}
}

// isDiskError reports whether the simulated disk gave the error.
func isDiskError(err error) bool {
	return errors.Is(err, errDisk) || errors.Is(err, simdisk.ErrPowerCut) || errors.Is(err, syscall.ENOSPC)
}

// durable applies a synced Save to the model of the disk.
func (c *checker) durable(n *node, s raft.Save) {
	d := &n.model.durable
	if s.Term < d.term {
		fail(durableTermRises, "%v: %d after %d", n, s.Term, d.term)
	}
	if s.VotedFor != "" {
		if n.model.votes == nil {
			n.model.votes = map[raft.Term]raft.NodeID{}
		}
		if before, voted := n.model.votes[s.Term]; voted && before != s.VotedFor {
			c.failInside(oneVote, "%v's disk holds a vote for %s in term %d; it held one for %s", n, s.VotedFor, s.Term, before)
		}
		n.model.votes[s.Term] = s.VotedFor
	}
	if s.TruncateFrom > 0 {
		for i := s.TruncateFrom; i <= d.last() && i <= raft.Index(len(c.committed)); i++ {
			if c.mustKeep(i, d.at(i), d.term) {
				fail(committedStays, "%v's disk loses entry %d@%d", n, i, d.at(i).term)
			}
		}
	}
	if i := s.Snapshot.Index; i > 0 && d.at(i).term != s.Snapshot.Term {
		for i++; i <= d.last() && i <= raft.Index(len(c.committed)); i++ {
			if d.at(i) == c.committed[i-1].entryID {
				fail(committedStays, "%v's disk loses entry %d@%d to a snapshot through %d", n, i, d.at(i).term, s.Snapshot.Index)
			}
		}
	}
	if err := d.apply(s, c.committed); err != nil {
		fail(savesFitLog, "%v's disk: %v", n, err)
	}
}

// ended notes what the disk may hold beyond what was synced.
func (c *checker) ended(n *node) {
	n.model.unsynced = nil
	for _, p := range n.logWriter.batch {
		n.model.unsynced = append(n.model.unsynced, partialSaves(p.save)...)
	}
}

// partialSaves are what a crash can leave of a Save: all or nothing, but a snapshot comes into
// force between the term and the entries of its Save.
func partialSaves(s raft.Save) []raft.Save {
	if s.Snapshot.Index == 0 {
		return []raft.Save{s}
	}
	term := raft.Save{Seq: s.Seq, Term: s.Term, VotedFor: s.VotedFor}
	file := term
	file.Snapshot, file.KeepFrom = s.Snapshot, s.KeepFrom
	return []raft.Save{term, file, s}
}

// recovered compares what recovery gives back with the model: all that was synced, and the first
// few of the unsynced Saves, or none. The server acts on it, so it must last from now on.
func (c *checker) recovered(n *node, found raft.Restored) {
	l := &n.model
	is, err := diskStateOf(found, c.committed)
	if err != nil {
		fail(recovery, "%v's disk gives back what cannot be: %v", n, err)
	}
	if found.Snapshot.Index > 0 {
		c.checkSnapshot(n, found.Snapshot)
	}
	may := l.durable.clone()
	k := 0
	for ; !may.equal(&is) && k < len(l.unsynced); k++ {
		if err := may.apply(l.unsynced[k], c.committed); err != nil {
			fail(savesFitLog, "%v: %v", n, err)
		}
	}
	if !may.equal(&is) {
		fail(recovery, "%v's disk gives back %v; synced was %v, and %d Saves were not synced", n, &is, &l.durable, len(l.unsynced))
	}
	if found.Snapshot.Index > l.durable.snapshot {
		c.w.marks.hit(markSwitchSurvived)
	}
	for _, s := range l.unsynced[:k] {
		c.durable(n, s)
	}
	switch {
	case k > 0:
		c.w.marks.hit(markUnsyncedSurvived)
	case len(l.unsynced) > 0:
		c.w.marks.hit(markTornBatch)
	}
	l.unsynced, l.seq = nil, 0
	l.submitted = l.durable.clone()
}

// sendsRequestVote: a candidate asks for votes when its own vote is durable.
func (c *checker) sendsRequestVote(n *node, a raft.RequestVoteArgs) {
	d := &n.model.durable
	if !a.PreVote && !(d.term > a.Term || d.term == a.Term && d.votedFor == n.id) {
		c.failInside(durableBeforeSent, "%v asks for votes in term %d; its disk holds %v", n, a.Term, d)
	}
}

// repliesVote: a vote is durable when it is sent, or a newer term is, in which the server cannot
// vote for another candidate of this one.
func (c *checker) repliesVote(n *node, a raft.RequestVoteArgs, rep raft.RequestVoteReply) {
	d := &n.model.durable
	if !a.PreVote && rep.VoteGranted && !(d.term > a.Term || d.term == a.Term && d.votedFor == a.CandidateID) {
		c.failInside(durableBeforeSent, "%v votes for %s in term %d; its disk holds %v", n, a.CandidateID, a.Term, d)
	}
	c.repliesTerm(n, rep.Term)
}

// repliesTerm: a reply has no term that a crash could make its sender forget.
func (c *checker) repliesTerm(n *node, t raft.Term) {
	if d := &n.model.durable; t > d.term {
		c.failInside(durableBeforeSent, "%v answers in term %d; its disk holds %v", n, t, d)
	}
}

// ack is what a successful AppendEntries acknowledges.
type ack struct {
	term     raft.Term
	last     raft.Index // that the request covers
	lastTerm raft.Term
}

func ackOf(a raft.AppendEntriesArgs) ack {
	p := ack{a.Term, a.PrevLogIndex, a.PrevLogTerm}
	if k := len(a.Entries); k > 0 {
		p.last, p.lastTerm = a.Entries[k-1].Index, a.Entries[k-1].Term
	}
	return p
}

// repliesAppendEntries: acknowledged entries are durable, or a newer term is: then they may have
// been truncated since.
func (c *checker) repliesAppendEntries(n *node, p ack, rep raft.AppendEntriesReply) {
	c.repliesTerm(n, rep.Term)
	d := &n.model.durable
	if rep.Success && d.term <= p.term && d.at(p.last).term != p.lastTerm {
		c.failInside(durableBeforeSent, "%v acknowledges entry %d@%d in term %d; its disk holds %v", n, p.last, p.lastTerm, p.term, d)
	}
	if rep.Success && n.model.submitted.last() > d.last() {
		c.w.marks.hit(markReplyAtOnce)
	}
}

// sendsAppendEntries: a leader's vote is durable, and what it calls committed is committed.
func (c *checker) sendsAppendEntries(n *node, a raft.AppendEntriesArgs) {
	c.speaksAsLeader(n, a.Term)
	if a.LeaderCommit > raft.Index(len(c.committed)) {
		c.step(n)
	}
	if a.LeaderCommit > raft.Index(len(c.committed)) {
		fail(stateMachineSafety, "%v tells that %d is committed; %d is", n, a.LeaderCommit, len(c.committed))
	}
}
