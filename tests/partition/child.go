package partition

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/report"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

// This file runs one seed of a campaign in a child process, which is this test binary with -test.run=TestSeed. A child
// that finishes writes its result to a file. If it crashes or hangs, the parent builds the result from its output.

// resultVariable is the environment variable that tells a child where to write its result.
const resultVariable = "PARTITION_TEST_RESULT"

func isChild() bool { return os.Getenv(resultVariable) != "" }

// hangSummary is the summary of the violation that a child gets if its parent must abort it.
const hangSummary = "virtual time has stopped: a goroutine is in an endless loop, or waits for a mutex forever"

// hangTimeout is the real time after which a seed counts as hung. The parent must enforce it, because the seeded
// runtime never preempts a goroutine.
func hangTimeout() time.Duration {
	if seedRuntime == nil {
		return 10 * time.Minute // This is make test, which must pass even on a slow machine.
	}
	return 3 * time.Minute
}

// runInChild runs a seed with further flags, and returns its result. It aborts the child when ctx ends.
func (c *campaign) runInChild(ctx context.Context, seed uint64, flags ...string) trial {
	ctx, cancel := context.WithTimeout(ctx, hangTimeout())
	defer cancel()
	dir, err := os.MkdirTemp(c.dir, "")
	testkit.Must(err)
	defer os.RemoveAll(dir)
	resultFile := filepath.Join(dir, "result")

	child := c.childCommand(seed, flags)
	// The campaign runs one child per core. A high GOGC lets each child spend less time on garbage.
	child.Env = append(child.Environ(), resultVariable+"="+resultFile, "GOMAXPROCS=1", "GOGC=400", "TMPDIR="+dir)
	var printed strings.Builder
	child.Stdout, child.Stderr = &printed, &printed
	testkit.Must(child.Start())
	// At SIGABRT, Go prints the stacks before it exits. The signal fails only if the child has already exited.
	stop := context.AfterFunc(ctx, func() { _ = child.Process.Signal(syscall.SIGABRT) })
	defer stop()
	exitErr := child.Wait()

	steps, output := stepMessage.cut(printed.String())
	r, output := c.readResult(seed, output, resultFile)
	hasFinished := r.Duration != 0
	failedWithoutViolation := exitErr != nil && len(r.Violations) == 0
	if !hasFinished || failedWithoutViolation {
		crash := describeCrash(output, child.ProcessState)
		crash.At = history.Never // All steps, faults and other violations came before the crash.
		if ctx.Err() != nil {
			crash.Kind, crash.Summary = verdict.NoProgress, hangSummary
		}
		r.Violations = append(r.Violations, crash)
		r.PutGravestFirst()
	}
	if len(steps) > 0 {
		for k, v := range r.Violations {
			r.Violations[k].Steps = report.DrawSteps(r.World.Nodes, steps, v)
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.virtualTime += r.Duration
	c.cpuTime += child.ProcessState.UserTime() + child.ProcessState.SystemTime()
	return r
}

// childCommand returns the command line of a child, with the campaign's own selection and the further flags.
func (c *campaign) childCommand(seed uint64, flags []string) *exec.Cmd {
	self, err := os.Executable()
	testkit.Must(err)
	args := []string{"-test.run=^TestSeed$", "-test.v", fmt.Sprint("-seed=", seed)}
	if c.coverDir != "" {
		args = append(args, "-test.gocoverdir="+c.coverDir)
	}
	return exec.Command(self, slices.Concat(args, c.selection(), flags)...)
}

// faultLine matches the line with which a fault begins in a node's log, and captures the fault's name.
var faultLine = regexp.MustCompile(`FAULT: begin of: ([^"]*)`)

// readResult returns a child's result, and its output without the messages of messages.go.
func (c *campaign) readResult(seed uint64, output, resultFile string) (r trial, rest string) {
	parts, output := partMessage.cut(output)
	interrupts, output := interruptMessage.cut(output)
	violations, output := violationMessage.cut(output)

	r.Backend = history.VirtualBackend
	r.Seed = seed
	r.Rerun = c.rerunCommand(history.VirtualBackend, seed)
	r.parts = parts
	r.timing = c.timing
	if len(interrupts) > 0 {
		r.lastInterrupt = interrupts[len(interrupts)-1]
	}
	err := loadResult(resultFile, &r.Result)
	if err == nil {
		return r, output
	}

	// The child has crashed before it wrote the file, so its messages and its log must stand in.
	for _, v := range violations {
		r.Add(v)
	}
	wasReached := func(part string) bool { return slices.Contains(parts, part) }
	r.World = reduceWorld(c.world(seed), wasReached).Setup()
	for _, match := range faultLine.FindAllStringSubmatch(output, -1) {
		r.Faults = append(r.Faults, history.Span{Name: match[1]})
	}
	return r, output
}

// loadResult decodes a child's result file into r.
func loadResult(path string, r *history.Result) error {
	encoded, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(encoded, r)
}

// deadlock matches the crashes with which synctest and the seeded runtime end a run whose goroutines wait forever.
var deadlock = regexp.MustCompile(`^(panic|fatal error): deadlock: `)

// describeCrash turns the output of a child that gave no verdict into a violation. A panic is a wrong result, while a
// deadlock or an unexplained exit is a lack of progress.
func describeCrash(output string, exit *os.ProcessState) history.Violation {
	v := history.Violation{
		Kind:      verdict.NoProgress,
		Guarantee: history.Stability,
		Summary:   "the run ended without a verdict: " + exit.String(),
	}
	if match := cluster.CrashLine.FindStringIndex(output); match != nil {
		begin, end := match[0], match[1]
		v.Summary = output[begin:end]
		v.Stacks = strings.TrimSpace(output[end:])
		output = output[:begin]
		if !deadlock.MatchString(v.Summary) {
			v.Kind = verdict.WrongResult
		}
	}
	var testOutput string
	for line := range strings.Lines(output) {
		if cluster.LogTime.MatchString(line) {
			v.Logs = append(v.Logs, strings.TrimSpace(line))
		} else {
			testOutput += line
		}
	}
	const maxLogLines = 100
	v.Logs = history.LastOf(v.Logs, maxLogLines)
	// Without stacks, the test's own output is the best clue.
	v.Stacks = cmp.Or(v.Stacks, strings.TrimSpace(testOutput))
	return v
}
