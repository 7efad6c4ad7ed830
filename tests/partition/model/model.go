package model

// This file has the steps by which a history is judged.
//
// A general linearizability checker must search for an order of the writes. dbdb's responses carry log indexes, so here
// the order is known. What remains is to check that every response agrees with that order, and the order with real
// time.

import (
	"cmp"
	"slices"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// model is the state of one call of Check.
type model struct {
	store *reference     // replays the log, and so knows each key's state at each index
	found history.Result // collects the violations
	// losses counts, for each key, the versions whose absence only a pending write can explain. A pending write may
	// have taken effect, but no response has shown its index.
	losses map[string]int
	// dispute is the first contradiction between two clients of which either could be right. It may blame the wrong
	// client, so it is reported only if there is no other violation.
	dispute *history.Violation
}

// Check returns the violations in a history. Call it only after all clients have stopped.
func (h *History) Check() []history.Violation {
	// The rounds come last. If plain reads and writes are wrong too, the bug is hardly in one operation.
	return append(h.checkViews(), checkRounds(h.rounds, maxSearchSteps)...)
}

// checkViews returns the violations in the writes and the views, in the order of their times. The first violation often
// causes the others. It fills in the Index of each write whose index only a read shows.
func (h *History) checkViews() []history.Violation {
	m := model{losses: map[string]int{}}

	// 1. Rebuild the log from the responses, and apply it to a reference store.
	log := m.rebuildLog(h)
	m.store = newReference(log, h.writes)

	// 2. Check the form of each view, which is one read or all batches of a watch. The later steps rely on that form.
	var wellFormed [][]*Read
	for _, view := range h.views {
		isWellFormed := m.checkForm(view)
		if isWellFormed {
			wellFormed = append(wellFormed, view)
		}
	}

	// 3. Where a response says at which index it is current, compare it with the reference store at that index.
	indexed := slices.Concat(viewsWithMarkers(wellFormed), conditionsAsViews(h.writes))
	m.checkClaims(indexed)

	// 4. Find an index for each of the other reads, and check that all indexes agree with real time.
	m.checkRealTime(h.writes, slices.Concat(wellFormed...))

	if len(m.found.Violations) == 0 && m.dispute != nil {
		return []history.Violation{*m.dispute}
	}
	slices.SortStableFunc(m.found.Violations, func(a, b history.Violation) int { return cmp.Compare(a.At, b.At) })
	return m.found.Violations
}

// viewsWithMarkers returns the scans and watches whose responses end with a marker, which is a line with a log index.
func viewsWithMarkers(views [][]*Read) (marked [][]*Read) {
	for _, view := range views {
		if view[0].hasMarker() {
			marked = append(marked, view)
		}
	}
	return marked
}

// conditionsAsViews turns the conditions of each applied write into a read. The write took effect, so its conditions
// show the state at the index just before it.
func conditionsAsViews(writes []*Write) (views [][]*Read) {
	for _, w := range writes {
		if w.Index == 0 {
			continue // The write is not known to have taken effect.
		}
		var expected []Entry
		for _, a := range w.Actions {
			if a.Condition != nil {
				expected = append(expected, IndexOnly(a.Key, *a.Condition))
			}
		}
		if len(expected) > 0 {
			r := &Read{Op: w.Op, Guarantee: w.Guarantee, Entries: expected, Index: w.Index - 1}
			r.Text = w.Describe("").Text + ", so its conditions held"
			views = append(views, []*Read{r})
		}
	}
	return views
}

// violate records a violation with its evidence. The violation's time is when the last operation in the list returned.
func (m *model) violate(guarantee, summary string, evidence ...history.Op) {
	m.found.Add(history.Violation{
		Kind:      verdict.WrongResult,
		Guarantee: guarantee,
		Summary:   summary,
		At:        evidence[len(evidence)-1].Return,
		Ops:       slices.Compact(evidence), // One operation may have been passed twice in a row.
	})
}
