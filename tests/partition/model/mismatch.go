package model

// This file reports a response that contradicts the reference store. A history has thousands of operations, so the work
// is to pick the few operations that prove the contradiction to a reader.

import (
	"slices"
	"sort"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// reportMismatch reports that the last of the reads shows an entry that the key did not have at an index. The evidence
// is, in this order: the writes of the shown and the expected state, the extra operations, the reads, and a line that
// compares the two states.
func (m *model) reportMismatch(shown Entry, index uint64, reads []*Read, extra ...history.Op) {
	wrong := reads[len(reads)-1]
	expected := m.at(shown.Key, index)
	// The key may really have vanished, as by expiry. The read is then contradicted only by another client, which still
	// saw the key at that index or later. Either client could be right, so the evidence has the reads of both.
	isDispute := !shown.exists() && index > expected.from && m.mayHaveVanished(expected, wrong)
	if isDispute {
		reads = slices.Concat(batchesAt(expected.seenBy, expected.seenUntil), reads)
	}

	var evidence []history.Op
	if shownWrite := m.log[shown.Index]; shownWrite != nil {
		evidence = append(evidence, shownWrite.Describe(shown.Key))
	}
	if expected.write != nil {
		evidence = append(evidence, expected.write.Describe(shown.Key))
	}
	evidence = append(evidence, extra...)
	for _, r := range reads {
		evidence = append(evidence, r.Describe(shown.Key))
	}
	comparison := history.Op{Client: "reference store", Call: wrong.Return, Return: wrong.Return, Outcome: "mismatch"}
	comparison = comparison.As("at index %d there is %v, but the client has %v", index, expected.Entry, shown)
	evidence = append(evidence, comparison)

	switch {
	case !isDispute && wrong.IsChanges:
		m.violate(wrong.Guarantee, "a watch skipped a change, or showed a wrong one", evidence...)
	case !isDispute:
		m.violate(wrong.Guarantee, "a response contradicts the writes before it", evidence...)
	case m.dispute == nil: // Only the first dispute is kept.
		m.dispute = &history.Violation{
			Kind:      verdict.WrongResult,
			Guarantee: wrong.Guarantee,
			Summary:   "two clients disagree on whether a key still existed",
			At:        wrong.Return,
			Ops:       evidence,
		}
	}
}

// reportUnexplained reports a read whose entries fit the reference store at no index. It blames the first entry that is
// wrong at earliest, the lowest index that the read could have. The log had reached floor before the read's call.
func (m *model) reportUnexplained(r *Read, entries []Entry, earliest uint64, floor checkpoint) {
	wrong, _ := m.firstDisallowed(r, entries, earliest)
	expected := m.at(wrong.Key, earliest)
	if wrong.Index == expected.Index && expected.wasMissedBefore(r) {
		summary := "a key came back after it was gone"
		m.violate(r.Guarantee, summary, expected.missedBy.Describe(wrong.Key), r.Describe(wrong.Key))
		return
	}
	// A write that was acknowledged before the read's call is proof enough that the read had to see it. For any other
	// write, the proof is the operation that showed how far the log had come.
	w := expected.write
	needsProof := w != nil && (w.Outcome != history.Succeeded || w.Return >= r.Call)
	var extra []history.Op
	if needsProof && floor.describe != nil {
		extra = append(extra, floor.describe(wrong.Key))
	}
	m.reportMismatch(wrong, earliest, []*Read{r}, extra...)
}

// batchesAt returns the first batch of a view that reaches an index, preceded by the previous batch if there is one.
func batchesAt(view []*Read, index uint64) []*Read {
	k := sort.Search(len(view), func(k int) bool { return view[k].Index >= index })
	return view[max(k-1, 0) : k+1]
}
