package run

import (
	"context"
	"sync"
	"testing"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file starts and stops a run. The caller calls New, starts the nodes, and then calls Exercise, Stop and Finish.
// Finish is in finish.go.

// Run is one cluster under faults. It adds control of the cluster to the Env that the workloads get.
type Run struct {
	*Env
	Backend cluster.Backend
	Virtual *cluster.Virtual // the same as Backend, or nil if the run is in real time
	// OnFault, if set, is called with each fault that has ended.
	OnFault func(history.Span)

	incidents map[history.Incident]int // what Count has recorded; guarded by mu
}

// Config describes a run.
type Config struct {
	Seed  uint64
	World cluster.World
	// Until, if set, names a guarantee. The run then ends early only if that guarantee or "progress" is violated.
	Until string
	// OnViolation, if set, is called at once with the first violation of each guarantee, and with any graver violation.
	OnViolation func(history.Violation)
}

// New starts the clock of a run. It starts no node.
func New(t *testing.T, backend cluster.Backend, config Config) *Run {
	virtual, _ := backend.(*cluster.Virtual) // The result is nil for any other backend.
	env := &Env{
		Seed:    config.Seed,
		World:   config.World,
		Size:    config.World.Nodes,
		t:       t,
		backend: backend,
		virtual: virtual,
		begin:   time.Now(),
		config:  config,
		result: history.Result{
			Seed:    config.Seed,
			World:   config.World.Setup(),
			Checked: map[string]int{},
			Reached: map[history.Limit]bool{},
		},
	}
	env.Ctx, env.abort = context.WithCancel(t.Context())
	env.availability.nodes = make([]nodeAvailability, env.Size)
	return &Run{Env: env, Backend: backend, Virtual: virtual, incidents: map[history.Incident]int{}}
}

// Exercise runs the workloads, which are keyed by the names of their guarantees, while injectFaults runs. When
// injectFaults returns, the workloads make their final checks, and Exercise waits for them.
func (r *Run) Exercise(workloads map[string]func(*Env), injectFaults func()) {
	if r.World.Runs(history.Backups) {
		r.RestoreTarget = r.Backend.StartOtherCluster()
	}
	err := r.writeLastingKey()
	if err != nil {
		summary := "a healthy cluster did not accept the initial state: " + err.Error()
		r.Violate(verdict.NoProgress, history.Progress, summary)
		return
	}
	r.availability.beginAt(r.Now())

	var running sync.WaitGroup
	// If injectFaults ends the test with t.Fatal or t.Skip, these deferred calls still stop the workloads.
	defer running.Wait()
	defer r.abortAfterNodeStates()
	for _, g := range history.Guarantees() {
		workload := workloads[g.Name]
		if workload == nil || !r.shouldExercise(g) {
			continue
		}
		running.Go(func() {
			finish := r.unfinished.workloads.add(g.Name)
			defer finish()
			workload(r.Env)
		})
	}
	injectFaults()
	r.faultsEnded.Store(true)

	// If a workload hangs, reportUnfinished reports a violation. That aborts the run, and so ends the wait.
	timeToFinish := 2 * r.World.RecoveryBound()
	watchdog := time.AfterFunc(timeToFinish, r.reportUnfinished)
	defer watchdog.Stop()
	running.Wait()
}

func (r *Run) writeLastingKey() error {
	const firstNode = 0
	c := r.NewClient(firstNode, &ClientLink{NoHandicaps: true})
	_, err := c.Set(r.Ctx, LastingKey, "")
	return err
}

// shouldExercise reports whether both the backend and the run's configuration allow the workload of a guarantee.
func (r *Run) shouldExercise(g history.Guarantee) bool {
	if g.VirtualOnly && !r.IsVirtual() {
		return false
	}
	return r.World.Runs(g.Name)
}

// Stop checks the nodes' logs one last time, ends the run, and closes its clients.
func (r *Run) Stop() {
	r.checkWholeLogs()
	r.abortAfterNodeStates()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, cleanup := range r.cleanups {
		cleanup()
	}
	r.result.Duration = max(r.Now(), time.Second) // The charts divide by the duration, so it must not be 0.
}
