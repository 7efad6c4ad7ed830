package model

import (
	"testing"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/spec"
	"dbdb/tests/verdict"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// All requests in this file are about the key x.

func setX(value string) Request {
	op := history.Op{Text: "set " + value, Outcome: history.Succeeded}
	return Request{Op: op, Write: &spec.Operation{Op: "set", Key: "x", Value: value}}
}

// createX sets x if x does not exist.
func createX(value string) Request {
	r := setX(value)
	r.Write.If = new(0)
	return r
}

func readX(value string) Request {
	op := history.Op{Text: "read " + value, Outcome: history.Succeeded}
	return Request{Op: op, Found: Values{"x": value}}
}

func withUnknownOutcome(r Request) Request {
	r.Outcome = history.Unknown
	return r
}

func withRejection(r Request) Request {
	r.IsRejected = true
	return r
}

// inSequence returns a round in which each request returns before the next is called.
func inSequence(requests ...Request) Round {
	for k := range requests {
		requests[k].Call = time.Duration(k) * time.Second
		requests[k].Return = requests[k].Call + time.Millisecond
	}
	return requests
}

// violationIn returns the violation in a round that must be wrong, and the texts of its evidence.
func violationIn(t *testing.T, round Round) (v history.Violation, evidence []string) {
	t.Helper()
	violations := checkRounds([]Round{round}, maxSearchSteps)
	require.Len(t, violations, 1)
	require.Equal(t, verdict.WrongResult, violations[0].Kind)
	for _, op := range violations[0].Ops {
		evidence = append(evidence, op.Text)
	}
	return violations[0], evidence
}

func TestCorrectRoundsPass(t *testing.T) {
	overlapping := inSequence(setX("1"), setX("2"), readX("1"))
	overlapping[1].Call = overlapping[0].Call

	for name, round := range map[string]Round{
		"values repeat":                         inSequence(setX("1"), setX("2"), setX("1"), readX("1")),
		"overlapping writes have either order":  overlapping,
		"a rejected write changes nothing":      inSequence(setX("1"), withRejection(createX("2")), readX("1")),
		"an unknown outcome has no effect":      inSequence(setX("1"), withUnknownOutcome(setX("2")), readX("1")),
		"an unknown outcome takes effect later": inSequence(withUnknownOutcome(setX("2")), setX("1"), readX("1"), readX("2")),
		"an unknown outcome is a rejection":     inSequence(setX("1"), withUnknownOutcome(createX("2")), readX("1")),
	} {
		assert.Empty(t, checkRounds([]Round{round}, maxSearchSteps), name)
	}
}

func TestWrongRoundsFail(t *testing.T) {
	for name, round := range map[string]Round{
		"a write is lost":             inSequence(setX("1"), setX("2"), readX("1")),
		"a write is wrongly accepted": inSequence(setX("1"), createX("2")),
		"a write is wrongly rejected": inSequence(withRejection(createX("1"))),
		"an unknown outcome takes effect twice": inSequence(
			withUnknownOutcome(setX("2")), readX("2"), setX("1"), readX("2")),
	} {
		t.Run(name, func(t *testing.T) { violationIn(t, round) })
	}
}

func TestWrongRoundShrinksToTheWritesBetweenTwoReads(t *testing.T) {
	round := inSequence(setX("1"), readX("1"), setX("2"), readX("2"), setX("3"), readX("2"), setX("4"), readX("4"))

	v, evidence := violationIn(t, round)

	assert.Equal(t, []string{"read 2", "set 3", "read 2"}, evidence)
	assert.Equal(t, `by spec.Apply, the last read must find {x = "3"}`, v.Summary)
}

// The last three requests alone look wrong, but the first write could explain them. Only its earlier effect rules that out.
func TestShrunkRoundKeepsAnEarlierUnknownOutcome(t *testing.T) {
	round := inSequence(withUnknownOutcome(setX("1")), readX("1"), setX("2"), readX("2"), setX("3"), readX("1"))

	_, evidence := violationIn(t, round)

	assert.Equal(t, []string{"set 1", "read 1", "set 2", "read 2", "set 3", "read 1"}, evidence)
}

func TestSearchThatGivesUpIsNoPass(t *testing.T) {
	const maxSteps = 2
	round := inSequence(setX("1"), setX("2"), readX("2"))

	violations := checkRounds([]Round{round}, maxSteps)

	require.Len(t, violations, 1)
	assert.Equal(t, verdict.NoProgress, violations[0].Kind)
	assert.Contains(t, violations[0].Summary, "no verdict")
}
