package run

import (
	"slices"
	"time"

	"dbdb/tests/partition/history"
)

// This file records what the nemesis, which injects the faults, has done to the cluster's health. dbdb has to serve
// requests only while a majority is healthy and connected, so the checkers count their time limits from these records.
// The setters only keep the record: they do not change any node.

// SetHealthy records which nodes belong to a healthy, connected majority. An empty list begins an outage.
func (r *Run) SetHealthy(majority []int) {
	a := &r.availability
	hasMajority := len(majority) > 0
	if hasMajority {
		a.endOutage(r.Now())
	} else {
		a.beginOutage(r.Now())
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for node := range a.nodes {
		a.nodes[node].isOutsider = hasMajority && !slices.Contains(majority, node)
	}
}

// HealthySince returns since when a healthy, connected majority has existed, or history.Never during an outage.
func (r *Env) HealthySince() time.Duration {
	a := &r.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.isHealthy() {
		return history.Never
	}
	return a.healthySince
}

// beginAt records when the workloads begin, so that the checkers expect no earlier write.
func (a *availability) beginAt(now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.healthySince = now
}

// beginOutage does nothing if an outage is already ongoing.
func (a *availability) beginOutage(now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.isHealthy() {
		a.outages = append(a.outages, history.Span{From: now, To: history.Never})
	}
}

// endOutage does nothing unless an outage is ongoing.
func (a *availability) endOutage(now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.isHealthy() {
		a.healthySince = now
		a.outages[len(a.outages)-1].To = now
	}
}

// isHealthy reports whether every outage has ended. The caller holds a.mu.
func (a *availability) isHealthy() bool {
	return len(a.outages) == 0 || a.outages[len(a.outages)-1].To != history.Never
}

// lastRecovery returns when an outage last ended, even if another outage has begun since.
func (a *availability) lastRecovery() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.healthySince
}

// SetPaused records that a node has been paused or resumed.
func (r *Run) SetPaused(node int, paused bool) {
	a := &r.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	if paused {
		a.nodes[node].runningSince = history.Never
	} else {
		a.nodes[node].runningSince = r.Now()
	}
}

// RunningSince returns when a node was last resumed, or history.Never while it is paused.
func (r *Env) RunningSince(node int) time.Duration { return r.availability.of(node).runningSince }

// SetDown records whether a node is down. Call it after the node's process has ended, and again before the next process
// starts, so that the record never calls a live node down.
func (r *Run) SetDown(node int, down bool) {
	a := &r.availability
	a.mu.Lock()
	defer a.mu.Unlock()
	if down {
		a.nodes[node].downSince = r.Now()
	} else {
		a.nodes[node].downSince = 0
	}
}

// BeginBurst records that a burst of requests overloads the cluster, until end is called.
func (r *Run) BeginBurst() (end func()) {
	r.burstEnd.Store(int64(history.Never))
	return func() { r.burstEnd.Store(int64(r.Now())) }
}

// HadBurstSince reports whether a burst has overloaded the cluster at any time after at.
func (r *Env) HadBurstSince(at time.Duration) bool { return time.Duration(r.burstEnd.Load()) > at }
