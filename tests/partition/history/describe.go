package history

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"dbdb/tests/verdict"
)

// This file puts a result into words, for the terminal and the HTML report.

// Name identifies the run: by the program, if it ran a store other than dbdb, or else by its backend and seed.
func (r Result) Name() string {
	if r.Program != "" {
		return r.Program
	}
	return fmt.Sprintf("%s, seed %d", r.Backend, r.Seed)
}

// Title heads the result's column in the table of verdicts. It says how much was tried, so that a reader can tell
// what a pass is worth.
func (r Result) Title() string {
	isDbdbOnProcesses := r.Backend == ProcessesBackend && r.Program == ""
	switch {
	case isDbdbOnProcesses:
		return fmt.Sprintf("%s, %v fault kinds", r.Backend, r.FaultKinds)
	case r.Campaign.Runs > 1:
		return fmt.Sprintf("%s, %d seeds", r.Backend, r.Campaign.Runs)
	default:
		return r.Name()
	}
}

// Circumstances returns the text that introduces the first violation, which must exist. A run in virtual time is short,
// so the text lists all faults until the violation. A run on real processes has too many faults, so the text names only
// the fault at the time of the violation.
func (r Result) Circumstances() string {
	at := r.Violations[0].At
	if r.Program != "" { // For a store other than dbdb, each violation lists its own faults.
		return "All times are seconds since the start, as in the list of faults"
	}
	if r.Backend != VirtualBackend {
		return "Fault at that time: " + r.FaultAt(at)
	}
	var lines string
	byBegin := func(a, b Span) int { return cmp.Compare(a.From, b.From) }
	for _, fault := range slices.SortedStableFunc(slices.Values(r.Faults), byBegin) {
		if fault.From <= at {
			lines += fmt.Sprintf("\n%8.3f to %8.3f  %s", fault.From.Seconds(), fault.To.Seconds(), fault.Name)
		}
	}
	return "Faults until then:" + cmp.Or(lines, " none")
}

// FaultAt names the fault that was active at the given time. Between faults, it says how long before that time the
// latest fault had ended.
func (r Result) FaultAt(at time.Duration) string {
	description := "none had begun"
	for _, fault := range r.Faults {
		if fault.From <= at && at <= fault.To {
			return fault.Name
		}
		if fault.To < at {
			sinceEnd := at - fault.To
			description = fmt.Sprintf("none, %.1f s after: %s", sinceEnd.Seconds(), fault.Name)
		}
	}
	return description
}

// Hint names a likely cause that the evidence cannot show, or returns "". The hint considers the violations of the
// whole campaign, because the one violation that the report shows may be a mere consequence.
func (r Result) Hint() string {
	const (
		replicasHint = "Hint: the replicas disagree. " +
			"Unless a log or a snapshot is wrong, the state machine is not deterministic.\n"
		retryHint = "Hint: a retry may have been applied twice. " +
			"Unless you have changed how retries work, the nodes may disagree\n" +
			"because the state machine, or the code that builds its commands, is not deterministic.\n"
		question = "Does it range over a map, read a clock or draw a random number?"
	)
	switch {
	case r.hasWrongResult(Replicas):
		return replicasHint + question
	case r.hasWrongResult(ExactlyOnce) && r.AppliedTwice: // A lost write also violates exactly-once.
		return retryHint + question
	default:
		return ""
	}
}

// hasWrongResult reports whether any run has violated a guarantee by a wrong result, and not merely by a delay.
func (r Result) hasWrongResult(guarantee string) bool {
	kind, isViolated := r.gravestKind(guarantee)
	return isViolated && kind == verdict.WrongResult
}
