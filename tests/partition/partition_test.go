package partition

import (
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"

	"github.com/stretchr/testify/require"
)

var (
	duration    = flag.Duration("for", 0, "how long to inject faults, but at least one round of all; 0 is one round without the slow ones")
	backendName = flag.String("backend", "", "in-process or processes (default both)")
	nodes       = flag.Int("nodes", 0, "the cluster's size (default 3 in process, and 5 as processes)")
	faultFilter = flag.String("faults", "", "inject only faults whose name contains this, such as kill")
	reportPath  = flag.String("report", "", "where to write the report (default: a temporary file, after a failure)")
)

var backends = []struct {
	name  string
	nodes int
	start func(*testing.T, int) backend
}{
	{"in-process", 3, newInProcess},
	{"processes", 5, newProcesses},
}

// writtenReport is printed last, after the output of the testing package.
var writtenReport string

func TestMain(m *testing.M) {
	flag.Parse()
	if flag.NArg() > 0 { // the flags after it would be ignored, also those for the child process
		fmt.Fprintf(os.Stderr, "unexpected argument %q: quote a value that has spaces\n", flag.Arg(0))
		os.Exit(2)
	}
	if *seed == 0 {
		*seed = 1 + rand.Uint64N(1_000_000)
	}
	m.Run()
	if writtenReport != "" {
		fmt.Println(writtenReport)
	}
}

// onBackends runs a test on the selected backends at the same time, and returns their results.
func onBackends(t *testing.T, test func(t *testing.T, r *run)) (results []result) {
	require.True(t, *nodes == 0 || *nodes >= 3 && *nodes <= 9, "-nodes must be from 3 to 9")
	all, known := make([]*result, len(backends)), false
	var runs sync.WaitGroup
	for k, b := range backends {
		if *backendName != "" && *backendName != b.name {
			continue
		}
		known = true
		runs.Go(func() {
			if *nodes != 0 {
				b.nodes = *nodes
			}
			ok := t.Run(b.name, func(t *testing.T) {
				if b.name == "processes" {
					if encoded, inside := inNamespaces(t); !inside {
						if len(encoded) > 0 || !t.Failed() {
							require.NoError(t, json.Unmarshal(encoded, &all[k]))
						}
						return
					}
				}
				r := newRun(t, b.start(t, b.nodes), b.nodes)
				r.result.Backend = b.name
				defer func() { all[k] = saveResult(t, r) }() // also after t.Fatal
				test(t, r)
			})
			if !ok && all[k] == nil { // as when the cluster did not start
				all[k] = &result{Backend: b.name, Nodes: b.nodes, Duration: time.Second, Rerun: rerunCommand(b.name, b.nodes)}
			}
			if !ok && len(all[k].Violations) == 0 {
				all[k].Violations = []violation{{Guarantee: progress, Summary: testFailed, At: all[k].Duration}}
			}
		})
	}
	runs.Wait()
	require.True(t, known, "-backend must be in-process or processes")
	for _, r := range all {
		if r != nil {
			results = append(results, *r)
		}
	}
	return results
}

func saveResult(t *testing.T, r *run) *result {
	if t.Failed() {
		r.violate(progress, testFailed)
	}
	saved := r.finish()
	saved.Rerun = rerunCommand(saved.Backend, saved.Nodes)
	if path := os.Getenv(resultVariable); path != "" {
		encoded, err := json.Marshal(saved)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, encoded, 0o600))
	}
	return &saved
}

func rerunCommand(backend string, nodes int) string {
	flags := fmt.Sprintf("-seed %d -backend %s -nodes %d", *seed, backend, nodes)
	if *faultFilter != "" {
		flags += fmt.Sprintf(" -faults %q", *faultFilter)
	}
	return fmt.Sprintf("make partition FOR=%v FLAGS='%s'", *duration, flags)
}

func TestGuarantees(t *testing.T) {
	faults := slices.DeleteFunc(allFaults(), func(f fault) bool {
		return f.slow && *duration == 0 || !strings.Contains(f.name, *faultFilter)
	})
	require.NotEmpty(t, faults, "-faults matches none")
	isChild := os.Getenv(resultVariable) != ""
	const violatedVariable = "PARTITION_TEST_VIOLATED"
	if !isChild {
		t.Setenv(violatedVariable, filepath.Join(t.TempDir(), "violated"))
	}
	violatedFile = os.Getenv(violatedVariable)
	if *reportPath != "" && !isChild {
		// An interrupt, or a panic of an in-process node, ends this process without a verdict.
		fmt.Fprintf(os.Stderr, "Injecting faults with -seed %d\n", *seed)
		require.NoError(t, writePage(*reportPath, fmt.Sprintf(unfinishedReport, *seed)))
	}
	results := onBackends(t, func(t *testing.T, r *run) {
		r.restoreTarget = quietNode(t)
		go showProgress(r)
		r.exercise(t, func() { newNemesis(r).rage(faults, *duration) })
	})
	if isChild { // the parent reports
		return
	}
	require.NotEmpty(t, results, "no backend ran, so no guarantee was exercised")
	printSummary(os.Stdout, results)
	if slices.ContainsFunc(results, func(r result) bool { return !r.passed() }) {
		t.Fail()
	}
	path := *reportPath
	if path == "" && t.Failed() {
		path = filepath.Join(os.TempDir(), fmt.Sprintf("dbdb-partition-%d.html", *seed))
	}
	if path != "" {
		require.NoError(t, writeReport(path, results))
		writtenReport = path
	}
}

// quietNode starts a single-node cluster that keeps its log out of the test's output.
func quietNode(t *testing.T) string {
	return dbdbtest.New(t, 1, dbdbtest.WithEnvironment(func(_ string, env *dbdbtest.Environment) { env.Logger = slog.New(slog.DiscardHandler) })).Nodes[0].Addr
}

func showProgress(r *run) {
	interval := max(20*time.Second, *duration/10)
	for r.sleep(interval); r.running(); r.sleep(interval) {
		r.mu.Lock()
		fmt.Fprintf(os.Stderr, "%s: %.0f s, %d faults, %d operations\n", r.result.title(), r.now().Seconds(), len(r.result.Faults), len(r.samples))
		r.mu.Unlock()
	}
}
