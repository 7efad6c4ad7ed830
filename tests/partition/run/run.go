package run

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file is the life of a run. The caller calls New, starts the nodes, and then calls Exercise, Stop and Finish.

// Run is one cluster under faults. It adds control of the cluster to the Env that the workloads get.
type Run struct {
	*Env
	Backend cluster.Backend
	Virtual *cluster.Virtual // the same as Backend, or nil if the run is in real time
}

// Config describes a run.
type Config struct {
	Seed  uint64
	World cluster.World
	// Until, if set, names a guarantee. The run then ends early only if that guarantee or progress is violated.
	Until string
	// OnViolation, if set, is called at once with the first violation of each guarantee, and with any graver violation.
	OnViolation func(history.Violation)
}

// New starts the clock of a run. It starts no node.
func New(t *testing.T, backend cluster.Backend, config Config) *Run {
	virtual, _ := backend.(*cluster.Virtual)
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
	return &Run{Env: env, Backend: backend, Virtual: virtual}
}

// Exercise runs the workloads, which are keyed by the names of their guarantees, while injectFaults runs. When
// injectFaults returns, the workloads make their final checks, and Exercise waits for them.
func (r *Run) Exercise(workloads map[string]func(*Env), injectFaults func()) {
	if r.World.Runs(history.Backups) {
		r.RestoreTarget = r.Backend.StartOtherCluster()
	}
	c := r.NewClient(0, &Link{NoHandicaps: true})
	_, err := c.Set(r.Ctx, LastingKey, "")
	if err != nil {
		summary := "a healthy cluster did not accept the initial state: " + err.Error()
		r.Violate(verdict.NoProgress, history.Progress, summary)
		return
	}
	r.availability.beginAt(r.Now())

	var running sync.WaitGroup
	// If injectFaults ends the test with t.Fatal or t.Skip, these deferred calls still stop the workloads.
	defer running.Wait()
	defer r.abortAfterPoll()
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

	timeout := time.AfterFunc(2*r.World.RecoveryBound(), r.reportUnfinished)
	defer timeout.Stop()
	running.Wait()
}

// shouldExercise reports whether both the backend and the world allow the workload of a guarantee.
func (r *Run) shouldExercise(g history.Guarantee) bool {
	if g.VirtualOnly && !r.IsVirtual() {
		return false
	}
	return r.World.Runs(g.Name)
}

// Stop checks the nodes' logs one last time, ends the run, and closes its clients.
func (r *Run) Stop() {
	fromStart := make([]int, r.Size)
	r.checkLogs(fromStart)
	r.abortAfterPoll()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, cleanup := range r.cleanups {
		cleanup()
	}
	r.result.Duration = max(r.Now(), time.Second) // The charts divide by the duration.
}

// Finish checks the recorded reads and writes against the model, and returns the result. The run must have stopped.
func (r *Run) Finish() history.Result {
	result := r.result
	result.Buckets = history.Summarize(r.samples, result.Duration)
	result.Leaders, result.Outages = r.availability.spans(result.Duration)

	// Among equally grave violations, those of the model come first, because they name the operations at which things
	// began to go wrong.
	reported := result.Violations
	slices.SortFunc(reported, func(a, b history.Violation) int { return rank(a) - rank(b) })
	result.Violations = r.Recorded.Check()
	for _, v := range reported {
		result.Add(v)
	}
	for k := range result.Violations {
		v := &result.Violations[k]
		v.Logs = r.logsAround(v)
	}
	result.PutGravestFirst()
	return result
}

// rank orders violations as the report orders their guarantees, except that progress comes first. A cluster that is
// stuck explains why keys do not expire, or why watches lag.
func rank(v history.Violation) int {
	if v.Guarantee == history.Progress {
		return -1
	}
	return slices.IndexFunc(history.Guarantees(), func(g history.Guarantee) bool { return g.Name == v.Guarantee })
}

// ShowProgress prints a line after each interval, until the faults end. A run in real time would otherwise be silent
// for minutes.
func (r *Run) ShowProgress(interval time.Duration) {
	for {
		r.Sleep(interval)
		if !r.Running() {
			return
		}
		r.mu.Lock()
		faults, operations := len(r.result.Faults), len(r.samples)
		r.mu.Unlock()
		fmt.Fprintf(os.Stderr, "processes: %.0f s, %d faults, %d operations\n", r.Now().Seconds(), faults, operations)
	}
}
