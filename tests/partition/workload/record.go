package workload

// This file adds the reads and writes of users to the history that package model judges after the run. A mistake that
// shows in a single response is reported here, without the model.

import (
	"slices"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// addReadToHistory adds a read, and counts it as checked. It also tells the user's generator the indexes in the read,
// from which the generator draws the conditions of later writes.
func addReadToHistory(env *run.Env, gen *generator, read *model.Read) {
	gen.remember(read.Entries)
	env.Checked(read.Guarantee, 1)
	env.Recorded.AddView(read)
}

// addWriteToHistory adds a write. An acknowledged write counts as checked, and must have a log index, because
// the model orders the writes by their indexes.
func addWriteToHistory(env *run.Env, w model.Write) {
	if w.Outcome == history.Succeeded {
		if w.Index == 0 {
			env.Violate(verdict.WrongResult, w.Guarantee, "a write was acknowledged without its index", w.Describe(""))
		}
		env.Checked(w.Guarantee, 1)
	}
	env.Recorded.AddWrite(w)
}

// addConflictToHistory adds a write that was rejected because a condition failed. Such a response names a key
// and that key's actual index, so it also counts as a read. The write must have expected another index for that key.
func addConflictToHistory(env *run.Env, gen *generator, w model.Write, actual model.Entry) {
	w.Outcome = history.Failed
	w.Text += ", whose condition failed"
	read := &model.Read{Op: w.Op, Guarantee: w.Guarantee, Entries: []model.Entry{actual}}
	addReadToHistory(env, gen, read)

	expectsOtherIndex := func(a model.Action) bool {
		return a.Key == actual.Key && a.Condition != nil && *a.Condition != actual.Index
	}
	if !slices.ContainsFunc(w.Actions, expectsOtherIndex) {
		summary := "a write was rejected for a condition that holds, or that it does not have"
		env.Violate(verdict.WrongResult, w.Guarantee, summary, w.Describe(actual.Key), read.Describe(actual.Key))
	}
	env.Recorded.AddWrite(w)
}
