package partition

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dbdb/raft"

	"github.com/stretchr/testify/require"
)

var (
	duration    = flag.Duration("for", 0, "how long to run at least; after the virtual backend, processes get a third of this time")
	backendName = flag.String("backend", "", "virtual (also called in-process) or processes; the default is both, or virtual with -short")
	seeds       = flag.Int("seeds", 0, "run exactly this many seeds on the virtual backend")
	repeat      = flag.Int("repeat", 1, "run each seed this often, and compare the histories; needs the overlay of tests/partition/simruntime")
	nodes       = flag.Int("nodes", 0, "the cluster's size (default: 3 or 5 by the seed, and 5 as processes)")
	faultFilter = flag.String("faults", "", "inject only faults whose name contains this, such as kill")
	reportPath  = flag.String("report", "", "where to write the report (default: a temporary file, after a failure)")
)

const (
	// defaultSeeds is a campaign's minimum number of seeds, unless -seeds is set.
	defaultSeeds = 24
	// With enoughSeeds, fewer than one campaign in a million leaves a guarantee unexercised.
	enoughSeeds = 80
)

// conclusion is printed last, after the output of the testing package.
var conclusion strings.Builder

func TestMain(m *testing.M) {
	flag.Parse()
	if err := checkFlags(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	m.Run()
	fmt.Print(&conclusion)
}

func checkFlags() error {
	if *backendName == "in-process" {
		*backendName = virtualBackend
	}
	for part := range strings.SplitSeq(cmp.Or(*only, "none"), ",") {
		if !isPart(part) {
			return fmt.Errorf("-only takes parts as shrinking prints them, such as fault:1,load:watches, not %q", part)
		}
	}
	isUntil := func(g guarantee) bool { return g.Name == *until }
	switch {
	case flag.NArg() > 0: // the flags after it would be ignored, also those for the child process
		return fmt.Errorf("unexpected argument %q: quote a value that has spaces", flag.Arg(0))
	case *backendName != "" && *backendName != virtualBackend && *backendName != processesBackend:
		return fmt.Errorf("-backend must be virtual or processes, not %q", *backendName)
	case *nodes != 0 && (*nodes < 3 || *nodes > 9):
		return fmt.Errorf("-nodes must be from 3 to 9, not %d", *nodes)
	case *seeds < 0 || *repeat < 1:
		return fmt.Errorf("-seeds and -repeat must be positive")
	case *repeat > 1 && seedRuntime == nil:
		return fmt.Errorf("-repeat needs an exact build: make partition, without EXACT=0")
	case *debugLevel && !strings.Contains(flag.Lookup("test.run").Value.String(), "TestSeed"):
		return fmt.Errorf("-debug shows one seed: bin/partition.test -test.run TestSeed -debug -seed %d %s", max(*seed, 1), strings.Join(selection(), " "))
	case *until != "" && !slices.ContainsFunc(guarantees(), isUntil):
		return fmt.Errorf("-until names no guarantee: %q", *until)
	case len(selectFaults(possibleFaults())) == 0:
		return fmt.Errorf("-faults %q is part of none of these names:\n%s", *faultFilter, listFaults(possibleFaults()))
	}
	return nil
}

// possibleFaults returns the faults that the selected backend and cluster size allow.
func possibleFaults() []fault {
	if *backendName == processesBackend {
		return commonFaults()
	}
	return virtualFaults(world{Nodes: cmp.Or(*nodes, 3), Tokens: true, ClusterVersion: raft.OldestVersion})
}

func listFaults(faults []fault) string {
	var names []string
	for _, f := range faults {
		names = append(names, "  "+fmt.Sprintf(f.name, "NODE"))
	}
	return strings.Join(slices.Compact(names), "\n")
}

// saveResult returns a child's result to its parent.
func saveResult(t *testing.T, r result) {
	encoded, err := json.Marshal(r)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(os.Getenv(resultVariable), encoded, 0o600))
}

func selectFaults(faults []fault) []fault {
	return slices.DeleteFunc(faults, func(f fault) bool { return !strings.Contains(f.name, *faultFilter) })
}

// selection returns the flags that change what a seed means.
func selection() (flags []string) {
	for _, name := range []string{"nodes", "faults", "until", "only", "timing"} {
		if f := flag.Lookup(name); f.Value.String() != f.DefValue {
			flags = append(flags, fmt.Sprintf("-%s=%v", name, f.Value))
		}
	}
	return flags
}

func rerunCommand(backend string, seed uint64, more ...string) string {
	flags := fmt.Sprintf("-backend %s -seed %d", backend, seed)
	for _, f := range append(selection(), more...) {
		if strings.Contains(f, " ") {
			f = `"` + f + `"`
		}
		flags += " " + f
	}
	switch {
	case backend == processesBackend:
		return fmt.Sprintf("make partition FOR=%v FLAGS='%s'  # the same faults, but timing varies", processesDuration(), flags)
	case seedRuntime == nil:
		return fmt.Sprintf("make partition EXACT=0 FLAGS='%s -seeds 1'  # the same faults, but timing varies", flags)
	}
	return fmt.Sprintf("make partition FLAGS='%s -seeds 1'", flags)
}

// TestGuarantees is make partition.
func TestGuarantees(t *testing.T) {
	switch {
	case *seed != 0:
	case *duration == 0 && *seeds == 0:
		*seed = 1
	default:
		*seed = 1 + rand.Uint64N(1_000_000_000)
	}
	progress := io.Discard
	if !isChild() && (*reportPath != "" || testing.Verbose()) {
		progress = os.Stderr
		fmt.Fprintf(progress, "Injecting faults from -seed %d\n", *seed)
	}
	if !isChild() && *reportPath != "" { // an interrupt ends this process without a verdict
		require.NoError(t, writePage(*reportPath, fmt.Sprintf(unfinishedReport, *seed)))
	}
	var results []result
	if !isChild() && *backendName != processesBackend {
		results = append(results, runCampaign(t, progress))
	}
	// The backends take turns, because the seeds would starve the processes of CPU time.
	if useProcesses() && !slices.ContainsFunc(results, result.failed) {
		faults := selectFaults(commonFaults())
		results = append(results, onProcesses(t, func(n *nemesis) {
			if len(faults) == 0 {
				n.t.Skip("cannot inject any of the selected faults")
			}
			go showProgress(n.run)
			n.result.Partial = sharesTime()
			n.exercise(func() { n.injectRounds(faults, processesDuration(), !sharesTime()) })
		})...)
	}
	if !isChild() {
		conclude(t, results)
	}
}

// sharesTime reports whether both backends run for a given time. Most of that time then goes to the virtual backend,
// which injects many more faults per second.
func sharesTime() bool { return *backendName == "" && *duration != 0 }

func processesDuration() time.Duration {
	if sharesTime() {
		return (*duration / 3).Truncate(time.Second)
	}
	return *duration
}

func useProcesses() bool {
	return *backendName == processesBackend || *backendName == "" && !testing.Short()
}

func runCampaign(t *testing.T, progress io.Writer) result {
	c := campaign{
		first: *seed, minSeeds: defaultSeeds, maxSeeds: enoughSeeds, duration: *duration, repeat: *repeat,
		flags: selection(), outline: outline, dir: t.TempDir(), progress: progress,
	}
	if *seeds != 0 {
		c.minSeeds, c.maxSeeds = *seeds, *seeds
		c.duration = 0
	}
	r := c.run()
	r.Partial = *seeds != 0 && *seeds < enoughSeeds || *faultFilter != ""
	if c.faults == 0 && *only == "" && !r.failed() {
		t.Error("no seed's world allowed any of the selected faults")
	}
	return r
}

// outline returns the result of a virtual seed that has not run yet.
func outline(seed uint64, flags ...string) result {
	w := drawWorld(seed)
	w.Nodes = cmp.Or(*nodes, w.Nodes)
	return result{Backend: virtualBackend, Seed: seed, World: w, Rerun: rerunCommand(virtualBackend, seed, flags...)}
}

// TestSeed runs one seed in this process, for a campaign or a debugger. With -v, it prints the nodes' logs.
func TestSeed(t *testing.T) {
	if !strings.Contains(flag.Lookup("test.run").Value.String(), t.Name()) {
		t.Skip("runs only if -run names it")
	}
	require.NotZero(t, *seed, "TestSeed needs -seed")
	require.True(t, *seeds == 0 && *repeat == 1 && *backendName != processesBackend, "TestSeed runs one virtual seed, once: use TestGuarantees")
	w := outline(*seed).World
	r := simulate(t, *seed, w.reduced(includes), selectFaults(virtualFaults(w)))
	r.Rerun, r.Partial = rerunCommand(virtualBackend, *seed), true
	if isChild() {
		saveResult(t, r)
		return
	}
	fmt.Printf("World: %v\nHistory: %s, after %.3f virtual seconds\n", r.World, r.History, r.Duration.Seconds())
	conclude(t, []result{r})
}

// conclude prints the verdicts, and writes the report.
func conclude(t *testing.T, results []result) {
	require.NotEmpty(t, results, "no backend ran, so no guarantee was exercised")
	defer printSummary(&conclusion, results) // also if the report cannot be written
	if slices.ContainsFunc(results, result.failed) {
		t.Fail()
	}
	path := *reportPath
	if path == "" && t.Failed() {
		path = filepath.Join(os.TempDir(), fmt.Sprintf("dbdb-partition-%d.html", results[len(results)-1].Seed))
	}
	if path != "" {
		require.NoError(t, writeReport(path, results))
		fmt.Fprintf(&conclusion, "\nReport: %s\n\n", path)
	}
}

// onProcesses runs a test on a cluster of processes. It returns no result if this machine cannot run them.
func onProcesses(t *testing.T, test func(*nemesis)) (results []result) {
	w := world{Nodes: cmp.Or(*nodes, 5), Pace: 1}
	ok := t.Run(processesBackend, func(t *testing.T) {
		encoded, inside := inNamespaces(t)
		if !inside {
			var r result
			if json.Unmarshal(encoded, &r) == nil {
				results = append(results, r)
			}
			return
		}
		r := newRun(t, newProcesses(t, w.Nodes), *seed, w)
		r.result.Backend, r.result.Rerun = processesBackend, rerunCommand(processesBackend, *seed)
		defer func() { // also after t.Fatal
			r.stop()
			saveResult(t, r.finish())
		}()
		go r.measureStalls(t.TempDir())
		if n := newNemesis(r); n.startCluster() {
			test(n)
		}
	})
	if !ok && len(results) == 0 {
		results = append(results, result{Backend: processesBackend, Seed: *seed, World: w, Rerun: rerunCommand(processesBackend, *seed)})
	}
	if !ok && len(results[0].Violations) == 0 {
		results[0].add(violation{Guarantee: stability, Summary: testFailed, At: results[0].Duration})
	}
	return results
}

func showProgress(r *run) {
	interval := max(20*time.Second, *duration/10)
	for r.sleep(interval); r.running(); r.sleep(interval) {
		r.mu.Lock()
		fmt.Fprintf(os.Stderr, "processes: %.0f s, %d faults, %d operations\n", r.now().Seconds(), len(r.result.Faults), len(r.samples))
		r.mu.Unlock()
	}
}
