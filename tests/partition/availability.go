package partition

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/kvstore/api"
)

// availability tracks when writes were required to succeed, and when they did.
type availability struct {
	mu           sync.Mutex
	healthySince time.Duration
	outages      []span // the last one has no end while there is no healthy majority
	lastWrite    op     // acknowledged
	writes       int
	leaders      []span
	term         string
	nodes        []nodeAvailability

	longestStall atomic.Int64              // see measureStalls
	probeDue     atomic.Pointer[time.Time] // when its current probe should end
}

type nodeAvailability struct {
	lastSuccess, lastFailure op            // of writes sent to this node
	runningSince             time.Duration // never while it is paused
}

// wrote records the response to a raw client's write.
func (a *availability) wrote(node int, resp response) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if resp.Outcome != succeeded {
		a.nodes[node].lastFailure = resp.op
		return
	}
	a.nodes[node].lastSuccess, a.lastWrite = resp.op, resp.op
	a.writes++
	var leader int
	if _, err := fmt.Sscanf(resp.header.Get("Dbdb-Leader"), "node%d", &leader); err != nil {
		return
	}
	if term := resp.header.Get("Dbdb-Term"); term != a.term {
		a.term, a.leaders = term, append(a.leaders, span{Name: "term " + term, Nodes: []int{leader - 1}, From: resp.Return})
	}
	a.leaders[len(a.leaders)-1].To = resp.Return
}

// beginAt records when the workloads begin. The checkers expect no earlier write.
func (a *availability) beginAt(now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.healthySince = now
}

func (a *availability) isHealthy() bool {
	return len(a.outages) == 0 || a.outages[len(a.outages)-1].To != never
}

func (a *availability) setHealthy(healthy bool, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case healthy == a.isHealthy():
	case healthy:
		a.healthySince, a.outages[len(a.outages)-1].To = now, now
	default:
		a.outages = append(a.outages, span{From: now, To: never})
	}
}

func (a *availability) setPaused(node int, paused bool, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.nodes[node].runningSince = now
	if paused {
		a.nodes[node].runningSince = never
	}
}

func (a *availability) of(node int) nodeAvailability {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.nodes[node]
}

// lastLeader returns the node that led when a write last succeeded.
func (a *availability) lastLeader() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.leaders) == 0 {
		return 0
	}
	return a.leaders[len(a.leaders)-1].Nodes[0]
}

// committedSince reports whether a write that began after this time has been acknowledged.
func (a *availability) committedSince(at time.Duration) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lastWrite.Call > at
}

func (a *availability) spans(end time.Duration) (leaders, outages []span) {
	a.setHealthy(true, end)
	return a.leaders, a.outages
}

// overdue reports whether a bound has passed. It extends the bound if the test machine has stalled.
func (r *run) overdue(since, bound time.Duration) bool {
	elapsed := r.now() - since
	// The probe may still be stuck, or not have run yet since the machine woke up.
	var ongoing time.Duration
	if due := r.availability.probeDue.Load(); due != nil {
		ongoing = time.Since(*due)
	}
	return elapsed > bound+2*max(ongoing, time.Duration(r.availability.longestStall.Load()))
}

// measureStalls tracks the longest time for which this machine's timers or disk did not respond.
func (r *run) measureStalls(dir string) {
	const interval = 100 * time.Millisecond
	file, err := os.Create(filepath.Join(dir, "standstill"))
	if err != nil {
		return
	}
	defer file.Close()
	defer r.availability.probeDue.Store(nil)
	for page := make([]byte, 4096); r.ctx.Err() == nil; {
		due := time.Now().Add(interval)
		r.availability.probeDue.Store(&due)
		time.Sleep(interval)
		if _, err := file.WriteAt(page, 0); err == nil && file.Sync() == nil {
			longest := &r.availability.longestStall
			longest.Store(max(longest.Load(), int64(time.Since(due))))
		}
	}
}

// checkProgress requires the raw users' writes to succeed while a majority is healthy.
func checkProgress(r *run) {
	a := &r.availability
	for counted := 0; r.running(); r.sleep(100 * time.Millisecond) {
		a.mu.Lock()
		healthy, since, last, writes := a.isHealthy(), a.healthySince, a.lastWrite, a.writes
		a.mu.Unlock()
		r.checked(progress, writes-counted)
		bound := cmp.Or(r.slowedWorld.Load(), &r.world).progressBound()
		if healthy && r.overdue(max(since, last.Return), bound) {
			r.violate(progress, fmt.Sprintf("no write succeeded for %v, although a majority was healthy and connected", bound),
				last.as("the last acknowledged write"), r.event("all clients", "still no write acknowledged"))
		}
		counted = writes
	}
}

// pollStatus compares each node's summary, as dbdb status prints it, with the writes sent to that node.
func pollStatus(r *run) {
	statusBound := r.world.progressBound() // how long a node's status may contradict its clients
	concurrently(r.size, func(node int) {
		c := r.newHTTPClient(status, "operator", node, time.Second)
		var first op // the first poll since the verdict last changed
		for wasBad := false; r.running(); r.sleep(time.Second) {
			resp := c.send(http.MethodGet, "/v1/cluster", "")
			var report struct{ Summary api.Summary }
			if resp.Outcome != succeeded || json.Unmarshal([]byte(resp.body), &report) != nil {
				first = op{}
				continue
			}
			polled, bad := resp.as("status → %s", report.Summary.Text), report.Summary.Level == "bad"
			if first == (op{}) || bad != wasBad {
				first, wasBad = polled, bad
			}
			writes := r.availability.of(node)
			r.checked(status, 1)
			switch {
			case !bad && r.overdue(max(first.Return, writes.lastSuccess.Return), statusBound):
				r.violate(status, fmt.Sprintf("for %v, a node reported a working cluster while all its writes failed", statusBound), writes.lastFailure, polled)
			case bad && r.overdue(max(first.Return, writes.lastFailure.Return), statusBound):
				r.violate(status, fmt.Sprintf("for %v, a node reported an unavailable cluster while all its writes succeeded", statusBound), writes.lastSuccess, polled)
			}
		}
	})
}
