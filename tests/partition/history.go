package partition

import (
	"errors"
	"fmt"
	"time"

	"dbdb/httpapi/client"
)

// outcome is what a client knows about its operation.
type outcome string

const (
	succeeded outcome = "ok"
	failed    outcome = "failed" // it had no effect
	unknown   outcome = "unknown"
)

// op is one operation of a client. Its times are since the start of the run, on one clock.
type op struct {
	Client       string
	Text         string
	Call, Return time.Duration
	Outcome      outcome
}

func (o op) String() string {
	returned := fmt.Sprintf("%.3f", o.Return.Seconds())
	if o.Return == never {
		returned = "never"
	}
	return fmt.Sprintf("%8.3f to %8s  %-22s %s (%s)", o.Call.Seconds(), returned, o.Client, o.Text, o.Outcome)
}

// as returns the operation with a description.
func (o op) as(format string, args ...any) op {
	o.Text = fmt.Sprintf(format, args...)
	return o
}

// violation is the evidence that a guarantee was broken.
type violation struct {
	Guarantee string
	Summary   string
	At        time.Duration
	Ops       []op   // that contradict each other
	Stacks    string // of a panic, or of leaked goroutines
	Steps     string // a diagram of what the nodes did before the violation
	Logs      []string
}

// maxPrintedOps keeps a failure on one screen. The report has all operations.
const maxPrintedOps = 6

func (v violation) lastOps() []op { return lastOf(v.Ops, maxPrintedOps) }

// sample is what the report's charts need of an operation.
type sample struct {
	end, latency time.Duration
	outcome      outcome
	retried      bool // by the Go client
}

func (r *run) now() time.Duration { return time.Since(r.begin) }

// event returns an operation that takes no time, such as the arrival of a watch event.
func (r *run) event(clientName, format string, args ...any) op {
	now := r.now()
	return op{Client: clientName, Call: now, Return: now, Outcome: succeeded}.as(format, args...)
}

// record times a call of the Go client.
func (r *run) record(clientName string, call func() error) op {
	o := op{Client: clientName, Call: r.now(), Outcome: succeeded}
	err := call()
	o.Return = r.now()
	if errors.Is(err, client.ErrOutcomeUnknown) {
		o.Outcome = unknown
	} else if err != nil {
		o.Outcome = failed
	}
	r.checkError(o, err)
	r.addSample(o, true)
	return o
}

func (r *run) addSample(o op, retried bool) {
	if r.over.Load() { // the burst of final reads would flatten the chart
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples = append(r.samples, sample{o.Return, o.Return - o.Call, o.Outcome, retried})
}

// checked counts operations that a guarantee's checker has judged.
func (r *run) checked(guarantee string, ops int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Checked[guarantee] += ops
}

// violate reports a violation. The time of the violation is that of the last operation.
func (r *run) violate(guarantee, summary string, ops ...op) {
	v := violation{Guarantee: guarantee, Summary: summary, At: r.now(), Ops: ops}
	if len(ops) > 0 {
		v.At = ops[len(ops)-1].Return
	}
	r.report(v)
}

// timeAfterViolation is how long a run continues after a violation, under the same fault. One bug often breaks several
// guarantees, and the most telling one may not be the first.
const timeAfterViolation = 3 * time.Second

func (r *run) report(v violation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.add(v)
	endsRun := *until == "" || v.Guarantee == *until || v.Guarantee == progress
	if endsRun && !r.ending.Swap(true) {
		time.AfterFunc(timeAfterViolation, r.abort)
	}
}
