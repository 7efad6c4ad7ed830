package history

import (
	"fmt"

	"dbdb/tests/verdict"
)

// This file decides whether a result passes. A guarantee does not pass merely because nothing violated it: its checker
// must also have judged some operation. Otherwise a broken workload would go unnoticed.

// The verdicts on a guarantee.
const (
	pass         = "pass"          // The checker has judged operations, and found no violation.
	Fail         = "FAIL"          // The guarantee was violated.
	notExercised = "NOT EXERCISED" // The checker should have judged operations, but got none.
	notChecked   = "not checked"   // The backend, or the selection of seeds or faults, leaves the guarantee out.
	endedEarly   = "ended early"   // The violation of another guarantee has cut the checks short.
)

// Verdict says whether the run upheld a guarantee. The verdict Fail is followed by the kind of the violation.
func (r Result) Verdict(g Guarantee) string {
	kind, isViolated := r.gravestKind(g.Name)
	needsOtherBackend := g.VirtualOnly && r.Backend != VirtualBackend
	switch {
	case isViolated:
		return fmt.Sprintf("%s (%v)", Fail, kind)
	case r.HasEndedEarly():
		return endedEarly
	case r.Checked[g.Name] > 0:
		return pass
	case r.Partial || needsOtherBackend:
		return notChecked
	default:
		return notExercised
	}
}

// Failed reports whether a guarantee was violated, or whether the run has missed a guarantee or a limit that it should
// have exercised.
func (r Result) Failed() bool {
	for _, g := range r.Guarantees() {
		v := r.Verdict(g)
		isAcceptable := v == pass || v == notChecked
		if !isAcceptable {
			return true
		}
	}
	return len(r.MissedLimits()) > 0
}

// gravestKind returns the gravest kind of violation of a guarantee, in the whole campaign or else in this run.
func (r Result) gravestKind(guarantee string) (kind verdict.Kind, isViolated bool) {
	if kind, ok := r.Violated[guarantee]; ok {
		return kind, true
	}
	if v := r.Violation(guarantee); v != nil {
		return v.Kind, true
	}
	return 0, false
}

// HasEndedEarly reports whether a violation has kept the other guarantees from being checked in full. That is so if the
// findings have ended the campaign (see verdict.Tally.IsOver), or if no run has made progress to its end.
func (r Result) HasEndedEarly() bool {
	tally := r.Tally()
	allRunsStalled := len(tally.Of(verdict.NoProgress)) == tally.Runs
	return tally.IsOver() || allRunsStalled
}

// Tally counts the runs behind the result, with their findings: all runs of a campaign, or else this one run.
func (r Result) Tally() verdict.Tally {
	tally := r.Campaign
	isSingleRun := tally.Runs == 0
	if isSingleRun {
		tally.Add(r.Finding()) // A nil finding counts as a run that has passed.
	}
	// The summary also counts the "simulations of Raft alone".
	tally.Unit = "simulations of whole nodes"
	if r.Backend == ProcessesBackend {
		tally.Unit = "runs on real processes"
	}
	return tally
}

// Finding summarizes the run's first violation, which PutGravestFirst has made the gravest. It returns nil if nothing
// was violated.
func (r Result) Finding() *verdict.Finding {
	if len(r.Violations) == 0 {
		return nil
	}
	v := r.Violations[0]
	return &verdict.Finding{Kind: v.Kind, Summary: v.Guarantee + ": " + v.Summary, Rerun: r.Rerun, Seed: r.Seed}
}

// Exercised counts the guarantees whose checkers have judged an operation.
func (r Result) Exercised() Share {
	share := Share{Total: len(r.Guarantees())}
	for _, g := range r.Guarantees() {
		if r.Checked[g.Name] > 0 {
			share.Covered++
		}
	}
	return share
}
