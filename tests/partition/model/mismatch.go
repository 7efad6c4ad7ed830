package model

// This file reports a response that contradicts the reference store. A history has thousands of operations, so the work
// is to pick the few operations that prove the contradiction to a reader.

import (
	"slices"
	"sort"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// reportMismatch reports that a read shows an entry that the key did not have at an index. That read is the last of
// reads. Any earlier reads, and the extra operations, are further evidence.
func (m *model) reportMismatch(shown Entry, index uint64, reads []*Read, extra ...history.Op) {
	wrong := reads[len(reads)-1]
	expected := m.store.versionAt(shown.Key, index)

	// The read may be right to lack the key, if the key was written before the index and may have vanished since, as by
	// expiry. The only contradiction is then another client that still saw the key at that index or later. In such a
	// dispute, either client could be right, so the evidence has the reads of both.
	isDispute := !shown.exists() && index > expected.from && m.store.mayHaveVanished(expected, wrong)
	if isDispute {
		reads = slices.Concat(batchesAt(expected.seenBy, expected.seenUntil), reads)
	}

	evidence := m.describeWrites(shown, expected)
	evidence = append(evidence, extra...)
	for _, r := range reads {
		evidence = append(evidence, r.Describe(shown.Key))
	}
	comparison := history.Op{Client: "reference store", Call: wrong.Return, Return: wrong.Return, Outcome: "mismatch"}
	comparison = comparison.As("at index %d there is %v, but the client has %v", index, expected.Entry, shown)
	evidence = append(evidence, comparison)

	switch {
	case isDispute:
		m.noteDispute(wrong, evidence)
	case wrong.IsChanges:
		m.violate(wrong.Guarantee, "a watch skipped a change, or showed a wrong one", evidence...)
	default:
		m.violate(wrong.Guarantee, "a response contradicts the writes before it", evidence...)
	}
}

// describeWrites returns the write of the shown state and the write of the expected state, as far as they exist.
func (m *model) describeWrites(shown Entry, expected *version) (evidence []history.Op) {
	if shownWrite := m.store.log[shown.Index]; shownWrite != nil {
		evidence = append(evidence, shownWrite.Describe(shown.Key))
	}
	if expected.write != nil {
		evidence = append(evidence, expected.write.Describe(shown.Key))
	}
	return evidence
}

// noteDispute keeps the first dispute. It may blame the wrong client, so Check reports it only if nothing else is
// wrong.
func (m *model) noteDispute(r *Read, evidence []history.Op) {
	if m.dispute != nil {
		return
	}
	m.dispute = &history.Violation{
		Kind:      verdict.WrongResult,
		Guarantee: r.Guarantee,
		Summary:   "two clients disagree on whether a key still existed",
		At:        r.Return,
		Ops:       evidence,
	}
}

// reportUnexplained reports a read whose entries fit the reference store at no index. It blames the first entry that is
// wrong at lowestIndex, which is the lowest index that the read could have. The floor says how far the log had come
// before the read's call.
func (m *model) reportUnexplained(r *Read, entries []Entry, lowestIndex uint64, floor checkpoint) {
	wrong, _ := m.store.firstDisallowed(r, entries, lowestIndex)
	expected := m.store.versionAt(wrong.Key, lowestIndex)
	showsVanishedVersion := wrong.Index == expected.Index && expected.wasMissedBefore(r)
	if showsVanishedVersion {
		summary := "a key came back after it was gone"
		m.violate(r.Guarantee, summary, expected.missedBy.Describe(wrong.Key), r.Describe(wrong.Key))
		return
	}
	// A write that was acknowledged before the read's call is proof enough that the read had to see it. For any other
	// write, the proof is the operation that showed how far the log had come.
	w := expected.write
	needsProof := w != nil && (w.Outcome != history.Succeeded || w.Return >= r.Call)
	hasProof := floor.describe != nil // The floor of a stale read, or of the first operation, rests on no operation.
	var extra []history.Op
	if needsProof && hasProof {
		extra = append(extra, floor.describe(wrong.Key))
	}
	m.reportMismatch(wrong, lowestIndex, []*Read{r}, extra...)
}

// batchesAt returns the first batch of a watch that reaches an index, preceded by the previous batch, if any. A single
// read counts as a watch with one batch.
func batchesAt(view []*Read, index uint64) []*Read {
	k := sort.Search(len(view), func(k int) bool { return view[k].Index >= index })
	return view[max(k-1, 0) : k+1]
}
