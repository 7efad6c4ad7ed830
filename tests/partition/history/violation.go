package history

import (
	"time"

	"dbdb/tests/verdict"
)

// This file defines what a checker reports when it finds a guarantee broken.

// Violation is the evidence that a guarantee was broken.
type Violation struct {
	Kind      verdict.Kind  // how grave the violation is
	Guarantee string        // the name of the broken guarantee
	Summary   string        // what went wrong, in one sentence
	At        time.Duration // when it went wrong
	Ops       []Op          // the operations that together prove the violation
	Stacks    string        // the stacks of goroutines that have panicked, hung or leaked
	Steps     string        // a diagram of what the nodes did before the violation
	Logs      []string      // the nodes' log lines from around the violation

	// Only package judge, which runs a store other than dbdb, sets the remaining fields.

	// Faults describes the faults that led to the violation, in one sentence each.
	Faults []string
	// Mark is a line that the report highlights after Logs, to show where in the output the violation happened.
	Mark string
	// LaterLogs has the log lines that follow Mark.
	LaterLogs []string
}

// FaultStep is the kind of event with which the diagram in Violation.Steps shows a fault among the nodes' own actions.
const FaultStep = "fault"

// End returns the time by which all the evidence exists. That can be later than At, because Ops need not be in the
// order in which the operations returned. An operation that never returned does not count.
func (v Violation) End() time.Duration {
	end := v.At
	for _, op := range v.Ops {
		if op.Return != Never {
			end = max(end, op.Return)
		}
	}
	return end
}

// MaxPrintedOps is how many operations of a violation the terminal shows, so that a failure fits on one screen.
// The HTML report shows all operations.
const MaxPrintedOps = 6

// LastOps returns the operations that the terminal shows.
func (v Violation) LastOps() []Op { return LastOf(v.Ops, MaxPrintedOps) }

// LastOf returns the last count elements, or all elements if there are fewer.
func LastOf[T any](all []T, count int) []T {
	first := max(len(all)-count, 0)
	return all[first:]
}
