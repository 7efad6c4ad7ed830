package sim

import "dbdb/raft"

// This file checks what a server's WAL restores after a crash. The WAL must keep every Save that was
// synced. Of the Saves that were written but not synced, it may keep any prefix. n.diskModel is the
// checker's model of the disk of server n (see checks_disk.go).

// trackRestored checks the state that the WAL restores at a start. That state must consist of all
// synced Saves and a prefix, possibly empty, of the unsynced Saves. The server will act on the
// restored state, so the model treats all of it as durable from now on.
func (c *checker) trackRestored(n *node, restored raft.Restored) {
	model := &n.diskModel
	got, err := diskStateOf(restored, c.committed)
	if err != nil {
		fail(restoresDurableState, "%v's disk gives back what cannot be: %v", n, err)
	}
	if restored.Snapshot.Index > 0 {
		c.checkSnapshot(n, restored.Snapshot)
	}
	survived := c.survivingSaves(n, &got)

	c.countCrashOutcome(model, restored, survived)
	for _, s := range survived {
		c.trackDurableSave(n, s)
	}
	model.unsynced = nil
	model.seq = 0 // Each process numbers its Saves from 1.
	model.submitted = model.durable.clone()
}

// countCrashOutcome hits the coverage marks for what a crash has done to the unsynced Saves.
func (c *checker) countCrashOutcome(model *diskModel, restored raft.Restored, survived []raft.Save) {
	if restored.Snapshot.Index > model.durable.snapshot {
		c.w.marks.hit(markSwitchSurvived)
	}
	switch {
	case len(survived) > 0:
		c.w.marks.hit(markUnsyncedSurvived)
	case len(model.unsynced) > 0:
		c.w.marks.hit(markTornBatch)
	}
}

// survivingSaves returns the shortest prefix of the unsynced Saves that turns a server's durable
// state into got, the state that its WAL has restored. It fails the run if no prefix does so.
func (c *checker) survivingSaves(n *node, got *diskState) []raft.Save {
	model := &n.diskModel
	want := model.durable.clone()
	for k, s := range model.unsynced {
		if want.equal(got) {
			return model.unsynced[:k]
		}
		err := want.apply(s, c.committed)
		if err != nil {
			fail(savesFitLog, "%v: %v", n, err)
		}
	}
	if !want.equal(got) {
		failRestored(n, got, &want)
	}
	return model.unsynced
}

// failRestored fails the run because a WAL has restored a wrong state. It looks for a changed entry
// first, because the summary of a diskState shows only where the log ends.
func failRestored(n *node, got, want *diskState) {
	for i := raft.Index(1); i <= min(got.last(), want.last()); i++ {
		if got.at(i).term == want.at(i).term && got.at(i) != want.at(i) {
			fail(restoresDurableState, "%v's disk gives back entry %d@%d with other contents than were saved",
				n, i, got.at(i).term)
		}
	}
	fail(restoresDurableState, "%v's disk gives back %v; synced was %v, and %d Saves were not synced",
		n, got, &n.diskModel.durable, len(n.diskModel.unsynced))
}

// trackProcessEnd records the Saves that are written but not synced when a server's process ends.
func (c *checker) trackProcessEnd(n *node) {
	n.diskModel.unsynced = nil
	for _, p := range n.logWriter.batch {
		n.diskModel.unsynced = append(n.diskModel.unsynced, partialSaves(p.save)...)
	}
}

// partialSaves splits a Save into the parts between which a crash can interrupt it. A Save without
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
