package lab

import (
	"testing"

	"dbdb/tests/mutants/mutant"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSecondLockNamesTheLineOfTheFirst(t *testing.T) {
	h := newHandout(t)
	h.solveWith(t, findMutant(t, "1-second-lock"))

	output, err := h.run("test", "-part=1", "-seeds=1")

	assert.Error(t, err)
	assert.Regexp(t, `locks r.mu at raft.go:\d+ in \(\*Raft\).tick. Before any Unlock, it locks it again here:\s+raft.go:\d+ in \(\*Raft\).cluster`, output)
}

func TestSolutionForRelease150PassesWithItsOwnMutex(t *testing.T) {
	h := newHandout(t)
	h.solveWith(t, findMutant(t, "second/correct/own-mutex"))

	output, err := h.run("test", "-seeds=3")

	assert.NoError(t, err, output)
	assert.Contains(t, output, "Not checked: what can happen between an Unlock and the next Lock")
}

func TestSeedIsRepeatedWithoutPausesIfASecondMutexStopsTheClock(t *testing.T) {
	h := newHandout(t)
	h.solveWith(t, findMutant(t, "second/correct/outer-mutex"))

	output, err := h.run("test", "-part=2", "-seeds=10")

	assert.NoError(t, err, output)
	assert.Contains(t, output, "because a second mutex prevents pauses")
}

func TestVetPassesTheHandoutAndReportsAValueReceiver(t *testing.T) {
	h := newHandout(t)
	output, err := h.run("vet", ".")
	require.NoError(t, err, output)
	h.solveWith(t, editOfMini("", "func (r *Raft) tick", "func (r Raft) tick"))

	output, err = h.run("vet", ".")

	assert.Error(t, err)
	assert.Contains(t, output, "tick passes lock by value")
}

func TestRaceDetectorFindsATermThatIsReadWithoutTheMutex(t *testing.T) {
	needsMutantsFlag(t)
	h := newHandout(t)
	for name, m := range map[string]mutant.Mutant{
		"before a call":   editOfMini("Raft.sendAppendEntries", "var reply", "args.Term = min(args.Term, r.currentTerm); var reply"),
		"after a call":    editOfMini("Raft.sendAppendEntries", "err != nil", "err != nil || r.currentTerm != args.Term"),
		"before a Lock":   editOfMini("Raft.AppendEntries", "r.mu.Lock()", "reply.Term = r.currentTerm; r.mu.Lock()"),
		"after an Unlock": editOfMini("Raft.Propose", "var err error", "log.Print(r.currentTerm); var err error"),
	} {
		t.Run(name, func(t *testing.T) {
			h.solveWith(t, m)
			t.Setenv("CGO_ENABLED", "1")

			output, err := h.run("test", "-race", "-short")

			assert.Error(t, err)
			assert.Contains(t, output, "WARNING: DATA RACE")
		})
	}
}
