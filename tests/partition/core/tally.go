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

// This file runs one stage, and returns its tally: the number of its runs, and what they have found. Most stages submit
// their own tally. If a stage crashes, or fails as an ordinary test, this file derives the finding from its output.

// run returns the stage's tally. It returns an error if the stage fails without a finding, as when the code does not
// compile.
func (s stage) run() (verdict.Tally, error) {
	dir, err := os.MkdirTemp("", "verdict")
	if err != nil {
		return verdict.Tally{}, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "tally.json")
	output, commandErr := s.command.run(verdict.FileVariable + "=" + path)

	// The file is missing after a crash, and usually after ordinary tests. The tally then begins empty.
	var tally verdict.Tally
	submitted, err := verdict.Load(path)
	if err == nil {
		tally = submitted[0] // A stage submits one tally.
	}
	hasFailed := commandErr != nil
	_, crash, _ := verdict.CutCrash(output)
	if hasFailed && crash != "" {
		s.addCrash(&tally, crash)
	}
	if hasFailed && len(tally.Findings) == 0 {
		if !s.isOrdinaryTests {
			return tally, fmt.Errorf("%s\nThere is no verdict, because this command failed: %s: %w",
				output, s.command, commandErr)
		}
		tally.Unit = "other tests of Raft alone"
		tally.Add(&verdict.Finding{
			Kind:    verdict.Different,
			Summary: "a test expects other steps",
			Rerun:   string(s.command),
		})
	}
	tally.Evidence = output
	return tally, nil
}

// addCrash adds the finding that a stage could not submit, because its process has ended.
func (s stage) addCrash(tally *verdict.Tally, crash string) {
	tally.Unit = cmp.Or(tally.Unit, "tests of Raft alone")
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

// statusLine matches the lines that say only what has passed or failed, which the final verdict says too.
var statusLine = regexp.MustCompile(`(?m)^(✓|ok\s|FAIL$|\d+ of \d+ seeds, |.*Verdict: ).*\n`)

// run runs the command with further environment variables. It returns the output without its status lines.
func (c command) run(variables ...string) (output string, err error) {
	shell := exec.Command("sh", "-c", string(c))
	shell.Env = append(shell.Environ(), variables...)
	printed, err := shell.CombinedOutput()
	// The line of a crash must stay, even if a print without a newline makes it begin like a status line.
	before, crash, after := verdict.CutCrash(string(printed))
	return statusLine.ReplaceAllString(before, "") + crash + statusLine.ReplaceAllString(after, ""), err
}
