package model

// This file rebuilds the Raft log, as far as clients have seen it.
//
// The response to a write usually has the write's log index. If the response was lost, a read can supply the index: no
// two writes give a key the same value, and a read shows each value with the index of the write that set it.

import (
	"slices"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// keyValue identifies the write that gave a key a value. Only the empty value is not unique.
type keyValue struct{ key, value string }

// rebuildLog returns the writes by their log indexes. It sets the Index of each write whose index only a read shows.
func (m *model) rebuildLog(h *History) map[uint64]*Write {
	log := map[uint64]*Write{}
	writeOf := map[keyValue]*Write{}
	for _, w := range h.writes {
		if w.Index != 0 {
			m.addToLog(log, w)
		}
		for _, a := range w.Actions {
			writeOf[keyValue{a.Key, a.Value}] = w
		}
	}
	reads := slices.Concat(h.views...)
	for _, r := range reads {
		for _, e := range r.Entries {
			w := writeOf[keyValue{e.Key, e.Value}]
			// The empty value is not unique, and a missing key has no write's index.
			identifiesWrite := w != nil && e.Value != "" && e.Index != 0
			if identifiesWrite && e.Index != w.Index {
				m.learnOrRejectIndex(h, log, w, r, e)
			}
		}
	}
	return log
}

// learnOrRejectIndex handles a read r that shows the value of the write w, at an index that w is not known to have. If
// the write's index was unknown, the write enters the log. If the write has failed or has another index, then the write
// or the read is wrong.
func (m *model) learnOrRejectIndex(h *History, log map[uint64]*Write, w *Write, r *Read, shown Entry) {
	switch {
	case w.Outcome == history.Failed:
		m.found.Add(history.Violation{
			Kind:      verdict.WrongResult,
			Guarantee: w.Guarantee,
			Summary:   "a write that was reported as failed took effect",
			At:        min(w.Return, r.Return), // The violation then precedes the mismatches that it causes.
			Ops:       []history.Op{w.Describe(shown.Key), r.Describe(shown.Key)},
		})
	case w.Index == 0:
		w.Index = shown.Index
		m.addToLog(log, w)
	case log[shown.Index] == nil:
		h.AppliedTwice.Store(true)
		summary := "a write was applied twice, or reported with a wrong index"
		m.violate(w.Guarantee, summary, w.Describe(shown.Key), r.Describe(shown.Key))
	default:
		// Another write has the shown index, so the read is wrong. Its comparison with the reference store finds that.
	}
}

// addToLog puts a write at its index. It reports a violation if another write is already there.
func (m *model) addToLog(log map[uint64]*Write, w *Write) {
	if other := log[w.Index]; other != nil {
		m.violate(history.Linearizability, "two writes have the same log index", other.Describe(""), w.Describe(""))
		return
	}
	log[w.Index] = w
}
