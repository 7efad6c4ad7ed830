package run

import (
	"errors"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
)

// This file records what has happened in a run, for its report: the operations, the faults, and how much was checked.
// violations.go records what went wrong.

// Record runs a call of the Go client, and returns it as an operation with its times and its outcome. Record also adds
// the operation to the report's charts, and reports a violation if the call's error is ambiguous (see clienterrors.go).
func (e *Env) Record(clientName string, call func() error) history.Op {
	op := history.Op{Client: clientName, Call: e.Now()}
	err := call()
	op.Return = e.Now()
	op.Outcome = outcomeOfCall(err)
	e.checkError(op, err)
	e.addSample(history.Sample{Op: op, Retried: true})
	return op
}

// outcomeOfCall returns what the error of a call of the Go client says about the call's effect.
func outcomeOfCall(err error) history.Outcome {
	switch {
	case err == nil:
		return history.Succeeded
	case errors.Is(err, client.ErrOutcomeUnknown):
		return history.Unknown
	default:
		return history.Failed
	}
}

// Event returns an operation that happens now and takes no time, such as the arrival of a watch event. A checker can
// then cite the event as evidence.
func (e *Env) Event(clientName, format string, args ...any) history.Op {
	now := e.Now()
	op := history.Op{Client: clientName, Call: now, Return: now, Outcome: history.Succeeded}
	return op.As(format, args...)
}

// Chart adds a response to the report's charts of latency and errors.
func (c *HTTPClient) Chart(resp Response) { c.addSample(history.Sample{Op: resp.Op}) }

// ChartWithBound adds a request to the report's chart of latency, together with the longest time that the guarantee
// "latency" allows for the request.
func (e *Env) ChartWithBound(op history.Op, bound time.Duration) {
	e.addSample(history.Sample{Op: op, Bound: bound})
}

// addSample keeps a sample for the charts, unless the faults have ended.
func (e *Env) addSample(s history.Sample) {
	if e.faultsEnded.Load() {
		return // The workloads' many final reads would dwarf the rest of the chart.
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.samples = append(e.samples, s)
}

// Checked counts operations that a guarantee's checker has judged. A guarantee whose count stays at 0 does not pass.
func (e *Env) Checked(guarantee string, ops int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.result.Checked[guarantee] += ops
}

// Reach records that a request has run into one of dbdb's limits. A long campaign of seeds must reach every limit.
func (e *Env) Reach(limit history.Limit) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.result.Reached[limit] = true
}

// AddFault records a fault that has affected the given nodes from begin until now.
func (r *Run) AddFault(name string, nodes []int, begin time.Duration) {
	fault := history.Span{Name: name, Nodes: nodes, From: begin, To: r.Now()}
	if r.OnFault != nil {
		r.OnFault(fault)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Faults = append(r.result.Faults, fault)
}
