package partition

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var (
	seed  = flag.Uint64("seed", 0, "the first seed; the default is a random one, or 1 without -for and -seeds")
	until = flag.String("until", "", "continue after violations, until this guarantee fails")
)

// lastingKey exists throughout a run.
const lastingKey = "lasting"

// never is the end time of an operation or a span that has not ended.
const never = 1000 * time.Hour

// run is one cluster under faults.
type run struct {
	t       *testing.T
	backend backend
	virtual *virtual // the backend, or nil if the run is in real time
	world   world
	size    int
	begin   time.Time
	// restoreTarget is the address of the cluster into which backups are restored.
	restoreTarget string

	ctx    context.Context // ends soon after a violation
	abort  context.CancelFunc
	ending atomic.Bool // because of a violation
	over   atomic.Bool // the faults have ended

	availability availability
	api          apiHistory // is checked when the run has stopped
	// takenOver is the address of a node at which Go clients find another cluster, or nil.
	takenOver atomic.Pointer[string]
	// slowedWorld has the speeds that apply while a drill slows all links, or is nil.
	slowedWorld atomic.Pointer[world]

	mu       sync.Mutex
	samples  []sample
	cleanups []func()
	result   result
}

func newRun(t *testing.T, b backend, seed uint64, w world) *run {
	r := &run{t: t, backend: b, world: w, size: w.Nodes, begin: time.Now()}
	r.virtual, _ = b.(*virtual)
	r.result = result{Seed: seed, World: w, Checked: map[string]int{}}
	r.ctx, r.abort = context.WithCancel(t.Context())
	r.availability.nodes = make([]nodeAvailability, w.Nodes)
	return r
}

// exercise runs the workloads while disturb injects faults.
func (r *run) exercise(disturb func()) {
	if r.world.runs(backups) {
		r.restoreTarget = r.backend.startOtherCluster()
	}
	if _, err := r.newClient(0, &clientLink{patient: true}).Set(r.ctx, lastingKey, ""); err != nil {
		r.violate(progress, "a healthy cluster did not accept the initial state: "+err.Error())
		return
	}
	r.availability.beginAt(r.now())
	var workloads sync.WaitGroup
	defer workloads.Wait()
	defer r.abort() // in case disturb ends the test
	for _, g := range guarantees() {
		isPossible := r.virtual != nil || !g.virtualOnly
		if g.workload != nil && isPossible && r.world.runs(g.Name) {
			workloads.Go(func() { g.workload(r) })
		}
	}
	disturb()
	r.over.Store(true)
	timeout := time.AfterFunc(2*r.world.recoveryBound(), func() { r.violate(progress, "the clients did not finish after all faults were healed") })
	defer timeout.Stop()
	workloads.Wait()
}

// stop ends the run, and closes its clients.
func (r *run) stop() {
	r.checkLogs(make([]int, r.size))
	r.abort()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, cleanup := range r.cleanups {
		cleanup()
	}
	r.result.Duration = max(r.now(), time.Second)
}

// finish completes the result of a run that has stopped.
func (r *run) finish() result {
	result := r.result
	result.Buckets = summarize(r.samples, result.Duration)
	result.Leaders, result.Outages = r.availability.spans(result.Duration)
	rank := func(v violation) int {
		return slices.IndexFunc(guarantees(), func(g guarantee) bool { return g.Name == v.Guarantee })
	}
	slices.SortFunc(result.Violations, func(a, b violation) int { return rank(a) - rank(b) })
	// The model's violations come first, because they name the operations at which things began to go wrong.
	others := result.Violations
	result.Violations = r.api.check()
	for _, v := range others {
		result.add(v)
	}
	for k := range result.Violations {
		v := &result.Violations[k]
		v.Logs = r.logsAround(v)
	}
	return result
}

// running reports whether workloads should begin another operation.
func (r *run) running() bool { return !r.over.Load() && r.ctx.Err() == nil }

func (r *run) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-r.ctx.Done():
	}
}

// think pauses for a random time, so that clients do not march in step.
func (r *run) think(mean time.Duration) {
	r.sleep(time.Duration(rand.ExpFloat64() * float64(mean) * float64(r.world.Pace)))
}

// await reports a violation if a healthy cluster does not do something in time.
func (r *run) await(what string, done func() bool) bool {
	begin := r.now()
	for r.ctx.Err() == nil && !done() {
		if r.overdue(begin, r.world.recoveryBound()) {
			r.violate(progress, fmt.Sprintf("a healthy cluster did not manage within %v: %s", r.world.recoveryBound(), what))
		}
		r.sleep(10 * time.Millisecond * time.Duration(r.world.Pace))
	}
	return r.ctx.Err() == nil
}

func (r *run) onExit(cleanup func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cleanups = append(r.cleanups, cleanup)
}

// concurrently runs count clients, and waits for them.
func concurrently(count int, client func(k int)) {
	var clients sync.WaitGroup
	for k := range count {
		clients.Go(func() { client(k) })
	}
	clients.Wait()
}

// oneIn is a client's random choice. The nemesis has a generator of its own, so that clients do not shift its choices.
func oneIn(n int) bool { return rand.IntN(n) == 0 }
