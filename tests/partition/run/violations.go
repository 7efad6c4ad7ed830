package run

import (
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file collects the violations that the checkers find, and decides when a violation ends the run.

// Violate reports that a guarantee was broken, with the operations that prove it. The violation's time is the return of
// the last operation in the list, or the present if there is no operation. Violate does nothing once an earlier
// violation has aborted the run.
func (e *Env) Violate(kind verdict.Kind, guarantee, summary string, ops ...history.Op) {
	wasAbortedByViolation := e.ending.Load() && e.Ctx.Err() != nil
	if wasAbortedByViolation {
		return // The abort has cut the clients' calls short, and their errors must not count against dbdb.
	}
	v := history.Violation{Kind: kind, Guarantee: guarantee, Summary: summary, At: e.Now(), Ops: ops}
	if len(ops) > 0 {
		v.At = ops[len(ops)-1].Return
	}
	e.report(v)
}

// timeAfterViolation is how long a run continues after a violation that ends it. One bug often breaks several
// guarantees, and the most telling violation may not be the first.
const timeAfterViolation = 3 * time.Second

// report adds a violation to the result, and tells Config.OnViolation if the violation is new or graver than before.
// For the first violation that ends the run, it also schedules the abort.
func (e *Env) report(v history.Violation) {
	e.mu.Lock()
	defer e.mu.Unlock()
	earlier := e.result.Violation(v.Guarantee)
	isNews := earlier == nil || v.Kind.IsGraverThan(earlier.Kind)
	if isNews && e.config.OnViolation != nil {
		e.config.OnViolation(v)
	}
	e.result.Add(v)

	if e.endsRun(v) {
		e.scheduleAbort(v)
	}
}

// scheduleAbort aborts the run after timeAfterViolation, unless an earlier violation has already arranged the abort.
// The caller holds e.mu.
func (e *Env) scheduleAbort(v history.Violation) {
	wasEnding := e.ending.Swap(true)
	if wasEnding {
		return
	}
	// The nodes' states show which node is stuck. Once Ctx is canceled, no request can reach the nodes.
	if v.Kind == verdict.NoProgress && e.Ctx.Err() == nil {
		e.startCollectingNodeStates()
	}
	time.AfterFunc(timeAfterViolation, e.abortAfterNodeStates)
}

// endsRun reports whether a violation ends the run. A cluster that is merely slow keeps running, because every other
// guarantee can still be checked.
func (e *Env) endsRun(v history.Violation) bool {
	if e.config.Until != "" {
		// The user waits for one particular guarantee to fail. A stuck cluster must still end the run, because
		// Await and Run.Exercise would otherwise wait forever.
		return v.Guarantee == e.config.Until || v.Guarantee == history.Progress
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
