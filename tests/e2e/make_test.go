package e2e

import (
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the Makefile's own decisions. A stub stands in for the go command.

// makeWithStub returns a make command for an empty folder, in which go is the given shell script.
func makeWithStub(t *testing.T, goScript string, args ...string) *exec.Cmd {
	readSources()
	dir := t.TempDir()
	testkit.WriteFile(t, filepath.Join(dir, "Makefile"), readFile(t, "../../Makefile"))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), []byte("#!/bin/sh\n"+goScript), 0o700))
	cmd := exec.Command("make", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "MAKEFLAGS=", "MAKELEVEL=", "LC_ALL=C")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

func TestBareMakeFitsOnOneScreen(t *testing.T) {
	screen := mustRun(t, makeWithStub(t, "exit 1"))

	lines := strings.Split(screen, "\n")
	assert.Less(t, len(lines), 24)
	for _, line := range lines {
		assert.LessOrEqual(t, len(line), 80, line)
	}
	for _, target := range []string{"run", "test", "playground", "lab", "partition", "help"} {
		assert.Contains(t, screen, "make "+target+" ")
	}
}

func TestCtrlCIsAnErrorOnlyIfItInterruptsAResult(t *testing.T) {
	if signal.Ignored(os.Interrupt) {
		t.Skip("a background job ignores Ctrl-C")
	}
	// Like go run, the stub exits with 1 after Ctrl-C. It pauses, because GNU Make 4.3 loses a child that ends while
	// make begins to handle the signal.
	const interruptedGo = "trap 'sleep 0.5; exit 1' INT; sleep 0.1; kill -INT 0"
	for args, isError := range map[string]bool{
		"playground": false, "learn": false, "learn CHECK=1": true, "learn GRADE=1": true, "learn RESTORE=1": true, "site": true,
	} {
		out, _ := makeWithStub(t, interruptedGo, strings.Fields(args)...).CombinedOutput() // make dies of the signal.

		assert.Equal(t, isError, strings.Contains(string(out), "***"), "make %s: %s", args, out)
	}
}

func TestFailureOfThePlaygroundOrTheCourseFailsMake(t *testing.T) {
	for _, target := range []string{"playground", "learn"} {
		assert.Error(t, makeWithStub(t, "exit 1", target).Run(), target)
	}
}

// Only the course can enable the shipped function again.
func TestMakeCallsTheCourseAfterExercisesWereDeleted(t *testing.T) {
	for _, target := range []string{"build", "playground", "quick", "test"} {
		cmd := makeWithStub(t, `echo "$@" >>calls`, target)
		require.NoError(t, os.Mkdir(filepath.Join(cmd.Dir, "raft"), 0o700))
		testkit.WriteFile(t, filepath.Join(cmd.Dir, "raft/rules.go"), "func (r *Raft) _() { // vote is in exercises.go\r\n")

		mustRun(t, cmd)

		assert.Regexp(t, "^run ./tests/study/learn ", readFile(t, filepath.Join(cmd.Dir, "calls")), target)
	}
}
