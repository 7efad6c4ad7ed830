package model

// This file checks linearizability. The log orders the writes, so one rule remains: an operation takes effect no
// earlier in the log than any operation that returned before its call.
//
// A write knows its log index, and so does a read with a marker, which is the last line of a scan or a batch. For any
// other read, the check looks for an index at which the reference store has the state that the read shows.

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"dbdb/tests/partition/history"
)

// checkRealTime goes through the operations in the order in which they returned, and tracks how far each shows the log
// to have come. An operation's floor is how far the log had come before its call.
func (m *model) checkRealTime(writes []*Write, reads []*Read) {
	isUnacknowledged := func(w *Write) bool { return w.Outcome != history.Succeeded }
	acknowledged := slices.DeleteFunc(slices.Clone(writes), isUnacknowledged)
	slices.SortStableFunc(acknowledged, func(a, b *Write) int { return cmp.Compare(a.Return, b.Return) })
	slices.SortStableFunc(reads, func(a, b *Read) int { return cmp.Compare(a.Return, b.Return) })

	var reached checkpoints
	for _, r := range reads {
		acknowledged = reached.addWritesUntil(r.Return, acknowledged)
		m.checkAndAddRead(r, &reached)
	}
	reached.addWritesUntil(history.Never, acknowledged)

	// A write adds an entry to the log, so its index must be above its floor.
	for _, w := range writes {
		floor := reached.before(w.Call)
		if w.Index != 0 && w.Index <= floor.index {
			summary := "a write has an index that the log had reached before its call"
			m.violate(history.Linearizability, summary, floor.describe(""), w.Describe(""))
		}
	}
}

// checkAndAddRead requires a read to be no older than its floor, unless the read is stale. It adds the read's index to
// reached, and notes the keys that the read found missing (see vanished.go).
func (m *model) checkAndAddRead(r *Read, reached *checkpoints) {
	floor := reached.before(r.Call)
	switch {
	case !r.hasMarker() && r.Stale:
		// A stale read need only be as new as its node claimed to be.
		m.placeRead(r, checkpoint{index: r.Applied})
	case !r.hasMarker():
		index := m.placeRead(r, floor)
		reached.add(checkpoint{at: r.Return, index: index, describe: r.Describe})
	case r.Index < floor.index && !r.Stale:
		summary := "a read is older than an operation that returned before its call"
		m.violate(r.Guarantee, summary, floor.describe(""), r.Describe(""))
	default:
		reached.add(checkpoint{at: r.Return, index: r.Index, describe: r.Describe})
		m.noteMissingAtMarker(r)
	}
}

// A checkpoint says that the log had reached an index by some time.
type checkpoint struct {
	at       time.Duration
	index    uint64
	describe func(key string) history.Op // returns the operation that proves the checkpoint
}

// checkpoints is sorted by both time and index.
type checkpoints []checkpoint

// add appends a checkpoint that is no earlier than the others, unless the log was already known to have its index.
func (cs *checkpoints) add(next checkpoint) {
	if len(*cs) == 0 || next.index > (*cs)[len(*cs)-1].index {
		*cs = append(*cs, next)
	}
}

// addWritesUntil adds a checkpoint for each write that had returned by some time, and returns the other writes. The
// writes must be sorted by their returns.
func (cs *checkpoints) addWritesUntil(at time.Duration, writes []*Write) (remaining []*Write) {
	for k, w := range writes {
		if w.Return > at {
			return writes[k:]
		}
		cs.add(checkpoint{at: w.Return, index: w.Index, describe: w.Describe})
	}
	return nil
}

// before returns the last checkpoint before a time, or the zero checkpoint if there is none.
func (cs checkpoints) before(at time.Duration) checkpoint {
	k := sort.Search(len(cs), func(k int) bool { return cs[k].at >= at })
	if k == 0 {
		return checkpoint{}
	}
	return cs[k-1]
}

// --- Reads without a marker ---

// placeRead returns the lowest index, at or above floor, whose state explains a read. The lowest index constrains later
// operations least, so it causes no false alarm. If no index explains the read, placeRead reports that and returns 0.
// Otherwise, it also notes the keys that the read found missing, unless the read is stale.
func (m *model) placeRead(r *Read, floor checkpoint) uint64 {
	entries := m.store.withAbsentKeys(r)
	earliest := floor.index
	for _, e := range entries {
		earliest = max(earliest, e.Index) // A read cannot precede a write that it shows.
	}
	index := earliest
	for {
		misfit, hasMisfit := m.store.firstDisallowed(r, entries, index)
		if !hasMisfit {
			break
		}
		next, isPossible := m.nextCandidate(r, misfit, index)
		if !isPossible {
			m.reportUnexplained(r, entries, earliest, floor)
			return 0
		}
		index = next
	}
	for _, e := range entries {
		if !e.exists() && !r.Stale {
			m.noteMissing(r, m.store.versionAt(e.Key, index))
		}
	}
	return index
}

// nextCandidate gets an entry that does not fit the state at an index, and returns the next index at which it may fit.
func (m *model) nextCandidate(r *Read, shown Entry, index uint64) (next uint64, isPossible bool) {
	if shown.exists() {
		return 0, false // A version never comes back, so only a missing key can fit a later index.
	}
	current := m.store.versionAt(shown.Key, index)
	later := m.store.versionsAfter(shown.Key, index)
	switch {
	case m.store.mayHaveVanished(current, r):
		next = current.seenUntil + 1 // The key may be gone just after the last index at which a client saw it.
	case len(later) > 0:
		next = later[0].from // The key's next write may have removed it.
	default:
		return 0, false
	}
	// The read cannot move past a write that was called only after the read had returned.
	from, _ := slices.BinarySearch(m.store.indexes, index+1)
	to, _ := slices.BinarySearch(m.store.indexes, next+1)
	isAfterRead := func(passed uint64) bool { return m.store.log[passed].Call > r.Return }
	passedIndexes := m.store.indexes[from:to] // These indexes are above index, and at most next.
	return next, !slices.ContainsFunc(passedIndexes, isAfterRead)
}
