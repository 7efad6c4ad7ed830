package lab

import (
	"testing"

	"dbdb/tests/mutants/mutant"

	"github.com/stretchr/testify/assert"
)

func TestSecondLockNamesTheLineOfTheFirst(t *testing.T) {
	h := newHandout(t)
	h.solveWith(t, findMutant(t, "1-second-lock"))

	output := h.fail(t, "test", "-part=1", "-seeds=1")

	assert.Regexp(t, `locks r.mu at raft.go:\d+ in \(\*Raft\).tick. Before any Unlock, it locks it again here:\s+raft.go:\d+ in \(\*Raft\).cluster`, output)
}

func TestSolutionForRelease150PassesWithItsOwnMutex(t *testing.T) {
	h := newHandout(t)
	h.solveWith(t, findMutant(t, "second/correct/own-mutex"))

	output := h.pass(t, "test", "-seeds=3")

	assert.Contains(t, output, "Not checked: what can happen between an Unlock and the next Lock")
}

func TestSeedIsRepeatedWithoutPausesIfASecondMutexStopsTheClock(t *testing.T) {
	h := newHandout(t)
	h.solveWith(t, findMutant(t, "second/correct/outer-mutex"))

	output := h.pass(t, "test", "-part=2", "-seeds=10")

	assert.Contains(t, output, "because a second mutex prevents pauses")
}

func TestVetPassesTheHandoutAndReportsAValueReceiver(t *testing.T) {
	h := newHandout(t)
	h.pass(t, "vet", ".")
	h.solveWith(t, editOfMini("", "func (r *Raft) tick", "func (r Raft) tick"))

	output := h.fail(t, "vet", ".")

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

			output := h.fail(t, "test", "-race", "-short")

			assert.Contains(t, output, "WARNING: DATA RACE")
		})
	}
}
