package lab

import (
	"os"
	"path/filepath"
	"testing"

	"dbdb/tests/mutants/mutant"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

func TestCoverageIncludesTheWorkers(t *testing.T) {
	needsMutantsFlag(t)
	h := newHandout(t)
	h.solve(t, mini, mutant.Mutant{})

	output := h.pass(t, "test", "-cover", "-part=2", "-seeds=2")

	assert.Regexp(t, `coverage: [1-9]\d\.\d%`, output)
}

// Each write to /dev/full fails, as if a student's log had filled the temporary folder.
func TestWorkerEndsIfItCannotWriteItsResult(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip(err)
	}
	h := newHandout(t)
	h.solve(t, mini, editOfMini("", "func (r *Raft) startElection() {", "func (r *Raft) startElection() { fillDisk()"))
	testkit.WriteFile(t, filepath.Join(string(h), "added.go"), `package main
		import ("log"; "os")
		func fillDisk() {
			os.Setenv("`+resultsVariable+`", "/dev/full")
			log.Fatal("my log is full")
		}`)

	output := h.fail(t, "test", "-part=1", "-seeds=1", "-timeout=1m")

	assert.Regexp(t, `Broken rule: .*\n.*the lab cannot continue: .*no space left on device`, output)
}
