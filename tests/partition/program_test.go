package partition

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/judge"
	"dbdb/tests/partition/report"

	"github.com/stretchr/testify/require"
)

// This file is the entry point of make partition BIN=PROGRAM, which tests another store than dbdb. Package judge does
// the work, in a child process that has network namespaces of its own.

// TestProgram passes only if the judge has run the program that -bin names, and has found no violation.
func TestProgram(t *testing.T) {
	if !isNamedByRun("TestProgram") {
		t.Skip("runs only if -run names it")
	}
	program, err := filepath.Abs(flags.program) // The nodes have other working directories.
	require.NoError(t, err)
	if _, err := exec.LookPath(program); err != nil {
		refuse(t, fmt.Sprintf("BIN must be the path of one executable file, without arguments: %v", err))
	}

	// The parent and the child both enter this subtest. The parent starts the child, and the child runs the judge.
	var results []history.Result
	t.Run(history.ProcessesBackend, func(t *testing.T) {
		if !isChild() {
			results = resultsOfChild(t)
			return
		}
		network := cluster.NewProcesses(t, judge.Nodes)
		result := judge.Run(network, program, t.TempDir())
		saveResult(t, result)
	})
	if isChild() {
		return
	}

	if t.Failed() {
		refuse(t, "the judge itself has failed, as its output above shows")
	}
	if len(results) == 0 {
		refuse(t, "the judge could not run. It needs Linux, iproute2, nftables, and either root or user namespaces")
	}
	result := results[0]
	if result.Refusal != "" {
		refuse(t, result.Refusal)
	}
	result.Rerun = fmt.Sprintf("make partition BIN='%s'", flags.program) + timingVaries
	conclude(t, report.Report{Results: []history.Result{result}})
}

// refuse ends the test without a verdict. The test fails, because a program that was not judged must not pass.
func refuse(t *testing.T, reason string) {
	fmt.Fprintf(&conclusion, "No verdict: %s.\n", reason)
	t.FailNow()
}
