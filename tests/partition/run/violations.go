package run

import (
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file collects the violations that the checkers find, and decides when a violation ends the run.

// Violate reports that a guarantee was broken, with the operations that prove it. The violation's time is the return of
// the last operation in the list, or the present if there is no operation.
func (r *Env) Violate(kind verdict.Kind, guarantee, summary string, ops ...history.Op) {
	isAborted := r.ending.Load() && r.Ctx.Err() != nil
	if isAborted {
		return // The abort has cut the clients' calls short, and their errors must not count against dbdb.
	}
	v := history.Violation{Kind: kind, Guarantee: guarantee, Summary: summary, At: r.Now(), Ops: ops}
	if len(ops) > 0 {
		v.At = ops[len(ops)-1].Return
	}
	r.report(v)
}

// timeAfterViolation is how long a run continues after a violation that ends it. One bug often breaks several
// guarantees, and the most telling violation may not be the first.
const timeAfterViolation = 3 * time.Second

// report adds a violation to the result. For the first violation that ends the run, it also schedules the abort.
func (r *Env) report(v history.Violation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	earlier := r.result.Violation(v.Guarantee)
	isNews := earlier == nil || v.Kind.IsGraverThan(earlier.Kind)
	if isNews && r.config.OnViolation != nil {
		r.config.OnViolation(v)
	}
	r.result.Add(v)

	if !r.endsRun(v) {
		return
	}
	wasEnding := r.ending.Swap(true)
	if wasEnding {
		return
	}
	if v.Kind == verdict.NoProgress && r.Ctx.Err() == nil {
		r.startPoll() // The nodes' states show which node is stuck.
	}
	time.AfterFunc(timeAfterViolation, r.abortAfterPoll)
}

// endsRun reports whether a violation ends the run. A cluster that is merely slow keeps running, because every other
// guarantee can still be checked.
func (r *Env) endsRun(v history.Violation) bool {
	if r.config.Until != "" { // The user is waiting for one particular guarantee to fail.
		return v.Guarantee == r.config.Until || v.Guarantee == history.Progress
	}
	return v.Kind.IsGraverThan(verdict.Slower)
}

// IsEnding reports whether a violation has aborted the run, or will soon abort it.
func (r *Run) IsEnding() bool { return r.ending.Load() }

// AddLeak reports the goroutines that have outlived a run. Call it between Stop and Finish.
func (r *Run) AddLeak(stacks string) {
	r.result.Add(history.Violation{
		Kind:      verdict.NoProgress,
		Guarantee: history.Stability,
		Summary:   "goroutines were left after all nodes and clients had stopped",
		At:        r.result.Duration,
		Stacks:    stacks,
	})
}
