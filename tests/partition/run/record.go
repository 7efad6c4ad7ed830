package run

import (
	"errors"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
)

// This file records what has happened in a run, for its report: the operations, the faults, and how much was checked.
// violations.go records what went wrong.

// Record runs a call of the Go client, and returns it as an operation with its times and its outcome. Record also
// checks the form of the call's error, and adds the operation to the report's charts.
func (r *Env) Record(clientName string, call func() error) history.Op {
	op := history.Op{Client: clientName, Call: r.Now()}
	err := call()
	op.Return = r.Now()
	switch {
	case err == nil:
		op.Outcome = history.Succeeded
	case errors.Is(err, client.ErrOutcomeUnknown):
		op.Outcome = history.Unknown
	default:
		op.Outcome = history.Failed
	}
	r.checkError(op, err)
	r.addSample(history.Sample{Op: op, Retried: true})
	return op
}

// Event returns an operation that happens now and takes no time, such as the arrival of a watch event. A checker can
// then cite the event as evidence.
func (r *Env) Event(clientName, format string, args ...any) history.Op {
	now := r.Now()
	op := history.Op{Client: clientName, Call: now, Return: now, Outcome: history.Succeeded}
	return op.As(format, args...)
}

// Chart adds a response to the report's charts of latency and errors.
func (c *HTTPClient) Chart(resp Response) { c.addSample(history.Sample{Op: resp.Op}) }

// ChartTimed adds a request to the report's chart of latency, together with the time that the request was allowed.
func (r *Env) ChartTimed(op history.Op, bound time.Duration) {
	r.addSample(history.Sample{Op: op, Bound: bound})
}

func (r *Env) addSample(s history.Sample) {
	if r.faultsEnded.Load() {
		return // The workloads' many final reads would dwarf the rest of the chart.
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples = append(r.samples, s)
}

// Checked counts operations that a guarantee's checker has judged. A guarantee whose count stays at 0 does not pass.
func (r *Env) Checked(guarantee string, ops int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Checked[guarantee] += ops
}

// Reach records that a request has run into one of dbdb's limits. A long campaign of seeds must reach every limit.
func (r *Env) Reach(limit history.Limit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Reached[limit] = true
}

// AddFault records a fault that has affected the given nodes from begin until now.
func (r *Run) AddFault(name string, nodes []int, begin time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Faults = append(r.result.Faults, history.Span{Name: name, Nodes: nodes, From: begin, To: r.Now()})
}
