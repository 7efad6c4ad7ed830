package history

import (
	"fmt"
	"time"
)

// This file defines an operation, the unit from which every history and all evidence is built.

// Op is one operation of a client. All times of a run count from its start, on one clock, so a checker can tell
// whether one operation returned before another was called.
type Op struct {
	Client string // who made the request, such as "waiters at node2"
	Text   string // what the client asked and got, for a human reader
	// Call is when the client began the request, and Return is when it got the response or gave up.
	Call, Return time.Duration
	Outcome      Outcome
}

// Never is later than any time in a run. It stands for the end of something that has not ended, such as a request that
// hangs.
const Never = 1000 * time.Hour

// Outcome is what a client knows about the effect of its operation.
type Outcome string

const (
	Succeeded Outcome = "ok"      // The cluster has processed the operation.
	Failed    Outcome = "failed"  // The operation had no effect.
	Unknown   Outcome = "unknown" // The operation may have taken effect, or may still do so.
	Hanging   Outcome = "hangs"   // The client was still waiting when the run gave up.
)

// As returns a copy of the operation with another Text. A checker uses it to describe the operation as evidence, as in
// op.As("read %s → %s", key, value).
func (o Op) As(format string, args ...any) Op {
	o.Text = fmt.Sprintf(format, args...)
	return o
}

// TextAndOutcome returns Text, and adds the outcome unless the operation has succeeded. A wrong read has succeeded too,
// and "ok" would seem to approve of its result.
func (o Op) TextAndOutcome() string {
	if o.Outcome == Succeeded {
		return o.Text
	}
	return fmt.Sprintf("%s (%s)", o.Text, o.Outcome)
}

// String formats the operation as a row of a table, with its times in seconds.
func (o Op) String() string {
	returned := fmt.Sprintf("%.3f", o.Return.Seconds())
	if o.Return == Never {
		returned = "never"
	}
	return fmt.Sprintf("%8.3f to %8s  %-22s %s", o.Call.Seconds(), returned, o.Client, o.TextAndOutcome())
}

// NodeName returns the name of a node. Nodes are numbered from 0, but their names begin at node1.
func NodeName(node int) string { return fmt.Sprint("node", node+1) }
