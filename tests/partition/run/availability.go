package run

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"dbdb/tests/partition/history"
)

// availability tracks when writes were required to succeed, and when they did.
type availability struct {
	mu           sync.Mutex
	healthySince time.Duration
	outages      []history.Span // the last one has no end while there is no healthy majority
	lastWrite    history.Op     // acknowledged by a node of a healthy majority
	writes       int
	leaders      []history.Span
	term         string
	nodes        []nodeAvailability
}

type nodeAvailability struct {
	lastSuccess, lastFailure history.Op   // of writes sent to this node
	rejectedReads            []history.Op // the linearizable reads that got a 503 since one last succeeded
	lastRejectedRead         time.Duration
	runningSince             time.Duration // never while it is paused
	downSince                time.Duration // 0 unless its process has ended
	isOutsider               bool          // a healthy majority exists, but this node belongs to none
	hadFirewall              bool          // see NoteFirewall
}

// Wrote records the response to a write, which shows whether the cluster is available.
func (c *HTTPClient) Wrote(resp Response) {
	a, node := &c.availability, c.Node
	a.mu.Lock()
	defer a.mu.Unlock()
	if resp.Outcome != history.Succeeded {
		a.nodes[node].lastFailure = resp.Op
		return
	}
	a.nodes[node].lastSuccess = resp.Op
	// The suite's clients reach even a leader behind a firewall, but its writes do not help the majority's clients.
	if !a.nodes[node].isOutsider {
		a.lastWrite = resp.Op
	}
	a.writes++
	var leader int
	if _, err := fmt.Sscanf(resp.Header.Get("Dbdb-Leader"), "node%d", &leader); err != nil {
		return
	}
	if term := resp.Header.Get("Dbdb-Term"); term != a.term {
		a.term = term
		a.leaders = append(a.leaders, history.Span{Name: "term " + term, Nodes: []int{leader - 1}, From: resp.Return})
	}
	a.leaders[len(a.leaders)-1].To = resp.Return
}

// HasRead records the response to a linearizable read. A follower needs another connection for reads than for writes.
func (c *HTTPClient) HasRead(resp Response) {
	a := &c.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	node := &a.nodes[c.Node]
	if resp.Outcome == history.Succeeded {
		node.rejectedReads = nil
	} else if resp.Status == http.StatusServiceUnavailable {
		node.lastRejectedRead = resp.Return
		node.rejectedReads = append(node.rejectedReads, resp.As("%s → 503 %s", resp.Text, resp.Code()))
	}
}

// rejectsReadsSince returns when a node began to reject all reads. It returns Never if too few reads show that.
func (n nodeAvailability) rejectsReadsSince() time.Duration {
	if len(n.rejectedReads) < 3 {
		return history.Never
	}
	return n.rejectedReads[0].Return
}

// beginAt records when the workloads begin. The checkers expect no earlier write.
func (a *availability) beginAt(now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.healthySince = now
}

func (a *availability) isHealthy() bool {
	return len(a.outages) == 0 || a.outages[len(a.outages)-1].To != history.Never
}

// lastRecovery returns when the latest outage ended.
func (a *availability) lastRecovery() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.healthySince
}

// HealthySince returns since when a healthy, connected majority exists, or Never if there is none.
func (r *Env) HealthySince() time.Duration {
	a := &r.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.isHealthy() {
		return history.Never
	}
	return a.healthySince
}

func (a *availability) setHealthy(healthy bool, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case healthy == a.isHealthy():
	case healthy:
		a.healthySince = now
		a.outages[len(a.outages)-1].To = now
	default:
		a.outages = append(a.outages, history.Span{From: now, To: history.Never})
	}
}

// SetPaused records whether a node is paused.
func (r *Run) SetPaused(node int, paused bool) {
	a := &r.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	a.nodes[node].runningSince = r.Now()
	if paused {
		a.nodes[node].runningSince = history.Never
	}
}

// SetDown records that a node's process has ended, or is about to start.
func (r *Run) SetDown(node int, down bool) {
	a := &r.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	a.nodes[node].downSince = 0
	if down {
		a.nodes[node].downSince = r.Now()
	}
}

// SetHealthy records which nodes belong to a healthy, connected majority. There may be none.
func (r *Run) SetHealthy(nodes []int) {
	a := &r.availability
	a.setHealthy(len(nodes) > 0, r.Now())
	a.mu.Lock()
	defer a.mu.Unlock()
	for node := range a.nodes {
		a.nodes[node].isOutsider = len(nodes) > 0 && !slices.Contains(nodes, node)
	}
}

// RunningSince returns when a node was last resumed, or Never while it is paused.
func (r *Env) RunningSince(node int) time.Duration { return r.availability.of(node).runningSince }

func (a *availability) of(node int) nodeAvailability {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.nodes[node]
}

// BeginBurst records that a drill overloads the cluster, until end is called.
func (r *Run) BeginBurst() (end func()) {
	r.burstEnd.Store(int64(history.Never))
	return func() { r.burstEnd.Store(int64(r.Now())) }
}

// HadBurstSince reports whether a drill has overloaded the cluster at any time since then.
func (r *Env) HadBurstSince(at time.Duration) bool { return time.Duration(r.burstEnd.Load()) > at }

// LastLeader returns the node that led when a write last succeeded.
func (r *Run) LastLeader() int {
	a := &r.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.leaders) == 0 {
		return 0
	}
	return a.leaders[len(a.leaders)-1].Nodes[0]
}

// CommittedSince reports whether a write that began after this time has been acknowledged.
func (r *Env) CommittedSince(at time.Duration) bool {
	a := &r.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lastWrite.Call > at
}

func (a *availability) spans(end time.Duration) (leaders, outages []history.Span) {
	a.setHealthy(true, end)
	return a.leaders, a.outages
}
