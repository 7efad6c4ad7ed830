package raft

import (
	"fmt"
	"slices"

	"dbdb/tests/study/learn/lab"
)

func init() {
	lab.Register("takeSave", labTakeSave)
	lab.Register("Saved", labSaved)
}

// labChange changes a server's persistent state, and returns a description, or "" if the change does not apply.
type labChange func(r *Raft) string

// labCall is nil. In a sequence of changes, it marks where the case calls the exercise's function.
var labCall labChange

func labNewTerm(r *Raft) string {
	r.observeTerm(r.currentTerm + 1)
	return fmt.Sprintf("It learns of term %d.", r.currentTerm)
}

func labCastVote(r *Raft) string {
	if r.votedFor != nobody || r.log.lastTerm() == r.currentTerm {
		return ""
	}
	r.votedFor = "n2"
	return "It votes for n2."
}

func labCampaign(r *Raft) string {
	if r.state == Candidate && r.disk.durableTerm < r.currentTerm {
		return ""
	}
	r.becomeCandidate(false)
	return fmt.Sprintf("It becomes a candidate of term %d.", r.currentTerm)
}

func labAppend(r *Raft) string {
	return "It appends " + labAppendCommands(r, 1, nil) + "."
}

// labAppendMany and labAppendLarge stand for a batch of requests to a follower that catches up.
func labAppendMany(r *Raft) string {
	return "It appends " + labAppendCommands(r, labMany, nil) + "."
}

func labAppendLarge(r *Raft) string {
	return "It appends " + labAppendCommands(r, 40, make([]byte, 512<<10)) + ", with commands of 512 KiB."
}

func labAppendCommands(r *Raft, count int, data []byte) string {
	r.becomeFollower("n2")
	first := r.log.lastIndex() + 1
	for range count {
		e := Entry{Index: r.log.lastIndex() + 1, Term: r.currentTerm, Kind: EntryCommand, Data: data}
		if r.log.lastTerm() < r.currentTerm {
			e.Kind, e.Data = EntryNoop, nil
		}
		r.append(e)
	}
	return labEntries(r.log.between(first, r.log.lastIndex()))
}

// labTruncate deletes entries without adding any, as store may when it rejects a request.
func labTruncate(r *Raft) string {
	from := max(3, r.commitIndex+1)
	if from > r.log.lastIndex() {
		return ""
	}
	if r.log.lastTerm() == r.currentTerm { // A leader never conflicts with its own entries.
		r.observeTerm(r.currentTerm + 1)
	}
	r.becomeFollower("n2")
	r.truncate(from)
	return fmt.Sprintf("The leader of term %d has other entries, so it deletes its own from index %d on.",
		r.currentTerm, from)
}

func labOverwrite(r *Raft) string {
	text := labTruncate(r)
	if text == "" {
		return ""
	}
	return text + " " + labAppend(r)
}

func labCompact(r *Raft) string {
	r.setCommitIndex(max(2, r.commitIndex))
	r.takeApply()
	r.cfg.TrailingBytes = entryOverhead + 2
	s, _, isDue := r.NextSnapshot()
	if !isDue {
		return ""
	}
	isCompacted := r.Compact(s)
	if !isCompacted {
		return ""
	}
	return fmt.Sprintf("It takes a snapshot through index %d. r.log.base is now %d.", r.snapshot.Index, r.log.base)
}

func labInstall(r *Raft) string {
	s := Snapshot{
		Index:              r.log.lastIndex() + 2,
		Term:               r.currentTerm,
		Configuration:      r.Configuration(),
		ConfigurationIndex: 1,
	}
	r.FinishSnapshot(s)
	return fmt.Sprintf("It replaces its log by the leader's snapshot through index %d.", s.Index)
}

// labReplicate applies only to a leader.
func labReplicate(r *Raft) string {
	r.appendAsLeader(EntryCommand, nil)
	p := r.leader.peers["n2"]
	r.matched(p, r.log.lastIndex())
	r.advanceCommitIndex()
	return fmt.Sprintf("It appends index %d, and n2 acknowledges it.", p.matchIndex)
}

func labSaveText(s Save) string {
	if s.Seq == 0 {
		return "none"
	}
	text := fmt.Sprintf("{Seq %d, Term %d, VotedFor %s, TruncateFrom %d, Entries %s",
		s.Seq, s.Term, labName(s.VotedFor), s.TruncateFrom, labEntries(s.Entries))
	if s.Snapshot.Index != 0 || s.KeepFrom != 0 {
		text += fmt.Sprintf(", Snapshot %d@%d, KeepFrom %d", s.Snapshot.Index, s.Snapshot.Term, s.KeepFrom)
	}
	return text + "}"
}

// labStored is the server with which most cases begin.
var labStored = labSetup{log: []Term{1, 2, 2}, term: 3}

// --- takeSave ---

func labTakeSave(c *lab.Cases) {
	try := func(changes []labChange) {
		c.Try(func(t *lab.Trial) {
			r := labStored.follower()
			labGiven(t, r)
			t.Given("All of that is on disk.")
			for _, change := range changes {
				if change == nil {
					labTryTakeSave(t, r)
					continue
				}
				text := change(r)
				if text == "" {
					return
				}
				t.Given("%s", text)
			}
			labTryTakeSave(t, r)
			labTryTakeSave(t, r) // This call must find nothing left to save.
		})
	}
	lab.Sequences([]labChange{labCall, labNewTerm, labCastVote, labAppend, labOverwrite, labTruncate}, 3, try)
	lab.Sequences([]labChange{labCall, labCompact, labInstall, labAppend, labOverwrite}, 3, try)
	try([]labChange{labAppendMany})
	try([]labChange{labAppendLarge})
}

func labTryTakeSave(t *lab.Trial, r *Raft) {
	r.effects = Effects{}

	t.Call("takeSave()", r.takeSave)

	// A reason is shown only if the solution is wrong, so each of these two argues for the other outcome.
	s := r.effects.Save
	if s.Seq == 0 {
		t.See("Save", "is not made",
			"The persistent state has changed: term, vote, log or snapshot. "+
				"Without a Save that has a Seq, the reply leaves at once, and a crash erases what it promised.")
		return
	}
	t.See("Save", "is made",
		"Nothing has changed since the last Save, so there must be none: each costs an fsync and delays all replies. "+
			"Remember what you submitted, and clear the marks in r.log.")

	t.See("Seq", s.Seq, "Saves are numbered 1, 2, 3, … without gaps, and r.disk.seq is the number of the newest.")
	t.See("r.disk.seq", r.disk.seq,
		"r.disk.seq is the Seq of the newest Save. A truncation uses it to name the next one.")
	t.See("Term and VotedFor", fmt.Sprint(s.Term, " ", labName(s.VotedFor)),
		"Every Save carries both term and vote, changed or not, and overwrites those on disk. "+
			"A server that forgets its vote can vote twice.")
	t.See("TruncateFrom", s.TruncateFrom,
		"The disk must delete what the log has deleted, exactly once. "+
			"Otherwise conflicting entries return after a restart, or good ones vanish.")
	t.See("Entries", labEntries(s.Entries),
		"A Save has exactly the entries that no earlier Save had: "+
			"from r.log.unsavedFrom to the end of the log, however many they are. "+
			"The replies of this batch wait for this Save only, and may acknowledge them all. "+
			"Afterwards, move that mark.")
	t.See("Snapshot", fmt.Sprintf("%d@%d, KeepFrom %d", s.Snapshot.Index, s.Snapshot.Term, s.KeepFrom),
		"A new snapshot goes into exactly one Save, with KeepFrom = r.log.base+1.")
	t.See("durable", fmt.Sprintf("term %d, index %d", r.disk.durableTerm, r.disk.durableIndex),
		"A Save is only submitted here. Nothing is durable until the disk says so.")
}

// --- Saved ---

func labSaved(c *lab.Cases) {
	try := func(start func() *Raft, changes ...labChange) {
		c.Try(func(t *lab.Trial) { labTrySaves(t, start(), changes) })
	}
	tryFollower := func(changes []labChange) { try(labStored.follower, changes...) }
	onlyVoter := labSetup{log: []Term{1}, voters: 1}

	lab.Sequences([]labChange{labAppend, labNewTerm, labOverwrite, labCampaign, labCall}, 4, tryFollower)
	try(labLeading(0, labStored), labReplicate, labReplicate)
	try(onlyVoter.follower, labCampaign)
	lab.Sequences([]labChange{labCompact, labInstall, labAppend, labNewTerm, labCall}, 3, tryFollower)
	try(labStored.follower, labAppendMany, labAppendLarge)
}

// labTrySaves submits a Save for each change. It completes the oldest Save at each labCall, and the rest at the end.
func labTrySaves(t *lab.Trial, r *Raft, changes []labChange) {
	labGiven(t, r)
	t.Given("All of that is on disk.")
	var pending []Save
	completeOldest := func() {
		labTrySaved(t, r, pending)
		pending = pending[1:]
	}
	for _, change := range changes {
		if change == nil {
			if len(pending) == 0 {
				return
			}
			completeOldest()
			continue
		}
		text := change(r)
		if text == "" {
			return
		}
		r.takeSave()
		pending = append(pending, r.effects.Save)
		t.Given("%s It submits the Save %s.", text, labSaveText(r.effects.Save))
	}
	for len(pending) > 0 {
		completeOldest()
	}
}

// labTrySaved completes the first of the pending Saves.
func labTrySaved(t *lab.Trial, r *Raft, pending []Save) {
	s := pending[0]
	// A solution may have changed truncationSeq, so look at the later Saves too.
	truncates := func(later Save) bool { return later.TruncateFrom != 0 }
	isOutdated := s.Seq < r.disk.truncationSeq || slices.ContainsFunc(pending[1:], truncates)
	whyIndex := "The log is durable up to the end of this Save, and no further: " +
		"later entries are still being written. A Save without entries does not lower durableIndex."
	if isOutdated {
		whyIndex = "The log was truncated after this Save was made. " +
			"The Save stored the old entries at those indexes, so it must not count: the new ones are not on disk yet."
	}

	step := fmt.Sprintf("Save %d is durable: Saved(s).", s.Seq)
	t.Call(step, func() { r.Saved(s) })

	t.See("durableTerm", r.disk.durableTerm, "The disk has the term of this Save. currentTerm may be ahead of it.")
	t.See("durableSnapshot", r.disk.durableSnapshot,
		"The disk has the snapshot of this Save. A Save without one leaves the earlier snapshot in place.")
	const ownVote = "A candidate's own vote counts once the Save with its term is durable: r.countOwnVote(s)."
	labSee(t, r, labReasons{
		"durableIndex":   whyIndex,
		"votes":          ownVote,
		"role":           ownVote,
		"election timer": ownVote,
		"commitIndex": "The leader's own disk may complete the majority, " +
			"so a leader tries to commit after each Save, once durableIndex is updated.",
	})
}
