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
	Ctx   context.Context // canceled when the workloads have ended, or when a violation aborts the run

	// Recorded has the reads and writes that the model checks when the run has stopped.
	Recorded model.History
	// RestoreTarget is the address of the cluster into which backups are restored.
	RestoreTarget string

	t           *testing.T
	config      Config
	backend     cluster.Backend
	virtual     *cluster.Virtual   // the same as backend, or nil if the run is in real time
	begin       time.Time          // when the run's clock started
	abort       context.CancelFunc // cancels Ctx
	ending      atomic.Bool        // set by a violation that will abort the run
	faultsEnded atomic.Bool        // tells the workloads to finish

	// Each of these fields does its own locking, and is explained in the file of the same name.
	availability availability
	silence      silence
	stalls       stalls
	unfinished   unfinished

	// A fault sets each of these fields, through the method of Run that the comment names.
	burstEnd    atomic.Int64                  // BeginBurst: when the last burst ended; history.Never during a burst
	takenOver   atomic.Pointer[string]        // TakeOver: the address that leads to another cluster, or nil
	slowedWorld atomic.Pointer[cluster.World] // AllowSlowWorld: the source of the time limit for progress, or nil

	mu              sync.Mutex       // guards the remaining fields
	samples         []history.Sample // the operations for the report's charts
	cleanups        []func()         // the functions that close the clients
	result          history.Result   // what the run has found so far
	statesCollected chan struct{}    // closed when collectNodeStates ends, and nil until it is started
}

// LastingKey is written before the workloads begin, and never deleted. Any client can therefore expect to read it.
const LastingKey = "lasting"

// IsVirtual reports whether the run is in virtual time, where no timer is ever late.
func (e *Env) IsVirtual() bool { return e.virtual != nil }

// Now returns the time since the start of the run.
func (e *Env) Now() time.Duration { return time.Since(e.begin) }

// Running reports whether workloads should begin another operation. That is so until the faults have ended, or the run
// is aborted.
func (e *Env) Running() bool { return !e.faultsEnded.Load() && e.Ctx.Err() == nil }

// Sleep waits for d, or until the run is aborted.
func (e *Env) Sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-e.Ctx.Done():
	}
}

// Think makes a client pause between two operations. The pause is random, so that clients do not act in lockstep, and
// its mean is multiplied by World.PauseFactor. Think also waits while Run.SetSilent has stopped the workloads.
func (e *Env) Think(mean time.Duration) {
	pause := rand.ExpFloat64() * float64(mean) * float64(e.World.PauseFactor)
	e.Sleep(time.Duration(pause))
	e.AwaitSilenceEnd()
}

// Await polls until done returns true, or the run is aborted. It returns false if the run was aborted.
//
// If done is still false after World.RecoveryBound, Await reports a violation that names the goal, such as "another
// cluster starts". That violation soon aborts the run, and so ends the wait.
func (e *Env) Await(goal string, done func() bool) bool {
	begin := e.Now()
	bound := e.World.RecoveryBound()
	pollInterval := 10 * time.Millisecond * time.Duration(e.World.PauseFactor)
	for e.Ctx.Err() == nil && !done() {
		if e.Overdue(begin, bound) {
			summary := fmt.Sprintf("a healthy cluster did not manage within %v: %s", bound, goal)
			e.Violate(verdict.NoProgress, history.Progress, summary)
		}
		e.Sleep(pollInterval)
	}
	return e.Ctx.Err() == nil
}

// onStop registers a function for Run.Stop to call.
func (e *Env) onStop(cleanup func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.cleanups = append(e.cleanups, cleanup)
}

// OneIn returns true with a probability of 1/n. It is for the choices of clients, and uses Go's global generator.
// Faults are drawn from a separate generator, so that a change in the clients does not change the faults.
func OneIn(n int) bool { return rand.IntN(n) == 0 }
