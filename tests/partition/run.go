package partition

import (
	"context"
	"flag"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/require"
)

var (
	seed  = flag.Uint64("seed", 0, "selects the faults; 0 draws one")
	until = flag.String("until", "", "continue after violations, until this guarantee fails")
)

// resultVariable names the file through which a child process returns its result: see inNamespaces.
const resultVariable = "PARTITION_TEST_RESULT"

// testFailed is the summary of a failure that no checker found.
const testFailed = "a node crashed, or the test itself failed: see the test's output"

// The names of the guarantees.
const (
	linearizability = "linearizability"
	atomicity       = "atomicity"
	exactlyOnce     = "exactly-once"
	watches         = "watches"
	locks           = "locks"
	ttls            = "ttls"
	backups         = "backups"
	progress        = "progress"
	status          = "status"
)

// guarantee is a documented promise, with the workload that exercises and checks it.
type guarantee struct {
	Name, Promise string
	// workload runs until the run is over, and then makes its final checks on the healed cluster.
	workload func(*run)
}

func guarantees() []guarantee {
	return []guarantee{
		{linearizability, "Reads, writes and compare-and-swap are linearizable", registers},
		{atomicity, "Transfers are atomic, and every list has the same total", bank},
		{exactlyOnce, "A counter with retries is exact", counter},
		{watches, "Watches are ordered, gap-free and current, and split no transaction", watchers},
		{locks, "Locks exclude each other, and fencing tokens rise", contenders},
		{ttls, "Keys never expire early, and do expire", expiringKeys},
		{backups, "A backup restores to a consistent, current state", restoreBackups},
		{progress, "A healthy, connected majority commits writes", checkProgress},
		{status, "Status agrees with what clients experience", pollStatus},
	}
}

// run is one cluster under faults.
type run struct {
	backend backend
	size    int
	begin   time.Time
	// restoreTarget is the address of another cluster, without faults.
	restoreTarget string

	ctx    context.Context // ends soon after a violation
	abort  context.CancelFunc
	ending atomic.Bool // because of a violation
	over   atomic.Bool // the faults have ended

	availability availability
	sequence     sequence
	// increments is the highest acknowledged value of the counter, for other checkers.
	increments atomic.Pointer[increment]

	mu       sync.Mutex
	samples  []sample
	cleanups []func()
	result   result
}

// result is what the report shows of a run.
type result struct {
	Backend    string
	Nodes      int
	Rerun      string
	Duration   time.Duration
	Checked    map[string]int // operations, by guarantee
	Violations []violation
	Faults     []span
	Outages    []span // without a healthy, connected majority
	Leaders    []span
	Buckets    []bucket
}

// span is an interval in which something was true of some nodes.
type span struct {
	Name     string
	Nodes    []int
	From, To time.Duration
}

func (r *result) violation(guarantee string) *violation {
	if k := slices.IndexFunc(r.Violations, func(v violation) bool { return v.Guarantee == guarantee }); k >= 0 {
		return &r.Violations[k]
	}
	return nil
}

// newRun starts the nodes, and waits until all are voters.
func newRun(t *testing.T, b backend, size int) *run {
	r := &run{backend: b, size: size, begin: time.Now(), result: result{Nodes: size, Checked: map[string]int{}}}
	r.ctx, r.abort = context.WithCancel(t.Context())
	r.availability.nodes = make([]nodeAvailability, size)
	t.Cleanup(func() {
		for _, cleanup := range r.cleanups {
			cleanup()
		}
	})
	for node := range size {
		b.start(node)
	}
	require.True(t, newNemesis(r).awaitRecovery(), "the cluster did not start:\n%s", b.log(0))
	r.begin = time.Now()
	return r
}

// exercise runs all workloads while disturb injects faults.
func (r *run) exercise(t *testing.T, disturb func()) {
	_, err := r.newClient(0, nil).Txn(r.ctx, initialState()...)
	require.NoError(t, err)
	go r.measureStandstill(t.TempDir())
	var workloads sync.WaitGroup
	defer workloads.Wait()
	defer r.abort() // in case disturb ends the test
	for _, g := range guarantees() {
		workloads.Go(func() { g.workload(r) })
	}
	workloads.Go(func() { // a backend fails the test when a node crashes
		for ; r.running(); r.sleep(100 * time.Millisecond) {
			if t.Failed() {
				r.violate(progress, testFailed)
			}
		}
	})
	disturb()
	r.over.Store(true)
	defer time.AfterFunc(2*recoveryBound, func() { r.violate(progress, "the clients did not finish after all faults were healed") }).Stop()
	workloads.Wait()
}

// finish completes the result.
func (r *run) finish() result {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Duration = r.now()
	r.result.Buckets = summarize(r.samples, r.result.Duration)
	r.result.Leaders, r.result.Outages = r.availability.spans(r.result.Duration)
	rank := func(v violation) int {
		return slices.IndexFunc(guarantees(), func(g guarantee) bool { return g.Name == v.Guarantee })
	}
	slices.SortFunc(r.result.Violations, func(a, b violation) int { return rank(a) - rank(b) })
	for k := range r.result.Violations {
		v := &r.result.Violations[k]
		v.Logs = r.logsAround(v)
	}
	return r.result
}

var (
	logTime   = regexp.MustCompile(`^time=(\S+) `)
	crashLine = regexp.MustCompile(`^(panic|fatal error|SIGABRT): `)
)

// logsAround merges the nodes' logs from shortly before a violation's first operation until just after it.
func (r *run) logsAround(v *violation) (lines []string) {
	from := v.At
	for _, o := range v.Ops {
		from = min(from, o.Call)
	}
	for node := range r.size {
		at := time.Duration(0) // a line without a time has that of the one before
		for line := range strings.Lines(r.backend.log(node)) {
			if match := logTime.FindStringSubmatch(line); match != nil {
				logged, _ := time.Parse(time.RFC3339Nano, match[1])
				at, line = logged.Sub(r.begin), line[len(match[0]):]
			} else if crashLine.MatchString(line) { // the line before may be much older
				at = v.At
			}
			if at >= max(from-3*time.Second, 0) && at <= v.At+time.Second {
				lines = append(lines, formatLogLine(at, line))
			}
		}
	}
	slices.SortStableFunc(lines, func(a, b string) int { return strings.Compare(a[:8], b[:8]) })
	return lines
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
func (r *run) think(mean time.Duration) { r.sleep(time.Duration(rand.ExpFloat64() * float64(mean))) }

func (r *run) onExit(cleanup func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cleanups = append(r.cleanups, cleanup)
}

// newClient returns a Go client that begins at a node. wrap, if not nil, adds faults to its connections.
func (r *run) newClient(first int, wrap func(net.Conn) net.Conn) *client.Client {
	var cfg client.Config
	for k := range r.size {
		cfg.Endpoints = append(cfg.Endpoints, r.backend.addr((first+k)%r.size))
	}
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err == nil && wrap != nil {
			conn = wrap(conn)
		}
		return conn, err
	}
	c, err := client.New(cfg)
	if err != nil {
		panic(err)
	}
	r.onExit(c.Close)
	return c
}

// concurrently runs count clients, and waits for them.
func concurrently(count int, client func(k int)) {
	var clients sync.WaitGroup
	for k := range count {
		clients.Go(func() { client(k) })
	}
	clients.Wait()
}
