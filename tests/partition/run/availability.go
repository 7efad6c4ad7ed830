package run

import (
	"fmt"
	"net/http"
	"sync"
	"time"

	"dbdb/tests/partition/history"
)

// This file records whether the cluster is available, as its HTTP clients experience it. health.go adds when the
// cluster had to be available. The checkers in progress.go and status.go compare the two.

// availability is that record for the whole cluster.
type availability struct {
	mu    sync.Mutex
	nodes []nodeAvailability

	// The clients' responses set these fields.
	writes    int            // how many writes were acknowledged
	lastWrite history.Op     // the latest write that was acknowledged, unless by a node with isOutsider
	leaders   []history.Span // a span for each term in which writes were acknowledged
	term      string         // the term of the last span in leaders

	// The code that injects faults sets these fields.
	outages      []history.Span // the times without a healthy majority; an ongoing outage ends at history.Never
	healthySince time.Duration  // when the latest outage ended, or else when the workloads began
}

// nodeAvailability is the record for one node.
type nodeAvailability struct {
	// The clients' responses set these fields.
	lastSuccess, lastFailure history.Op    // the latest writes to this node with each outcome
	rejectedReads            []history.Op  // the reads that got a 503 since a read last succeeded
	lastRejectedRead         time.Duration // when a read last got a 503

	// The code that injects faults sets these fields.
	runningSince time.Duration // when the node was last resumed, or history.Never while it is paused
	downSince    time.Duration // when the node's process ended, or 0 while there is a process
	isOutsider   bool          // A healthy majority exists, but this node does not belong to it.
	hadFirewall  bool          // Connections to this node have been blocked at some time.
}

// RecordWrite records the response to a write that the client has sent to its current node.
func (c *HTTPClient) RecordWrite(resp Response) {
	a := &c.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	node := &a.nodes[c.Node]
	if resp.Outcome != history.Succeeded {
		node.lastFailure = resp.Op
		return
	}
	node.lastSuccess = resp.Op
	// The suite's clients reach even a leader behind a firewall, but its writes do not help the majority's clients.
	if !node.isOutsider {
		a.lastWrite = resp.Op
	}
	a.writes++
	a.noteLeader(resp)
}

// noteLeader extends the span of the leader that a response names, or begins a new span. The caller holds a.mu.
func (a *availability) noteLeader(resp Response) {
	var number int
	if _, err := fmt.Sscanf(resp.Header.Get(leaderHeader), "node%d", &number); err != nil {
		return // The response names no leader.
	}
	leader := number - 1 // Node 0 has the name node1.
	if term := resp.Header.Get(termHeader); term != a.term {
		a.term = term
		a.leaders = append(a.leaders, history.Span{Name: "term " + term, Nodes: []int{leader}, From: resp.Return})
	}
	a.leaders[len(a.leaders)-1].To = resp.Return
}

// RecordRead records the response to a linearizable read. Reads are tracked apart from writes, because a follower uses
// separate connections to its leader for the two, and either connection can fail alone.
func (c *HTTPClient) RecordRead(resp Response) {
	a := &c.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	node := &a.nodes[c.Node]
	switch {
	case resp.Outcome == history.Succeeded:
		node.rejectedReads = nil
	case resp.Status == http.StatusServiceUnavailable:
		node.lastRejectedRead = resp.Return
		node.rejectedReads = append(node.rejectedReads, resp.As("%s → 503 %s", resp.Text, resp.Code()))
	}
}

// minRejectedReads is how many reads in a row a node must reject before it counts as rejecting all reads.
const minRejectedReads = 3

// rejectsReadsSince returns when the node began to reject all reads, or history.Never if it does not reject them.
func (n nodeAvailability) rejectsReadsSince() time.Duration {
	if len(n.rejectedReads) < minRejectedReads {
		return history.Never
	}
	return n.rejectedReads[0].Return
}

// of returns a copy of a node's record.
func (a *availability) of(node int) nodeAvailability {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.nodes[node]
}

// LastLeader returns the node that led when a write last succeeded. Before the first write, it returns node 0.
func (r *Run) LastLeader() int {
	a := &r.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.leaders) == 0 {
		return 0
	}
	latest := a.leaders[len(a.leaders)-1]
	return latest.Nodes[0]
}

// CommittedSince reports whether the latest acknowledged write began after the given time.
func (r *Env) CommittedSince(at time.Duration) bool {
	a := &r.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lastWrite.Call > at
}

// spans returns the leaders and the outages of a run that has stopped at the time end.
func (a *availability) spans(end time.Duration) (leaders, outages []history.Span) {
	a.endOutage(end)
	return a.leaders, a.outages
}
