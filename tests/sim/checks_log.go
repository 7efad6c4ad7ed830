package sim

import (
	"slices"

	"dbdb/raft"
)

// This file keeps the checker's copy of each server's log up to date, and checks every entry that a
// server appends or truncates. These checks cover Leader Append-Only and Log Matching (Figure 3).
//
// The argument st is a server's status after its latest step. The server's view, which holds the
// copy of the log, still has the status from before the step.

// trackLog updates the checker's copy of a server's log. To save time, it reads only the new entries
// and the entries that a message may have overwritten. checkEndOfRun compares the whole log.
func (c *checker) trackLog(n *node, st *raft.Status) {
	v := &n.view
	firstChanged := v.log.last() + 1
	if v.received != (indexRange{}) {
		firstChanged = min(firstChanged, c.firstDifference(n, st))
		v.received = indexRange{}
	}
	if firstChanged > st.LastIndex+1 {
		// The log has become shorter, although the server has received no entries.
		checkAppendOnly(n, st, st.LastIndex+1)
		fail(truncationNeedsConflict, "%v's log of %d entries ends at %d", n, v.log.last(), st.LastIndex)
	}
	unchanged := firstChanged > v.log.last() && st.LastIndex == v.log.last()
	if !unchanged {
		c.trackTruncation(n, st, firstChanged)
		for _, e := range n.replica.Raft().LogEntries(firstChanged, st.LastIndex) {
			c.trackAppend(n, e)
		}
	}
	c.checkConfigurationInUse(n, st)
}

// firstDifference returns the first index at which a server's log differs from the checker's copy.
// If either log is a prefix of the other, it returns the index after the prefix. It searches only the
// range in which the server has received entries. If the log has become shorter, it searches from the
// start of that range to the end of the log.
func (c *checker) firstDifference(n *node, st *raft.Status) raft.Index {
	v := &n.view
	to := min(v.received.to, v.log.last(), st.LastIndex)
	if st.LastIndex < v.log.last() {
		to = st.LastIndex
	}
	for _, e := range n.replica.Raft().LogEntries(v.received.from, to) {
		if v.log.at(e.Index).term != e.Term {
			return e.Index
		}
	}
	return min(st.LastIndex, v.log.last()) + 1
}

// checkAppendOnly is called when a server has lost its entries starting at index from. It fails if
// the server was the leader of one term both before and after the step.
func checkAppendOnly(n *node, st *raft.Status, from raft.Index) {
	if st.State == raft.Leader && n.view.ledTerm(st.Term) {
		fail(leaderAppendOnly, "%v, leader of term %d, loses its entries from %d on", n, st.Term, from)
	}
}

// trackTruncation checks that a server was allowed to delete its entries starting at index from,
// and deletes them from the checker's copy.
func (c *checker) trackTruncation(n *node, st *raft.Status, from raft.Index) {
	v := &n.view
	if from > v.log.last() {
		return
	}
	checkAppendOnly(n, st, from)
	lastToCheck := min(v.log.last(), c.lastCommitted())
	for i := from; i <= lastToCheck; i++ {
		if c.mustKeep(i, v.log.at(i), v.Term) {
			c.lostFrom = i
			fail(committedStays, "%v loses entry %d@%d", n, i, v.log.at(i).term)
		}
	}
	v.log.entries = v.log.entries[:from-1]
	v.configurations = configurationsBefore(v.configurations, from)
}

// trackAppend checks an entry that a server has appended, and appends it to the checker's copy.
func (c *checker) trackAppend(n *node, e raft.Entry) {
	v := &n.view
	if e.Index != v.log.last()+1 {
		fail(logMatching, "%v has entry %v at position %d", n, e, v.log.last()+1)
	}
	variant := entryVariant{entryID: entryIDOf(e), prevTerm: v.log.at(e.Index - 1).term}
	c.checkLogMatching(n, e, variant)
	v.log.entries = append(v.log.entries, variant.entryID)

	switch e.Kind {
	case raft.EntryConfiguration:
		c.trackConfiguration(n, e)
	case raft.EntryCommand:
		// A leader that transfers its leadership must accept no commands, so that the target can
		// catch up (thesis §3.10).
		transfersThroughout := v.transferring && n.replica.Raft().Transferring()
		isOwnEntry := e.Term == v.Term
		if transfersThroughout && isOwnEntry {
			failProgress(noCommandsDuringTransfer, "%v takes %v while it hands over", n, e)
		}
	}
}

// checkLogMatching compares entry e with the first entry that any log has held with the same index
// and term. If e is the first such entry, its variant is recorded.
//
// Log Matching says that "if two logs contain an entry with the same index and term, then the logs
// are identical in all entries up through the given index". It follows by induction if all entries
// with the same index and term have the same content and the same preceding term.
func (c *checker) checkLogMatching(n *node, e raft.Entry, variant entryVariant) {
	for raft.Index(len(c.variants)) < e.Index {
		c.variants = append(c.variants, nil)
	}
	seen := c.variants[e.Index-1]
	k := slices.IndexFunc(seen, func(other entryVariant) bool { return other.term == variant.term })
	switch {
	case k < 0:
		c.variants[e.Index-1] = append(seen, variant)
	case seen[k] != variant:
		fail(logMatching,
			"%v's entry %v follows an entry of term %d; another log had a different %v, or had it after term %d",
			n, e, variant.prevTerm, e, seen[k].prevTerm)
	}
}

// entryVariant is an entry that some log has held, together with the term of the preceding entry.
type entryVariant struct {
	entryID
	prevTerm raft.Term
}

// trackReceivedEntries records that a server has received the entries in the range [from, to]. They
// may overwrite its log, so the next call of trackLog compares that range.
func (c *checker) trackReceivedEntries(n *node, from, to raft.Index) {
	v := &n.view
	if v.received == (indexRange{}) {
		v.received = indexRange{from: from, to: to}
		return
	}
	v.received = indexRange{from: min(v.received.from, from), to: max(v.received.to, to)}
}
