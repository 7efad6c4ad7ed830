package model

// This file checks linearizability. The log orders the writes, so one rule remains: an operation takes effect no
// earlier in the log than any operation that returned before its call.
//
// A write knows its log index, and so does a read with a marker, which is the last line of a scan or a batch. For any
// other read, the check looks for an index at which the reference store has the state that the read shows.

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"time"

	"dbdb/tests/partition/history"
)

// endOfLog is above every index of the log.
const endOfLog = math.MaxUint64

// checkRealTime goes through the operations in the order in which they returned, and tracks how far each shows the log
// to have come. An operation's floor is how far the log had come before its call.
func (m *model) checkRealTime(writes []*Write, reads []*Read) {
	isUnacknowledged := func(w *Write) bool { return w.Outcome != history.Succeeded }
	acknowledged := slices.DeleteFunc(slices.Clone(writes), isUnacknowledged)
	slices.SortStableFunc(acknowledged, func(a, b *Write) int { return cmp.Compare(a.Return, b.Return) })
	slices.SortStableFunc(reads, func(a, b *Read) int { return cmp.Compare(a.Return, b.Return) })

	var reached checkpoints
	addWritesUntil := func(at time.Duration) {
		for len(acknowledged) > 0 && acknowledged[0].Return <= at {
			w := acknowledged[0]
			acknowledged = acknowledged[1:]
			reached.add(checkpoint{at: w.Return, index: w.Index, describe: w.Describe})
		}
	}
	for _, r := range reads {
		addWritesUntil(r.Return)
		m.checkRead(r, &reached)
	}
	addWritesUntil(history.Never)

	for _, w := range writes {
		floor := reached.before(w.Call)
		if w.Index != 0 && w.Index <= floor.index {
			summary := "a write has an index that the log had reached before its call"
			m.violate(history.Linearizability, summary, floor.describe(""), w.Describe(""))
		}
	}
}

// checkRead requires a read to be no older than its floor, and adds what the read shows of the log's progress.
func (m *model) checkRead(r *Read, reached *checkpoints) {
	floor := reached.before(r.Call)
	switch {
	case !r.hasMarker() && r.Stale:
		// A stale read need only be as new as its node claimed to be.
		m.findIndex(r, checkpoint{index: r.Applied})
	case !r.hasMarker():
		index := m.findIndex(r, floor)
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

// before returns the last checkpoint before a time, or the zero checkpoint if there is none.
func (cs checkpoints) before(at time.Duration) checkpoint {
	k := sort.Search(len(cs), func(k int) bool { return cs[k].at >= at })
	if k == 0 {
		return checkpoint{}
	}
	return cs[k-1]
}

// --- Reads without a marker ---

// findIndex returns the lowest index, at or above floor, whose state explains a read. The lowest index constrains later
// operations least, so it causes no false alarm. If no index explains the read, findIndex reports that and returns 0.
func (m *model) findIndex(r *Read, floor checkpoint) uint64 {
	entries := m.withAbsentKeys(r)
	earliest := floor.index
	for _, e := range entries {
		earliest = max(earliest, e.Index) // A read cannot precede a write that it shows.
	}
	index := earliest
	for {
		misfit, hasMisfit := m.firstDisallowed(r, entries, index)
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
			m.noteMissing(r, m.at(e.Key, index))
		}
	}
	return index
}

// nextCandidate gets an entry that does not fit the state at an index, and returns the next index at which it may fit.
func (m *model) nextCandidate(r *Read, shown Entry, index uint64) (next uint64, isPossible bool) {
	if shown.exists() {
		return 0, false // A version never comes back, so only a missing key can fit a later index.
	}
	versions := m.during(shown.Key, index, endOfLog)
	current, later := versions[0], versions[1:]
	switch {
	case m.mayHaveVanished(current, r):
		next = current.seenUntil + 1
	case len(later) > 0:
		next = later[0].from
	default:
		return 0, false
	}
	// The read cannot move past a write that was called only after the read had returned.
	from, _ := slices.BinarySearch(m.indexes, index+1)
	to, _ := slices.BinarySearch(m.indexes, next+1)
	isAfterRead := func(passed uint64) bool { return m.log[passed].Call > r.Return }
	return next, !slices.ContainsFunc(m.indexes[from:to], isAfterRead)
}

// --- Keys that vanish ---
//
// A key can vanish at an unknown index: it can expire, or a write whose response was lost can remove it. Real time still
// sets two limits. A version that is gone stays gone, and each such write removes at most one version.

// noteMissingAtMarker notes the keys that a scan lacks, or that a watch shows as deleted.
func (m *model) noteMissingAtMarker(r *Read) {
	entries := r.Entries
	if !r.IsChanges {
		entries = m.withAbsentKeys(r)
	}
	for _, e := range entries {
		switch {
		case e.Deleted:
			m.noteMissing(r, m.at(e.Key, e.Index))
		case !e.exists():
			m.noteMissing(r, m.at(e.Key, r.Index))
		}
	}
}

// noteMissing records the first read that found a version gone. Unless the version can have expired or been replaced,
// its loss uses up one of the writes that may have removed the key.
func (m *model) noteMissing(r *Read, v *version) {
	if !v.exists() || v.missedBy != nil || r.skipsKeyWithTTL(v.TTL) {
		return
	}
	v.missedBy = r

	laterVersions := m.during(v.Key, v.from, endOfLog)[1:]
	mayPrecedeRead := func(later *version) bool { return later.write.Call <= r.latestEffect() }
	if v.TTL != 0 || slices.ContainsFunc(laterVersions, mayPrecedeRead) {
		return
	}
	m.losses[v.Key]++
	// If no write can have removed the key, the read is reported as a mismatch instead.
	removals := m.pendingRemovals(v.Key)
	if removals > 0 && m.losses[v.Key] > removals {
		summary := "a key vanished more often than unknown writes could remove it"
		m.violate(r.Guarantee, summary, v.write.Describe(v.Key), r.Describe(v.Key))
	}
}
