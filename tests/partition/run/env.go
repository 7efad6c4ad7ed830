package run

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/verdict"
)

// This file defines the environment of a workload, and its clock. The other files of the package add methods to Env.

// Env is what a workload gets of its run: the clock, clients, and a place for its verdicts. Like a real application, a
// workload cannot change the nodes or the links between them, and is not told which faults there are.
type Env struct {
	Seed  uint64
	World cluster.World   // the configuration that the seed has drawn
	Size  int             // the number of nodes
	Ctx   context.Context // canceled when the run stops, or when a violation aborts it
	// Recorded has the reads and writes that the model checks when the run has stopped.
	Recorded model.History
	// RestoreTarget is the address of the cluster into which backups are restored.
	RestoreTarget string

	t           *testing.T
	config      Config
	backend     cluster.Backend
	virtual     *cluster.Virtual // the same as backend, or nil if the run is in real time
	begin       time.Time
	abort       context.CancelFunc // cancels Ctx
	ending      atomic.Bool        // set by a violation that will abort the run
	faultsEnded atomic.Bool        // tells the workloads to finish

	// Each of these fields does its own locking, and is explained in the file of the same name.
	availability availability
	silence      silence
	stalls       stalls
	unfinished   unfinished

	// burstEnd is the time.Duration at which the latest burst of requests ended, or history.Never during a burst.
	burstEnd atomic.Int64
	// takenOver is the address of a node at which Go clients find another cluster instead, or nil.
	takenOver atomic.Pointer[string]
	// slowedWorld has the speeds that apply while a fault slows all links, and is nil at other times.
	slowedWorld atomic.Pointer[cluster.World]

	mu       sync.Mutex       // guards the remaining fields
	samples  []history.Sample // the operations for the report's charts
	cleanups []func()         // the functions that close the clients
	result   history.Result
	polled   chan struct{} // nil until pollNodes begins, and closed when pollNodes ends
}

// LastingKey is written before the workloads begin, and never deleted. Any client can therefore expect to read it.
const LastingKey = "lasting"

// IsVirtual reports whether the run is in virtual time, where no timer is ever late.
func (r *Env) IsVirtual() bool { return r.virtual != nil }

// Now returns the time since the start of the run.
func (r *Env) Now() time.Duration { return time.Since(r.begin) }

// Running reports whether workloads should begin another operation. That is so until the faults have ended, or the run
// is aborted.
func (r *Env) Running() bool { return !r.faultsEnded.Load() && r.Ctx.Err() == nil }

// Sleep waits for d, or until the run is aborted.
func (r *Env) Sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-r.Ctx.Done():
	}
}

// Think makes a client pause between two operations. The pause is random, so that clients do not act in lockstep, and
// its mean is multiplied by World.PauseFactor. Think also waits for as long as SetSilent has stopped the workloads.
func (r *Env) Think(mean time.Duration) {
	pause := rand.ExpFloat64() * float64(mean) * float64(r.World.PauseFactor)
	r.Sleep(time.Duration(pause))
	r.AwaitSilenceEnd()
}

// Await polls until done returns true. If the cluster has been given its time to recover and done is still false, Await
// reports a violation of progress that quotes what. It returns false if the run was aborted.
func (r *Env) Await(what string, done func() bool) bool {
	begin := r.Now()
	bound := r.World.RecoveryBound()
	pollInterval := 10 * time.Millisecond * time.Duration(r.World.PauseFactor)
	for r.Ctx.Err() == nil && !done() {
		if r.Overdue(begin, bound) {
			summary := fmt.Sprintf("a healthy cluster did not manage within %v: %s", bound, what)
			r.Violate(verdict.NoProgress, history.Progress, summary)
		}
		r.Sleep(pollInterval)
	}
	return r.Ctx.Err() == nil
}

// onStop registers a function for Run.Stop to call.
func (r *Env) onStop(cleanup func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cleanups = append(r.cleanups, cleanup)
}

// OneIn returns true with a probability of 1/n. It is for the choices of clients, and uses Go's global generator. Faults
// are drawn from a separate generator, so that a change in the clients does not change the faults.
func OneIn(n int) bool { return rand.IntN(n) == 0 }
