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

// Env is what a workload gets of its run: the clock, clients, and a place for its verdicts. An Env has no way to
// change the nodes or the links between them, and does not say which faults there are.
type Env struct {
	Seed  uint64
	World cluster.World
	Size  int             // the number of nodes
	Ctx   context.Context // ends soon after a violation
	// Recorded has the reads and writes that the model checks when the run has stopped.
	Recorded model.History
	// RestoreTarget is the address of the cluster into which backups are restored.
	RestoreTarget string

	t       *testing.T
	backend cluster.Backend
	virtual *cluster.Virtual // the backend, or nil if the run is in real time
	begin   time.Time
	config  Config
	abort   context.CancelFunc
	ending  atomic.Bool // because of a violation
	over    atomic.Bool // the faults have ended

	availability availability
	silence      silence
	stalls       stalls
	unfinished   unfinished
	burstEnd     atomic.Int64 // when the latest burst ended, as a time.Duration; Never during a burst
	// takenOver is the address of a node at which Go clients find another cluster, or nil.
	takenOver atomic.Pointer[string]
	// slowedWorld has the speeds that apply while a drill slows all links, or is nil.
	slowedWorld atomic.Pointer[cluster.World]

	mu       sync.Mutex
	samples  []history.Sample
	cleanups []func()
	result   history.Result
	polled   chan struct{} // nil until pollNodes begins, and closed when it ends
}

// LastingKey exists throughout a run.
const LastingKey = "lasting"

// IsVirtual reports whether the run is in virtual time, where no timer is late.
func (r *Env) IsVirtual() bool { return r.virtual != nil }

// Now returns the time since the start of the run.
func (r *Env) Now() time.Duration { return time.Since(r.begin) }

// Running reports whether workloads should begin another operation.
func (r *Env) Running() bool { return !r.over.Load() && r.Ctx.Err() == nil }

// Sleep returns early if the run is aborted.
func (r *Env) Sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-r.Ctx.Done():
	}
}

// Think pauses for a random time, so that clients do not march in step. It also waits for the end of a silence.
func (r *Env) Think(mean time.Duration) {
	r.Sleep(time.Duration(rand.ExpFloat64() * float64(mean) * float64(r.World.Pace)))
	r.AwaitSilenceEnd()
}

// Await reports a violation if a healthy cluster does not do something in time.
func (r *Env) Await(what string, done func() bool) bool {
	begin := r.Now()
	for r.Ctx.Err() == nil && !done() {
		if r.Overdue(begin, r.World.RecoveryBound()) {
			r.Violate(verdict.NoProgress, history.Progress, fmt.Sprintf("a healthy cluster did not manage within %v: %s", r.World.RecoveryBound(), what))
		}
		r.Sleep(10 * time.Millisecond * time.Duration(r.World.Pace))
	}
	return r.Ctx.Err() == nil
}

func (r *Env) onExit(cleanup func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cleanups = append(r.cleanups, cleanup)
}

// OneIn is a client's random choice. The nemesis has a generator of its own, so that clients do not shift its choices.
func OneIn(n int) bool { return rand.IntN(n) == 0 }
