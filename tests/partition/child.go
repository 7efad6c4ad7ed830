package partition

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/report"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

// This file runs one seed of a campaign in a child process, which is this test binary with -test.run=TestSeed. A child
// that finishes writes its result to a file. If it crashes or hangs, crash.go builds the result from its output.

// resultVariable is the environment variable that tells a child where to write its result.
const resultVariable = "PARTITION_TEST_RESULT"

func isChild() bool { return os.Getenv(resultVariable) != "" }

// hangSummary is the summary of the violation that a child gets if its parent must abort it.
const hangSummary = "virtual time has stopped: a goroutine is in an endless loop, or waits for a mutex forever"

// hangTimeout is the real time after which a seed counts as hung. The parent must enforce it. The seeded runtime
// never preempts a goroutine, so an endless loop would keep a timer in the child from firing.
func hangTimeout() time.Duration {
	if !hasSeededRuntime() {
		return 10 * time.Minute // A plain go test, as in make test, must pass even on a slow machine.
	}
	return 3 * time.Minute
}

// runInChild runs a seed with further flags, and returns its result. It aborts the child when ctx ends, or after
// hangTimeout.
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
	output, exitErr := runOrAbort(ctx, child)

	steps, output := stepMessage.cut(output)
	t, output := c.readResult(seed, output, resultFile)
	hasFinished := t.Duration != 0 // Only the result file has the duration.
	failedWithoutViolation := exitErr != nil && len(t.Violations) == 0
	if !hasFinished || failedWithoutViolation {
		crash := describeCrash(output, child.ProcessState)
		crash.At = history.Never // All steps, faults and other violations came before the crash.
		wasAborted := ctx.Err() != nil
		if wasAborted {
			crash.Kind, crash.Summary = verdict.NoProgress, hangSummary
		}
		t.Violations = append(t.Violations, crash)
		t.PutGravestFirst()
	}
	if len(steps) > 0 { // Only a child with -debug sends the nodes' steps.
		for k, v := range t.Violations {
			t.Violations[k].Steps = report.DrawSteps(t.World.Nodes, steps, v)
		}
	}
	return t
}

// runOrAbort runs a child, and returns all that it has printed. When ctx ends, the child gets SIGABRT, at which Go
// prints the stacks and exits.
func runOrAbort(ctx context.Context, child *exec.Cmd) (output string, exitErr error) {
	var printed strings.Builder
	child.Stdout, child.Stderr = &printed, &printed
	testkit.Must(child.Start())
	stop := context.AfterFunc(ctx, func() {
		_ = child.Process.Signal(syscall.SIGABRT) // This fails only if the child has already exited.
	})
	defer stop()
	exitErr = child.Wait()
	return printed.String(), exitErr
}

// childCommand returns the command line of a child, with the campaign's own flags and then the further flags.
func (c *campaign) childCommand(seed uint64, flags []string) *exec.Cmd {
	self, err := os.Executable()
	testkit.Must(err)
	args := []string{"-test.run=^TestSeed$", "-test.v", fmt.Sprint("-seed=", seed)}
	if c.opts.coverDir != "" {
		args = append(args, "-test.gocoverdir="+c.opts.coverDir)
	}
	return exec.Command(self, slices.Concat(args, c.opts.seedFlags(), flags)...)
}

// readResult returns a child's result, and the rest of its output. The child prints a message for each part of the seed
// that it reaches, for some interrupts, and for violations (see messages.go). readResult consumes those messages.
func (c *campaign) readResult(seed uint64, output, resultFile string) (t trial, rest string) {
	parts, output := partMessage.cut(output)
	interrupts, output := interruptMessage.cut(output)
	violations, output := violationMessage.cut(output)

	t.Backend = history.VirtualBackend
	t.Seed = seed
	t.Rerun = c.opts.rerunCommand(history.VirtualBackend, seed)
	t.parts = parts
	t.timing = c.opts.timing
	if len(interrupts) > 0 {
		t.lastInterrupt = interrupts[len(interrupts)-1]
	}
	err := loadResult(resultFile, &t.Result)
	if err != nil { // The child has crashed before it wrote the file.
		t.reconstruct(c.opts.drawWorld(seed), violations, output)
	}
	return t, output
}

// loadResult decodes a child's result file into r.
func loadResult(path string, r *history.Result) error {
	encoded, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(encoded, r)
}
