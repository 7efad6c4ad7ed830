package lab

import "slices"

const matchingRule = "Log Matching (Figure 3)"

// linkedEntry determines a whole log up to its entry.
type linkedEntry struct {
	Entry
	previous entryID
}

// onSave judges a state that has just become durable.
func (w *world) onSave(n *node, state State) {
	old := n.saved
	n.saved = state
	n.savedAt = w.now()
	w.note(n, "%v saves %v", n, state)
	w.checkSavedVote(n, old)
	last := state.Log.last()
	hasEntryOfTerm := last.term == state.CurrentTerm
	if hasEntryOfTerm && last != old.Log.last() && w.term(last.term).leader == nil {
		w.settleVote(n, last.term) // The only member of a cluster wins without a message.
	}
	hasNewSnapshot := state.Log.Snapshot.last() != old.Log.Snapshot.last()
	if hasNewSnapshot && state.Log.Snapshot.LastIncludedIndex <= len(w.committed) {
		w.checkSnapshot(n, state.Log.Snapshot) // The next rules would take a wrong snapshot for a deletion, or a change of members.
	}
	w.checkLogMatching(n)
	w.checkDeletions(n, old.Log)
	if hasEntryOfTerm && last.term > 1 { // Term 1 has the cluster's first entry, and no leader.
		t := w.term(last.term)
		if t.leader == nil {
			w.onLeader(n, last.term)
		}
		if t.leader == n {
			w.checkMemberChange(n, t)
			t.log = state.Log
		}
		t.stored[n.Member] = max(t.stored[n.Member], last.index)
		w.advanceCommitted(t)
	}
	if hasNewSnapshot {
		w.checkSnapshot(n, state.Log.Snapshot)
	}
	n.process.hasSaved = n.process.isUp()
}

func (w *world) checkLogMatching(n *node) {
	previous := n.saved.Log.Snapshot.last()
	for _, entry := range n.saved.Log.Entries {
		first, isKnown := w.entries[entry.id()]
		switch {
		case entry.Index != previous.index+1 || entry.Term < previous.term:
			w.failOn(entry.id(), n, matchingRule, "%v saves entry %v right after entry %v. Indexes must rise by 1, and terms must not fall. "+
				"Does a leader set Index and Term? Does a follower check PrevLogIndex, skip the entries that it has, and delete all entries from a conflict on?", n, entry.id(), previous)
		case !isKnown:
			w.entries[entry.id()] = linkedEntry{entry, previous}
		case !entry.equals(first.Entry):
			w.failOn(entry.id(), n, matchingRule, "%v saves the entry %+v, but an earlier save had %+v. Only the leader of a term may create its entries.",
				n, entry, first.Entry)
		case previous != first.previous:
			w.failOn(entry.id(), n, matchingRule, "%v saves entry %v after entry %v, but its leader has put it after entry %v.",
				n, entry.id(), previous, first.previous)
		}
		previous = entry.id()
	}
}

func (w *world) checkDeletions(n *node, old Log) {
	const rule = "Only a conflict deletes entries (Figure 2, AppendEntries 3; Figure 13, step 6)"
	log := n.saved.Log
	if log.Snapshot.LastIncludedIndex < old.Snapshot.LastIncludedIndex {
		w.failOn(old.Snapshot.last(), n, "Snapshots only advance (§7)", "%v replaces its snapshot through entry %v with an older snapshot.%s", n, old.Snapshot.last(), n.restartHint())
	}
	for _, entry := range old.Entries {
		switch {
		case log.has(entry.id()):
		case !n.process.hasSaved && entry.Index <= len(w.committed) && entry.equals(w.committed[entry.Index-1]):
			w.failOn(entry.id(), n, durableRule, "%v saves a log without the committed entry %v, which it had at its start.%s", n, entry.id(), n.restartHint())
		case w.isLeader(n):
			w.failOn(entry.id(), n, "Leader Append-Only (Figure 3)", "%v has won term %d, and now deletes entry %v.", n, n.saved.CurrentTerm, entry.id())
		case n.confirmed.term == n.saved.CurrentTerm && entry.Index <= n.confirmed.index:
			w.failOn(entry.id(), n, rule, "%v has confirmed entry %v to its leader, and now deletes it. Was the request a late one, or has an older state been saved late?", n, entry.id())
		case slices.ContainsFunc(w.term(n.saved.CurrentTerm).log.Entries, entry.equals):
			w.failOn(entry.id(), n, rule, "%v deletes entry %v, although its leader has the same entry.", n, entry.id())
		}
	}
}

// checkMemberChange compares a leader's new log with its previous log, which is still in t.
func (w *world) checkMemberChange(n *node, t *termRecord) {
	const rule = "One change of members at a time (thesis §4.1, and the conditions in part 4)"
	before := t.log.members()
	after := n.saved.Log.members()
	if slices.Equal(before, after) {
		return
	}
	added := without(after, before)
	switch {
	case len(added) != 1 || len(after) != len(before)+1 || w.nodeOf(added[0]) == nil:
		w.fail(n, rule, "%v changes the members from %v to %v, which does not add exactly one new server.", n, before, after)
	case t.committed == 0:
		w.fail(n, rule, "%v adds %v before it has committed an entry of its own term.", n, added[0])
	case !slices.Equal(before, w.snapshotThrough(t.committed).Members):
		w.fail(n, rule, "%v adds %v before the list %v is committed.", n, added[0], before)
	case w.nodeOf(added[0]).saved.CurrentTerm == 0:
		w.fail(n, "Reach a server before you add it"+ofThisLab,
			"%v adds %v, which no leader has reached. An unreachable member could block every majority.", n, added[0])
	}
	w.milestone("%v appends an entry that adds %v", n, added[0])
	w.harassNewMember(n, w.nodeOf(added[0]))
}

func without[T comparable](all, unwanted []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return slices.Contains(unwanted, item) })
}
