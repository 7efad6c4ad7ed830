package model

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"dbdb/tests/partition/history"
)

// This file checks linearizability. The log orders the writes, so one rule remains: an operation takes effect no
// earlier in the log than any operation that returned before its call.

// lastIndex is above every index of the log.
const lastIndex = ^uint64(0)

// checkpoint says that the log had reached an index by some time.
type checkpoint struct {
	at       time.Duration
	index    uint64
	describe func(key string) history.Op // the operation that shows it
}

// checkpoints is sorted by both time and index.
type checkpoints []checkpoint

func (cs *checkpoints) add(next checkpoint) {
	if len(*cs) == 0 || next.index > (*cs)[len(*cs)-1].index {
		*cs = append(*cs, next)
	}
}

func (cs checkpoints) before(call time.Duration) checkpoint {
	k := sort.Search(len(cs), func(k int) bool { return cs[k].at >= call })
	if k == 0 {
		return checkpoint{}
	}
	return cs[k-1]
}

func (m *model) checkRealTime(writes []*Write, reads []*Read) {
	acknowledged := slices.DeleteFunc(slices.Clone(writes), func(w *Write) bool { return w.Outcome != history.Succeeded })
	slices.SortStableFunc(acknowledged, func(a, b *Write) int { return cmp.Compare(a.Return, b.Return) })
	slices.SortStableFunc(reads, func(a, b *Read) int { return cmp.Compare(a.Return, b.Return) })
	var reached checkpoints
	addWritesUntil := func(at time.Duration) {
		for len(acknowledged) > 0 && acknowledged[0].Return <= at {
			w := acknowledged[0]
			acknowledged = acknowledged[1:]
			reached.add(checkpoint{w.Return, w.Index, w.Describe})
		}
	}
	for _, r := range reads {
		addWritesUntil(r.Return)
		floor := reached.before(r.Call)
		switch {
		case r.Index == 0 && r.Stale:
			m.findIndex(r, checkpoint{index: r.Applied})
		case r.Index == 0:
			reached.add(checkpoint{r.Return, m.findIndex(r, floor), r.Describe})
		case r.Index < floor.index && !r.Stale:
			m.violate(r.Guarantee, "a read is older than an operation that returned before its call", floor.describe(""), r.Describe(""))
		default:
			reached.add(checkpoint{r.Return, r.Index, r.Describe})
			m.noteMissingAtMarker(r)
		}
	}
	addWritesUntil(history.Never)
	for _, w := range writes {
		floor := reached.before(w.Call)
		if w.Index != 0 && w.Index <= floor.index {
			m.violate(history.Linearizability, "a write has an index that the log had reached before its call", floor.describe(""), w.Describe(""))
		}
	}
}

// findIndex returns the lowest index, at or above floor, whose state explains a read without a marker. The lowest index
// constrains later operations least. findIndex returns 0 after a violation.
func (m *model) findIndex(r *Read, floor checkpoint) uint64 {
	entries := m.complete(r)
	first := floor.index
	for _, e := range entries {
		first = max(first, e.Index)
	}
	index := first
	for {
		k := slices.IndexFunc(entries, func(e Entry) bool { return !m.allows(r, e, index) })
		if k < 0 {
			break
		}
		next, exists := m.nextCandidate(r, entries[k], index)
		if !exists {
			m.reportUnexplained(r, entries, first, floor)
			return 0
		}
		index = next
	}
	for _, e := range entries {
		if e.Index == 0 && !r.Stale {
			m.noteMissing(r, m.at(e.Key, index))
		}
	}
	return index
}

// noteMissingAtMarker notes the keys that a scan lacks, or that a watch shows as deleted.
func (m *model) noteMissingAtMarker(r *Read) {
	entries := r.Entries
	if !r.IsChanges {
		entries = m.complete(r)
	}
	for _, e := range entries {
		switch {
		case e.Deleted:
			m.noteMissing(r, m.at(e.Key, e.Index))
		case e.Index == 0:
			m.noteMissing(r, m.at(e.Key, r.Index))
		}
	}
}

// noteMissing records the first read that found a version gone. Unless the version can have expired or been
// replaced, that uses up one of the key's pending removals.
func (m *model) noteMissing(r *Read, v *version) {
	if v.Index == 0 || v.missedBy != nil || r.skips(v.TTL) {
		return
	}
	v.missedBy = r
	mayPrecedeRead := func(later *version) bool { return later.write.Call <= r.latest() }
	if v.TTL != 0 || slices.ContainsFunc(m.during(v.Key, v.from, lastIndex)[1:], mayPrecedeRead) {
		return
	}
	m.losses[v.Key]++
	if removals := m.pendingRemovals(v.Key); removals > 0 && m.losses[v.Key] > removals {
		m.violate(r.Guarantee, "a key vanished more often than unknown writes could remove it", v.write.Describe(v.Key), r.Describe(v.Key))
	}
}

// nextCandidate returns the next index at which a key may have the state that a read showed. A version never comes
// back, so only a missing key can match at a later index.
func (m *model) nextCandidate(r *Read, shown Entry, index uint64) (next uint64, exists bool) {
	if shown.Index != 0 {
		return 0, false
	}
	versions := m.during(shown.Key, index, lastIndex)
	switch {
	case m.mayHaveVanished(versions[0], r):
		next = versions[0].seenUntil + 1
	case len(versions) > 1:
		next = versions[1].from
	default:
		return 0, false
	}
	from, _ := slices.BinarySearch(m.indexes, index+1)
	to, _ := slices.BinarySearch(m.indexes, next+1)
	isAfterRead := func(k uint64) bool { return m.log[k].Call > r.Return }
	return next, !slices.ContainsFunc(m.indexes[from:to], isAfterRead)
}

// reportUnexplained reports the first entry of a read that is wrong at the earliest possible index.
func (m *model) reportUnexplained(r *Read, entries []Entry, index uint64, floor checkpoint) {
	wrong := entries[slices.IndexFunc(entries, func(e Entry) bool { return !m.allows(r, e, index) })]
	expected := m.at(wrong.Key, index)
	if wrong.Index == expected.Index && expected.missedBy != nil && expected.missedBy.Return < r.Call {
		m.violate(r.Guarantee, "a key came back after it was gone", expected.missedBy.Describe(wrong.Key), r.Describe(wrong.Key))
		return
	}
	var evidence []history.Op
	isAcknowledged := expected.write == nil || expected.write.Outcome == history.Succeeded && expected.write.Return < r.Call
	if !isAcknowledged && floor.describe != nil {
		evidence = append(evidence, floor.describe(wrong.Key))
	}
	m.reportMismatch(wrong, index, []*Read{r}, evidence...)
}
