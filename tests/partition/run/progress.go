package run

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"dbdb/kvstore/api"
	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

// This file checks the guarantees progress and status against the record in availability.go.

// CheckProgress requires the raw users' writes and reads to succeed at some node of a healthy majority.
func CheckProgress(r *Env) {
	a := &r.availability
	for counted := 0; r.Running(); r.Sleep(100 * time.Millisecond) {
		a.mu.Lock()
		healthy, since, last, writes := a.isHealthy(), a.healthySince, a.lastWrite, a.writes
		a.mu.Unlock()
		r.Checked(history.Progress, writes-counted)
		bound := cmp.Or(r.slowedWorld.Load(), &r.World).ProgressBound()
		since = max(since, r.writesExpectedFrom())
		if healthy && r.Overdue(max(since, r.majorityRejectsReadsSince()), bound) {
			r.Violate(verdict.NoProgress, history.Progress, fmt.Sprintf("for %v, every node of a majority that was healthy and connected rejected all reads", bound))
		}
		if healthy && r.Overdue(max(since, last.Return), bound) {
			r.Violate(verdict.NoProgress, history.Progress, fmt.Sprintf("for %v, no write succeeded at any node of a majority that was healthy and connected", bound),
				last.As("the majority's last acknowledged write"), r.Event("its clients", "still no write acknowledged"))
		}
		counted = writes
	}
}

// majorityRejectsReadsSince returns when the last node of the healthy majority began to reject all reads, or Never.
func (r *Env) majorityRejectsReadsSince() (since time.Duration) {
	for node := range r.Size {
		if n := r.availability.of(node); !n.isOutsider {
			since = max(since, n.rejectsReadsSince())
		}
	}
	return since
}

// AllowSlowWorld applies the progress bound of a slower world, until undo is called.
func (r *Run) AllowSlowWorld(w cluster.World) (undo func()) {
	r.slowedWorld.Store(&w)
	return func() { r.slowedWorld.Store(nil) }
}

// PollStatus compares each node's summary, as dbdb status prints it, and its readiness with the requests sent to that node.
func PollStatus(r *Env) {
	statusBound := r.World.ProgressBound() // how long a node's status may contradict its clients
	testkit.Concurrently(r.Size, func(node int) {
		c := r.NewHTTPClient(history.Status, "operator", node, time.Second)
		var first history.Op // the first poll since the verdict last changed
		unready := r.Now()   // when the node was last seen to be not ready
		for wasBad := false; r.Running(); r.Sleep(time.Second) {
			resp := c.Send(http.MethodGet, "/v1/cluster", "")
			var report struct {
				Summary api.Summary
				Ready   bool
				Nodes   []struct {
					Name    string
					Answers bool
				}
			}
			if resp.Outcome != history.Succeeded || json.Unmarshal([]byte(resp.Body), &report) != nil {
				first = history.Op{}
				unready = r.Now()
				continue
			}
			polled, bad := resp.As("status → %s", report.Summary.Text), report.Summary.Level == "bad"
			if first == (history.Op{}) || bad != wasBad {
				first, wasBad = polled, bad
			}
			if !report.Ready {
				unready = resp.Return
			}
			for _, peer := range report.Nodes {
				if peer.Answers && r.wasDownSince(peer.Name, resp.Call) {
					r.Violate(verdict.WrongResult, history.Status, "a report counted "+peer.Name+" as up, although its process had ended before the request", polled)
				}
			}
			requests := r.availability.of(node)
			expectedFrom := r.writesExpectedFrom()
			// If a node of the quorum keeps restarting, status may rightly miss it, although requests outlast each restart.
			lastTrouble := max(requests.lastFailure.Return, requests.lastRejectedRead, r.availability.lastRecovery())
			r.Checked(history.Status, 1)
			switch {
			case !bad && r.Overdue(max(first.Return, requests.lastSuccess.Return, expectedFrom), statusBound):
				summary := fmt.Sprintf("for %v, a node reported a working cluster while all its writes failed", statusBound)
				r.Violate(verdict.NoProgress, history.Status, summary, requests.lastFailure, polled)
			case r.Overdue(max(unready, requests.lastSuccess.Return, expectedFrom), statusBound):
				summary := fmt.Sprintf("for %v, a node was ready while all its writes failed", statusBound)
				r.Violate(verdict.NoProgress, history.Status, summary, requests.lastFailure, polled)
			case r.Overdue(max(unready, requests.rejectsReadsSince(), expectedFrom), statusBound):
				summary := fmt.Sprintf("for %v, a node was ready while it rejected all reads", statusBound)
				r.Violate(verdict.NoProgress, history.Status, summary, requests.rejectedReads[0], polled)
			case bad && r.Overdue(max(first.Return, lastTrouble, expectedFrom), statusBound):
				summary := fmt.Sprintf("for %v, a node reported an unavailable cluster while all its requests succeeded", statusBound)
				r.Violate(verdict.NoProgress, history.Status, summary, requests.lastSuccess, polled)
			}
		}
	})
}

// wasDownSince reports whether the named node has been down from before that time until now.
func (r *Env) wasDownSince(name string, at time.Duration) bool {
	for node := range r.Size {
		if history.NodeName(node) == name {
			since := r.availability.of(node).downSince
			return since != 0 && since < at
		}
	}
	return false
}
