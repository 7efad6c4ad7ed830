package lab

// A Raft has no method that stops it, and its goroutines may panic or hang. So the seeds run in workers, which
// are child processes of the test. A worker exits at its first failure.
//
// A worker appends each seed's result to a file. So nothing that a server prints can pass for a result.

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// workerVariable names the file for a worker's results.
const workerVariable = "RAFT_LAB_WORKER"

// result is the outcome of one seed.
type result struct {
	Seed int
	// Rule is the broken rule, or "" if the seed has passed.
	Rule        string
	Explanation string
	// Report is all that a failure prints.
	Report string
	// UsesMutex says that a server has locked the mutex of its environment.
	UsesMutex     bool
	HasLostPauses bool
}

const (
	raceRule  = "No data races (the Go memory model)"
	crashRule = "A server must not crash" + ofThisLab
)

func (r result) hasPassed() bool { return r.Rule == "" }

// command repeats the seed.
func (r result) command(p part) string {
	command := fmt.Sprintf("go test -part %d -seed %d", int(p), r.Seed)
	if r.Rule == raceRule {
		command += " -race"
	}
	return command
}

// work runs in the worker. It stops early once the finished seeds keep much memory or many goroutines, which
// would count against the later seeds.
func work(t *testing.T, subject program) {
	for k := range *seedsFlag {
		sendResult(runSeed(t, subject, part(*partFlag), *fromFlag+k))
		if usedMemory() > maxMemory/2 || runtime.NumGoroutine() > maxGoroutines/5 {
			return
		}
	}
}

func isWorker() bool { return os.Getenv(workerVariable) != "" }

func sendResult(r result) {
	file, err := os.OpenFile(os.Getenv(workerVariable), os.O_WRONLY|os.O_APPEND, 0)
	check(err)
	check(json.NewEncoder(file).Encode(r))
	check(file.Close())
}

// runWorker returns the results of one or more seeds in a row, and at most count. Only the last can be a failure.
func runWorker(p part, from, count int) []result {
	file, err := os.CreateTemp("", "raft-lab")
	check(err)
	defer os.Remove(file.Name())
	defer file.Close()
	worker := exec.Command(os.Args[0], "-test.run=^TestLab$",
		fmt.Sprint("-part=", int(p)), fmt.Sprint("-from=", from), fmt.Sprint("-seeds=", count),
		fmt.Sprint("-events=", *eventsFlag), fmt.Sprint("-hang=", *hangFlag))
	if testing.CoverMode() != "" { // go test adds up the counters of all processes that write to this folder.
		worker.Args = append(worker.Args, "-test.gocoverdir="+flag.Lookup("test.gocoverdir").Value.String())
	}
	worker.Env = append(os.Environ(), workerVariable+"="+file.Name(), "GORACE=halt_on_error=1 atexit_sleep_ms=0")
	output := &lastWords{}
	worker.Stdout = output
	worker.Stderr = output
	exitError := worker.Run()

	var results []result
	for decoder := json.NewDecoder(file); decoder.More(); {
		var r result
		check(decoder.Decode(&r))
		results = append(results, r)
		if !r.hasPassed() {
			return results
		}
	}
	if exitError == nil && len(results) > 0 {
		return results
	}
	results = results[:min(len(results), count-1)] // A worker that fails after its last seed fails that seed.
	return append(results, crashResult(from+len(results), string(output.text), exitError))
}

// crashResult describes a worker that has ended without a verdict.
func crashResult(seed int, output string, exitError error) result {
	r := result{Seed: seed, Rule: crashRule, Report: output}
	r.Explanation, _, _ = strings.Cut(output, "\n")
	if strings.HasPrefix(output, "WARNING: DATA RACE") {
		r.Rule = raceRule
	} else if !crashStart.MatchString(output) {
		r.Explanation = fmt.Sprintf("The seed's process has ended early: %v", exitError)
		r.Report += r.Explanation + "\n"
	}
	return r
}

var crashStart = regexp.MustCompile(`(?m)^(panic: |fatal error: |WARNING: DATA RACE)`)

// lastWords keeps the beginning of Go's report of a crash, or else the end of the output. A server may print
// without end.
type lastWords struct {
	text     []byte
	hasCrash bool
}

func (l *lastWords) Write(data []byte) (int, error) {
	const maxCrashBytes, maxOtherBytes = 16 << 10, 1 << 10
	l.text = append(l.text, data...)
	if start := crashStart.FindIndex(l.text); start != nil && !l.hasCrash {
		l.hasCrash = true
		l.text = l.text[start[0]:]
	}
	if l.hasCrash {
		l.text = l.text[:min(len(l.text), maxCrashBytes)]
	} else {
		l.text = bytes.Clone(l.text[max(0, len(l.text)-maxOtherBytes):])
	}
	return len(data), nil
}

// check ends the test after an error that is no fault of the servers.
func check(err error) {
	if err != nil {
		panic(fmt.Sprint("the lab cannot continue: ", err))
	}
}
