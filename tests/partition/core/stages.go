package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"dbdb/tests/verdict"
)

// This file lists the stages that check package raft, and turns the outcome of each into a tally of runs and findings.

// stage is a shell command that checks the core. The command submits its tally by writing it to the file that the
// environment variable verdict.FileVariable names.
type stage struct {
	command command
	// shrink returns a command that reduces a failing seed to a short script. It is nil if the stage's own output is
	// short enough.
	shrink func(seed uint64) command
	// isOrdinaryTests is set for plain Go tests, which submit no tally. They expect particular steps of Raft, so their
	// failure shows only that the behavior is different, unless they crash.
	isOrdinaryTests bool
}

// stages returns the checks of the core, beginning with the checks that explain a failure best. Random checks begin
// at firstSeed. hasOwnCode says that a student has replaced a function of the core, as an exercise of the course.
func stages(firstSeed uint64, hasOwnCode bool) []stage {
	// A schedule is a random script for a small cluster.
	schedules := stage{command: goTest("./tests/sim/play -run TestSchedules -from=%d -seeds=1000", firstSeed)}
	simulation := stage{
		command: goTest("./tests/sim -run 'TestSim$' -from=%d -seeds=800 -failures=0", firstSeed),
		shrink: func(seed uint64) command {
			return goTest("./tests/sim/play -run TestRecordings -from=%d -seeds=1", seed)
		},
	}
	// A student's correct solution may take other steps than the transcripts record, so its output is not compared.
	transcripts := stage{command: goTest("./tests/scripts -run TestScripts -compare=%t", !hasOwnCode)}
	if hasOwnCode {
		course := stage{command: "go run ./tests/study/learn -check"}
		return []stage{course, schedules, simulation, transcripts, otherTests("./tests/sim")}
	}
	return []stage{schedules, simulation, transcripts, otherTests("./tests/scripts ./tests/sim/play ./tests/sim")}
}

// otherTests returns a stage for the tests of these packages that no other stage runs.
func otherTests(packages string) stage {
	return stage{
		command:         goTest("-short -skip 'TestSchedules|TestSim$|TestScripts' %s", packages),
		isOrdinaryTests: true,
	}
}

// run returns the stage's tally. It returns an error if the stage fails without a finding, as when the code does not
// compile.
func (s stage) run() (verdict.Tally, error) {
	dir, err := os.MkdirTemp("", "verdict")
	if err != nil {
		return verdict.Tally{}, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "tally.json")
	output, failure := s.command.run(verdict.FileVariable + "=" + path)

	// The file is missing after a crash, and after ordinary tests. The tally then begins empty.
	var tally verdict.Tally
	submitted, err := verdict.Load(path)
	if err == nil {
		tally = submitted[0]
	}
	crash := crashLine.FindString(output)
	if failure != nil && crash != "" {
		s.countCrash(&tally, crash)
	}
	if failure != nil && len(tally.Findings) == 0 {
		if !s.isOrdinaryTests {
			return tally, fmt.Errorf("%s\nThere is no verdict, because this command failed: %s: %w",
				output, s.command, failure)
		}
		tally.Unit = "other tests of the core"
		tally.Add(&verdict.Finding{
			Kind:    verdict.Different,
			Summary: "a test expects other steps",
			Rerun:   string(s.command),
		})
	}
	tally.Evidence = output
	return tally, nil
}

// crashLine matches the line with which Go ends a test's process, as after an endless recursion or an endless loop.
var crashLine = regexp.MustCompile(`(?m)^(panic|fatal error): .*`)

// countCrash adds the finding that a stage could not submit, because its process has ended.
func (s stage) countCrash(tally *verdict.Tally, crash string) {
	tally.Unit = cmp.Or(tally.Unit, "tests of the core")
	tally.HasHung = strings.HasPrefix(crash, "panic: test timed out")
	// When a check of the simulator fails, it panics with a message that begins with the kind of finding. In an
	// ordinary test, nothing recovers that panic.
	violatesLiveness := strings.HasPrefix(crash, "panic: "+verdict.NoProgress.String())
	kind := verdict.WrongResult
	if tally.HasHung || violatesLiveness {
		kind = verdict.NoProgress
	}
	tally.Add(&verdict.Finding{Kind: kind, Summary: crash, Rerun: string(s.command)})
}

// command is a line for the shell, so that the user can paste it.
type command string

// goTest returns a go test command with the formatted arguments. It bypasses Go's cache of results, because a cached
// test submits no tally.
func goTest(format string, args ...any) command {
	return command("go test -count=1 " + fmt.Sprintf(format, args...))
}

// noEvidence matches the lines that say only what has passed or failed, which the final verdict says too.
var noEvidence = regexp.MustCompile(`(?m)^(✓|ok\s|FAIL$|\d+ seeds, |.*Verdict: ).*\n`)

// run runs the command with further environment variables. It returns the output without the lines of noEvidence.
func (c command) run(variables ...string) (output string, err error) {
	shell := exec.Command("sh", "-c", string(c))
	shell.Env = append(shell.Environ(), variables...)
	printed, err := shell.CombinedOutput()
	return noEvidence.ReplaceAllString(string(printed), ""), err
}
