package main

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"dbdb/tests/verdict"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests run made-up stages, which are short shell commands, and check the verdict that their outcomes lead to.
// The shell command false stands for a failing go test.

// noFile is the path for the tallies in a test that ends before it saves them.
const noFile = ""

// stageThatFinds returns a stage that submits a tally with one finding, prints its evidence, and fails.
func stageThatFinds(t *testing.T, kind verdict.Kind) stage {
	prepared := filepath.Join(t.TempDir(), "tally.json")
	tally := verdict.Tally{Runs: 1, Findings: []verdict.Finding{{Kind: kind, Seed: 1}}}
	require.NoError(t, verdict.Save(prepared, tally))
	script := fmt.Sprintf(`cp %q "$%s"; echo evidence of %v; false`, prepared, verdict.FileVariable, kind)
	return stage{command: command(script)}
}

// stageThatFails returns a stage that prints a line and fails, without submitting a tally.
func stageThatFails(line string) stage { return stage{command: command("echo " + line + "; false")} }

// stageThatCrashes prints a line, and then a stack as Go does.
func stageThatCrashes(line string) stage {
	return stageThatFails(line + "; echo; echo goroutine 7")
}

// savedBy runs the stages, and returns the tallies that they leave for the partition suite.
func savedBy(t *testing.T, stages ...stage) []verdict.Tally {
	path := filepath.Join(t.TempDir(), "bin", "core.json")
	require.NoError(t, runAll(io.Discard, stages, path))
	tallies, err := verdict.Load(path)
	require.NoError(t, err)
	return tallies
}

func TestMildFindingsAreLeftToTheSuite(t *testing.T) {
	tallies := savedBy(t,
		stageThatFinds(t, verdict.Slower),
		stageThatFinds(t, verdict.NoProgress),
		stageThatFinds(t, verdict.Different),
	)

	assert.Len(t, tallies, 3)
	assert.Equal(t, "evidence of no progress\n", verdict.Evidence(tallies...), "the gravest finding is shown")
}

func TestWrongResultEndsTheRunWithItsShrunkEvidence(t *testing.T) {
	wrong := stageThatFinds(t, verdict.WrongResult)
	wrong.shrink = func(uint64) command { return "echo a short script" }
	stages := []stage{stageThatFinds(t, verdict.NoProgress), wrong, stageThatFails("this stage must not run")}
	var out strings.Builder

	err := runAll(&out, stages, noFile)

	assert.ErrorIs(t, err, errEndedEarly)
	assert.Regexp(t, "(?s)a short script.*Verdict: wrong result", out.String())
}

func TestCodeThatDoesNotCompileGetsNoVerdict(t *testing.T) {
	err := runAll(io.Discard, []stage{stageThatFails("syntax error")}, noFile)

	assert.ErrorContains(t, err, "syntax error\n\nThere is no verdict")
}

func TestOrdinaryTestThatFailsIsADifference(t *testing.T) {
	tallies := savedBy(t, stage{command: "false", isOrdinaryTests: true})

	assert.Equal(t, verdict.Different, verdict.Gravest(tallies...).Kind)
}

func TestStageThatCrashesHasAKind(t *testing.T) {
	kindOfCrash := map[string]verdict.Kind{
		"fatal error: stack overflow":          verdict.WrongResult,
		"panic: wrong result: Election Safety": verdict.WrongResult,
		"panic: no progress: Recovery in time": verdict.NoProgress,
		"ok so farpanic: after a Printf":       verdict.WrongResult,
	}
	for crash, want := range kindOfCrash {
		for _, isOrdinary := range []bool{false, true} {
			s := stageThatCrashes(crash)
			s.isOrdinaryTests = isOrdinary

			tally, err := s.run()

			require.NoError(t, err)
			assert.Equal(t, want, verdict.Gravest(tally).Kind, crash)
		}
	}
}

func TestStageThatHangsEndsTheRunWithoutProgress(t *testing.T) {
	stages := []stage{stageThatCrashes("panic: test timed out after 10m0s"), stageThatFails("this stage must not run")}
	var out strings.Builder

	err := runAll(&out, stages, noFile)

	assert.ErrorIs(t, err, errEndedEarly)
	assert.Regexp(t, "(?s)test timed out.*Verdict: no progress.*hung for minutes", out.String())
}
