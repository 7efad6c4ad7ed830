package run

import (
	"fmt"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file checks the guarantee progress: while a majority of the nodes is healthy and connected, the cluster serves
// requests. The check sends no requests itself. It watches the outcomes that the workloads' HTTP clients record in
// availability.go. It expects two things in any period of World.ProgressBound with such a majority:
//
//   - Some node of the majority acknowledges a write.
//   - Some node of the majority does not reject all its reads.

// CheckProgress checks the guarantee ten times a second, until the faults end.
func CheckProgress(r *Env) {
	countedWrites := 0
	for r.Running() {
		a := &r.availability
		a.mu.Lock()
		isHealthy, healthySince := a.isHealthy(), a.healthySince
		lastWrite, writes := a.lastWrite, a.writes
		a.mu.Unlock()

		r.Checked(history.Progress, writes-countedWrites)
		countedWrites = writes
		if isHealthy {
			// Progress is due only since the majority has existed, and since the workloads have been sending requests.
			dueSince := max(healthySince, r.writesExpectedFrom())
			r.checkReadsSucceed(dueSince)
			r.checkWritesSucceed(dueSince, lastWrite)
		}
		r.Sleep(100 * time.Millisecond)
	}
}

func (r *Env) checkReadsSucceed(dueSince time.Duration) {
	bound := r.progressBound()
	failingSince := max(dueSince, r.majorityRejectsReadsSince())
	if r.Overdue(failingSince, bound) {
		const format = "for %v, every node of a majority that was healthy and connected rejected all reads"
		r.Violate(verdict.NoProgress, history.Progress, fmt.Sprintf(format, bound))
	}
}

func (r *Env) checkWritesSucceed(dueSince time.Duration, lastWrite history.Op) {
	bound := r.progressBound()
	failingSince := max(dueSince, lastWrite.Return)
	if r.Overdue(failingSince, bound) {
		const format = "for %v, no write succeeded at any node of a majority that was healthy and connected"
		r.Violate(verdict.NoProgress, history.Progress, fmt.Sprintf(format, bound),
			lastWrite.As("the majority's last acknowledged write"),
			r.Event("its clients", "still no write acknowledged"))
	}
}

// majorityRejectsReadsSince returns since when every node of the healthy majority has rejected all reads. It returns
// history.Never if one of those nodes does not reject them.
func (r *Env) majorityRejectsReadsSince() (since time.Duration) {
	for node := range r.Size {
		if record := r.availability.of(node); !record.isOutsider {
			since = max(since, record.rejectsReadsSince())
		}
	}
	return since
}

// AllowSlowWorld gives the cluster as much time as it would get in the configuration w, until undo is called. A fault
// that slows all links needs that.
func (r *Run) AllowSlowWorld(w cluster.World) (undo func()) {
	r.slowedWorld.Store(&w)
	return func() { r.slowedWorld.Store(nil) }
}

// progressBound returns how long the cluster may make no progress, at the present speed of its links.
func (r *Env) progressBound() time.Duration {
	if slowed := r.slowedWorld.Load(); slowed != nil {
		return slowed.ProgressBound()
	}
	return r.World.ProgressBound()
}
