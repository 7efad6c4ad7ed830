package judge

import (
	"fmt"
	"testing"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests give the judge's checker made-up histories, and expect it to find exactly the wrong ones.

const (
	hotKey       = "hot"
	writeOnceKey = writeOncePrefix // The judge writes such a key once, and reads it at the end.
)

// script builds a history in which each operation ends before the next begins.
type script []operation

func (s script) add(op operation, outcome history.Outcome) script {
	op.Text = "get " + op.value
	if op.isWrite {
		op.Text = "set " + op.value
	}
	op.Call = time.Duration(len(s)) * time.Second
	op.Return = op.Call + time.Millisecond
	op.Outcome = outcome
	return append(s, op)
}

// set adds an acknowledged write.
func (s script) set(key, value string) script {
	return s.add(operation{isWrite: true, key: key, value: value}, history.Succeeded)
}

// trySet adds a write with an unknown outcome.
func (s script) trySet(key, value string) script {
	return s.add(operation{isWrite: true, key: key, value: value}, history.Unknown)
}

// get adds a read that returns the value.
func (s script) get(key, value string) script {
	return s.add(operation{key: key, value: value}, history.Succeeded)
}

// withRounds adds writes of new values to the hot key, each followed by a correct read.
func (s script) withRounds(rounds int) script {
	for range rounds {
		value := fmt.Sprint("round-", len(s))
		s = s.set(hotKey, value).get(hotKey, value)
	}
	return s
}

// enoughForAVerdict returns the shortest history that passes.
func enoughForAVerdict() script { return script{}.withRounds(minOperations) }

// violations returns what the judge finds in the history.
func (s script) violations() []history.Violation {
	j := &judge{ops: s, cancel: func() {}, result: history.Result{Checked: map[string]int{}}}
	j.checkHistory()
	return j.result.Violations
}

func evidence(v history.Violation) (texts []string) {
	for _, op := range v.Ops {
		texts = append(texts, op.Text)
	}
	return texts
}

func TestStaleReadIsShownWithOnlyItsTwoWrites(t *testing.T) {
	s := enoughForAVerdict()
	s = s.set(hotKey, "old").set(hotKey, "new").get(hotKey, "old")
	s = s.withRounds(100)

	found := s.violations()

	require.Len(t, found, 1)
	assert.Equal(t, history.Linearizability, found[0].Guarantee)
	assert.Equal(t, verdict.WrongResult, found[0].Kind)
	assert.Equal(t, []string{"set old", "set new", "get old"}, evidence(found[0]))
}

func TestLostWriteViolatesDurability(t *testing.T) {
	histories := map[string]script{
		"lost set":    enoughForAVerdict().set(writeOnceKey, "a").get(writeOnceKey, noValue),
		"lost delete": enoughForAVerdict().set(writeOnceKey, "a").set(writeOnceKey, noValue).get(writeOnceKey, "a"),
	}
	for name, s := range histories {
		found := s.violations()

		require.Len(t, found, 1, name)
		assert.Equal(t, history.Durability, found[0].Guarantee, name)
	}
}

func TestValueThatNobodyWroteIsWrong(t *testing.T) {
	found := enoughForAVerdict().get(hotKey, "invented").violations()

	require.Len(t, found, 1)
	assert.Equal(t, []string{"get invented"}, evidence(found[0]))
}

func TestUnknownWriteMayTakeEffectLateOrNever(t *testing.T) {
	s := enoughForAVerdict().trySet(hotKey, "late").trySet(hotKey, "never")
	s = s.withRounds(1)
	s = s.get(hotKey, "late")

	assert.Empty(t, s.violations())
}

func TestUnknownWriteTakesEffectOnlyOnce(t *testing.T) {
	s := enoughForAVerdict().trySet(hotKey, "twice").get(hotKey, "twice")
	s = s.withRounds(1) // This overwrites the value, which must then stay gone.
	s = s.get(hotKey, "twice")

	assert.Len(t, s.violations(), 1)
}

// If the checker kept these writes, it would try each subset of them, and time out before it found the stale read.
func TestUnreadUnknownWritesDoNotHideAViolation(t *testing.T) {
	s := enoughForAVerdict()
	for k := range 200 {
		s = s.trySet(hotKey, fmt.Sprint("unread-", k))
	}
	s = s.set(hotKey, "old").set(hotKey, "new").get(hotKey, "old")

	found := s.violations()

	require.Len(t, found, 1)
	assert.Equal(t, verdict.WrongResult, found[0].Kind)
}

func TestTooFewOperationsDoNotPass(t *testing.T) {
	found := script{}.withRounds(minOperations - 1).violations()

	require.Len(t, found, 1)
	assert.Contains(t, found[0].Summary, "only 49 writes and 49 reads have succeeded")
}
