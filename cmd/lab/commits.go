package lab

import "slices"

const (
	followerCommitRule = "A follower commits only what its leader has committed (Figure 2, AppendEntries 5)"
	commitSavedRule    = "Commit only what is saved (Figure 2, State)"
	harmlessRemark     = "\nEvery member has that entry, so this commit does no harm. That you must still wait is a rule of this lab."
)

// advanceCommitted applies the paper's rule to the disks. An entry is committed, with all entries before it, once a
// majority has saved it in the term of that entry.
func (w *world) advanceCommitted(t *termRecord) {
	members := t.log.members()
	w.commitThrough(t, t.storedOnMajority(members))
	// A leader that sends before it saves may already count by a list of members that the lab has not seen yet.
	// That is safe, because a majority with one more member overlaps every majority of the saved list.
	mayAddMember := t.committed > 0 && slices.Equal(members, w.committedMembers())
	if mayAddMember {
		for _, newcomer := range without(w.nodes, w.members()) {
			w.commitThrough(t, t.storedOnMajority(append(slices.Clone(members), newcomer.Member)))
		}
	}
}

// onOvertakenSuccess counts a copy that no save has shown in its own term. A follower that batches its saves may accept
// an entry, adopt a newer term, and then save both at once.
func (w *world) onOvertakenSuccess(c *call) {
	t := w.term(c.Term)
	if c.to.saved.Log.has(entryID{c.lastNew(), c.Term}) {
		t.stored[c.to.Member] = max(t.stored[c.to.Member], c.lastNew())
		w.advanceCommitted(t)
	}
}

func (w *world) commitThrough(t *termRecord, last int) {
	t.committed = max(t.committed, last)
	for index := len(w.committed) + 1; index <= t.committed; index++ {
		if index <= t.log.Snapshot.LastIncludedIndex {
			return // The snapshot has an uncommitted entry, which checkSnapshot reports.
		}
		entry := t.log.entry(index)
		isWrite := entry.Command.Op == "set" || entry.Command.Op == "del"
		if earlier := w.indexOf[entry.Command]; isWrite && earlier != 0 {
			w.fail(t.leader, "A command takes effect once (§8)", "the entries %d and %d both have %q.", earlier, index, entry.Command)
		}
		w.indexOf[entry.Command] = index
		w.committed = append(w.committed, entry)
	}
}

// storedOnMajority returns the last entry of the term that its leader and a majority have saved, or 0.
func (t *termRecord) storedOnMajority(members []Member) int {
	var stored []int
	for _, member := range members {
		stored = append(stored, t.stored[member])
	}
	slices.Sort(stored)
	return min(stored[(len(stored)-1)/2], t.stored[t.leader.Member])
}

func (w *world) committedMembers() []Member { return Log{Entries: w.committed}.members() }

// checkCommitted fails if a node does something with an index that is not committed.
func (w *world) checkCommitted(n *node, action string, index int) {
	if index <= len(w.committed) {
		return
	}
	log := n.saved.Log
	if index <= log.Snapshot.LastIncludedIndex {
		w.fail(n, "A snapshot has only committed entries (§7)", "%v %s %d, but only %d entries are committed.", n, action, index, len(w.committed))
	}
	if w.isLeader(n) {
		w.failLeadersCommit(n, action, index)
	}
	w.checkLastNewEntry(n, index)
	if index > log.last().index {
		w.failOn(log.last(), n, commitSavedRule, "%v %s %d, but its saved log ends with entry %v.", n, action, index, log.last())
	}
	w.failOn(log.idAt(index), n, followerCommitRule, "%v %s %v, but only %d entries are committed. It does not lead term %d, so only a LeaderCommit may raise its commitIndex. "+
		"Does newRaft take more than its snapshot for committed?",
		n, action, log.idAt(index), len(w.committed), n.saved.CurrentTerm)
}

// failLeadersCommit finds the rule that a leader has broken by committing an index too early.
func (w *world) failLeadersCommit(n *node, action string, index int) {
	log := n.saved.Log
	t := w.term(n.saved.CurrentTerm)
	hasSentUnsaved := t.stored[n.Member] == 0 && len(t.stored) > 0
	if index > log.last().index || hasSentUnsaved {
		w.failUnsavedCommit(n, action, index)
	}
	id := log.idAt(index)
	members := log.members()
	holders := w.holders(members, id)
	if id.term == n.saved.CurrentTerm || !isMajority(holders, members) {
		w.failOn(id, n, "Commit only what a majority has saved (Figure 2, Leaders)",
			"%v %s %v. Of the members %v, only %v have saved it. Is the count wrong, or is a matchIndex too high? "+
				"Does newRaft take more than its snapshot for committed?",
			n, action, id, members, holders)
	}
	remark := ""
	if len(holders) == len(members) {
		remark = harmlessRemark
	}
	w.failOn(id, n, "Count replicas only for entries of the current term (§5.4.2, Figure 8)",
		"%v %s %v. A majority has that entry, but no majority has an entry of the leader's term %d. "+
			"Is the check of the term missing, or is a matchIndex too high?%s", n, action, id, n.saved.CurrentTerm, remark)
}

// failUnsavedCommit judges a leader whose commit depends on an entry that it has not saved itself.
func (w *world) failUnsavedCommit(n *node, action string, index int) {
	log := n.saved.Log
	unsaved := entryID{max(index, log.last().index+1), n.saved.CurrentTerm}
	holders := w.holders(log.members(), unsaved)
	if isMajority(holders, log.members()) {
		w.failOn(unsaved, n, "A leader saves an entry before it commits it"+ofThisLab, "%v %s %d, although only its followers %v have saved entry %v. "+
			"Thesis §10.2.1 allows that, but this lab requires the leader's own save too.", n, action, index, holders, unsaved)
	}
	w.failOn(unsaved, n, commitSavedRule, "%v %s %d, but has not saved entry %v. Its saved log ends with entry %v.",
		n, action, index, unsaved, log.last())
}

func isMajority(some, members []Member) bool { return len(some) > len(members)/2 }

// holders returns the members that have saved an entry.
func (w *world) holders(members []Member, id entryID) (holders []Member) {
	for _, member := range members {
		if w.nodeOf(member).saved.Log.has(id) {
			holders = append(holders, member)
		}
	}
	return holders
}

// checkLastNewEntry runs when a follower has wrongly committed an index. It fails if a short request explains that.
func (w *world) checkLastNewEntry(n *node, index int) {
	c := n.process.lastShort
	if c == nil || index <= c.lastNew() || index > c.LeaderCommit {
		return
	}
	if c.isInvented {
		c.handledAt = w.now() // The report then explains the invention, however late the entry is applied.
		n.process.lastInvented = c
	}
	w.failOn(n.saved.Log.idNear(index), n, "Commit at most through the last new entry (Figure 2, AppendEntries 5)",
		"%v commits its entry %v after %v. That request proves only that the logs match through index %d. "+
			"The later entries of %v may be left over from another leader.", n, n.saved.Log.idNear(index), c, c.lastNew(), n)
}
