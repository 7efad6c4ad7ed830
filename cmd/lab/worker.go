package lab

// A Raft has no method that stops it, and its goroutines may panic or hang. So the steps and the seeds run in workers,
// which are child processes of the test. A worker exits at its first failure.
//
// A worker appends each result to a file. So nothing that a server prints can pass for a result.

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"
)

// Job is a step, or some seeds in a row.
type Job struct {
	Part Part
	// Step is the name of a step's test, or "" for random runs.
	Step        string
	Seed, Count int
	// WithoutJoining makes all servers members from the start, so that a Raft needs no AddServer.
	WithoutJoining bool
	// MaxEvents lets a run pass once it has this many events. 0 means no limit.
	MaxEvents int
	// CountsEvents and Crash belong to the replays of a crash.
	CountsEvents bool
	Crash        *Result
}

// NeedsJoining reports whether the job is a step that a Raft without AddServer need not pass.
func (j Job) NeedsJoining() bool { return strings.Contains(j.Step, "Join") }

// Result is the outcome of a step or a seed.
type Result struct {
	Job
	// Rule is the broken rule, or "" if the run has passed.
	Rule, Explanation string
	// Report has the last events and the saved states, and Picture is a web page.
	Report, Picture string
	Events          int
	IsStall         bool // The faults had ended.
	HasExited       bool // The worker has ended without a verdict.
	WasKilled       bool // A signal has ended the worker.
	UsesMutex       bool // A server has locked the mutex of its environment.
	HasLostPauses   bool
}

// HasPassed reports whether no rule is broken.
func (r Result) HasPassed() bool { return r.Rule == "" }

// Command repeats the run.
func (r Result) Command() string {
	command := fmt.Sprintf("go test -part %d -seed %d", int(r.Part), r.Seed)
	if r.Step != "" {
		command = "go test -run " + r.Step
	}
	if r.WithoutJoining && r.Part == snapshotsPart && r.Step == "" {
		command += " -joining=false"
	}
	if r.Rule == raceRule {
		command += " -race"
	}
	return command
}

// These environment variables give a worker its job, and the file for its results.
const jobVariable, resultsVariable = "RAFT_LAB_JOB", "RAFT_LAB_RESULTS"

func isWorker() bool { return os.Getenv(jobVariable) != "" }

// work runs in the worker. It stops early once the finished seeds keep much memory or many goroutines, which
// would count against the later seeds.
func work(t *testing.T, subject program, story func(*Cluster)) {
	var job Job
	check(json.Unmarshal([]byte(os.Getenv(jobVariable)), &job))
	for range job.Count {
		publish(runHere(t, subject, job, story))
		job.Seed++
		if usedMemory() > maxMemory/2 || runtime.NumGoroutine() > maxGoroutines/10 {
			return
		}
	}
}

// publish sends a worker's result to the test. Outside a worker, the result must be a failure, and is printed.
func publish(r Result) {
	if !isWorker() {
		printFailure(r)
		return
	}
	file, err := os.OpenFile(os.Getenv(resultsVariable), os.O_WRONLY|os.O_APPEND, 0)
	check(err)
	check(json.NewEncoder(file).Encode(r))
	check(file.Close())
}

// runWorker starts this test's own program as a worker.
func runWorker(job Job) []Result {
	results, err := RunWorker(context.Background(), "", os.Args[0], job)
	check(err)
	return results
}

// RunWorker starts a compiled test in a folder, and returns between 1 and job.Count results. Only the last can be a failure.
// An error means that the worker could not start, which is no fault of the servers.
func RunWorker(ctx context.Context, dir, binary string, job Job) (results []Result, err error) {
	file, err := os.CreateTemp(cmp.Or(dir, os.Getenv("GOTMPDIR")), "raft-lab")
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	encodedJob, err := json.Marshal(job)
	check(err)
	worker := exec.CommandContext(ctx, binary, "-test.run=^"+cmp.Or(job.Step, "TestLab")+"$", "-test.paniconexit0",
		fmt.Sprint("-events=", *eventsFlag), fmt.Sprint("-hang=", *hangFlag))
	if testing.CoverMode() != "" { // go test adds up the counters of all processes that write to this folder.
		worker.Args = append(worker.Args, "-test.gocoverdir="+flag.Lookup("test.gocoverdir").Value.String())
	}
	worker.Dir = dir
	worker.Env = append(os.Environ(), jobVariable+"="+string(encodedJob), resultsVariable+"="+file.Name(),
		"GORACE=halt_on_error=1 atexit_sleep_ms=0")
	if dir != "" { // The caller can then find all files that the servers leave behind.
		worker.Env = append(worker.Env, "TMPDIR="+dir)
	}
	output := &lastWords{}
	worker.Stdout = output
	worker.Stderr = output
	worker.WaitDelay = time.Second // A child of the worker may keep the output open.
	exitError := worker.Run()
	if worker.Process == nil && ctx.Err() == nil {
		return nil, exitError
	}

	decoder := json.NewDecoder(file)
	for {
		var r Result
		if decoder.Decode(&r) != nil { // A killed worker may leave half a line.
			break
		}
		results = append(results, r)
		if !r.HasPassed() {
			return results, nil
		}
	}
	if exitError == nil && len(results) > 0 {
		return results, nil
	}
	results = results[:min(len(results), job.Count-1)] // A worker that fails after its last seed fails that seed.
	job.Seed += len(results)
	crash := output.result(job, exitError)
	crash.WasKilled = worker.ProcessState != nil && !worker.ProcessState.Exited()
	return append(results, crash), nil
}

// check ends the process after an error that breaks no rule of Raft, such as a full disk. It must not panic, because
// its caller may hold the world's mutex, for which the deferred calls and the watchdog would then wait forever.
func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "the lab cannot continue:", err)
		os.Exit(1)
	}
}
