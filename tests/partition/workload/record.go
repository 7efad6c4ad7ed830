package workload

// This file adds the reads and writes of users to the history that package model judges after the run. It checks at
// once only what a single response can get wrong by itself.

import (
	"slices"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// recordRead adds a read to the history. The user's generator remembers the indexes in the read, for later conditions.
func recordRead(r *run.Env, gen *generator, read *model.Read) {
	gen.remember(read.Entries)
	r.Checked(read.Guarantee, 1)
	r.Recorded.AddView(read)
}

// recordWrite adds a write to the history. If the write was acknowledged, its response must have had a log index.
func recordWrite(r *run.Env, w model.Write) {
	if w.Outcome == history.Succeeded {
		if w.Index == 0 {
			r.Violate(verdict.WrongResult, w.Guarantee, "a write was acknowledged without its index", w.Describe(""))
		}
		r.Checked(w.Guarantee, 1)
	}
	r.Recorded.AddWrite(w)
}

// recordConflict adds a write to the history that was rejected because a condition failed. Such a response names a key
// and that key's actual index, so it also counts as a read. The write must have expected another index for that key.
func recordConflict(r *run.Env, gen *generator, w model.Write, actual model.Entry) {
	w.Outcome = history.Failed
	w.Text += ", whose condition failed"
	read := &model.Read{Op: w.Op, Guarantee: w.Guarantee, Entries: []model.Entry{actual}}
	recordRead(r, gen, read)

	expectsOtherIndex := func(a model.Action) bool {
		return a.Key == actual.Key && a.Condition != nil && *a.Condition != actual.Index
	}
	if !slices.ContainsFunc(w.Actions, expectsOtherIndex) {
		summary := "a write was rejected for a condition that holds, or that it does not have"
		r.Violate(verdict.WrongResult, w.Guarantee, summary, w.Describe(actual.Key), read.Describe(actual.Key))
	}
	r.Recorded.AddWrite(w)
}
