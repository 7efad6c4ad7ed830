package model

// This file judges the operations of package spec, with the linearizability checker Porcupine.
//
// The rest of this package recognizes a write by its unique value, so it could not follow an increment. Porcupine needs
// no such values, because it searches for an order of the operations in which spec.Apply explains every response. That
// search takes exponential time, so each of its histories is short.

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/spec"
	"dbdb/tests/verdict"

	"github.com/anishathalye/porcupine"
)

// A Round is the history of a fresh key, in the order in which its requests returned. Writes may overlap each other.
// But a read overlaps only the writes whose outcomes are unknown, so a round can be cut at any read.
type Round []Request

// A Request is a write or a read of a round. A round has no failed requests, because they had no effect.
type Request struct {
	history.Op // the times of the call and the return, and the outcome

	Write      *spec.Operation // nil for a read
	IsRejected bool            // The store has rejected the write, as for a false condition.
	Found      Values          // what the read has found
}

// Values has the keys of a round that exist, with their values.
type Values map[string]string

func (v Values) String() string {
	if len(v) == 0 {
		return "nothing"
	}
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(v)) {
		pairs = append(pairs, fmt.Sprintf("%s = %q", key, v[key]))
	}
	return "{" + strings.Join(pairs, ", ") + "}"
}

// maxSearchSteps bounds one search. A limit on its time would make a seed's verdict depend on the machine.
const maxSearchSteps = 1_000_000

// checkRounds returns a violation for the first round that is wrong. If no round is wrong but a search has given up,
// the violation says so, because that round has not passed.
func checkRounds(rounds []Round, maxSteps int) []history.Violation {
	var found history.Result
	for _, round := range rounds {
		s := search{round: round, maxSteps: maxSteps}
		switch s.run() {
		case porcupine.Illegal:
			return []history.Violation{s.shrink().violation()}
		case porcupine.Unknown:
			summary := fmt.Sprintf("the search for an order has given up after %d steps, so there is no verdict", maxSteps)
			found.Add(round.violation(verdict.NoProgress, summary))
		}
	}
	return found.Violations
}

// A search looks for an order that explains a round.
type search struct {
	round    Round
	initial  Values // the state before the round
	maxSteps int
}

// run returns porcupine.Unknown if the search gives up.
func (s search) run() porcupine.CheckResult {
	result, _ := s.runAndList()
	return result
}

// runAndList is like run, but also lists the states that the search has reached before the round's last request.
func (s search) runAndList() (result porcupine.CheckResult, statesBeforeLast []string) {
	var operations []porcupine.Operation
	for k, r := range s.round {
		operation := porcupine.Operation{Input: k, Call: int64(r.Call), Return: int64(r.Return)}
		if r.Outcome == history.Unknown {
			// The write may take effect at any later time. To take effect after all reads is like having no effect.
			operation.Return = int64(history.Never)
		}
		operations = append(operations, operation)
	}

	steps := 0
	reached := map[string]bool{}
	// Porcupine's interface is untyped. Here a state is always Values, and an input is a position in the round.
	isExplained := porcupine.CheckOperations(porcupine.Model{
		Init:  func() any { return s.initial },
		Equal: func(a, b any) bool { return maps.Equal(a.(Values), b.(Values)) },
		Hash:  func(state any) uint64 { return uint64(crc32.ChecksumIEEE([]byte(state.(Values).String()))) },
		Step: func(state, input, _ any) (isLegal bool, next any) {
			before, position := state.(Values), input.(int)
			steps++
			if steps > s.maxSteps {
				return false, before // Without a legal step, the search soon ends.
			}
			if position == len(s.round)-1 {
				reached[before.String()] = true
			}
			return s.round[position].step(before)
		},
	}, operations)

	switch {
	case isExplained:
		return porcupine.Ok, nil
	case steps > s.maxSteps:
		return porcupine.Unknown, nil
	}
	return porcupine.Illegal, slices.Sorted(maps.Keys(reached))
}

// step reports whether a state explains the response to a request, and returns the state after the request.
func (r Request) step(before Values) (isLegal bool, after Values) {
	if r.Write == nil {
		return maps.Equal(before, r.Found), before
	}
	after = Values{}
	maps.Copy(after, before) // Porcupine returns to earlier states, so they must not change.
	isAccepted := spec.Apply(after, *r.Write)
	if !isAccepted {
		after = before
	}
	agreesWithResponse := isAccepted != r.IsRejected
	return agreesWithResponse || r.Outcome == history.Unknown, after
}

// shrink cuts a wrong round down to the requests between two reads. It drops no write between those reads, because
// a read of 3 would look wrong even in a correct store if one of its three increments were dropped.
func (s search) shrink() search {
	// End at the first read by which the round is wrong.
	for k, r := range s.round {
		shorter := s
		shorter.round = s.round[:k+1]
		if r.Write == nil && shorter.run() == porcupine.Illegal {
			s = shorter
			break
		}
	}
	// Begin at the last read from which the round is still wrong. An earlier write with an unknown outcome stays,
	// because it may take effect after that read.
	hasKnownOutcome := func(r Request) bool { return r.Outcome != history.Unknown }
	for k, r := range slices.Backward(s.round) {
		pending := slices.DeleteFunc(slices.Clone(s.round[:k]), hasKnownOutcome)
		shorter := search{round: slices.Concat(pending, s.round[k:]), initial: r.Found, maxSteps: s.maxSteps}
		if r.Write == nil && shorter.run() == porcupine.Illegal {
			return shorter
		}
	}
	return s
}

// violation describes a wrong round. If the round ends with a wrong read, it says what the read should have found.
func (s search) violation() history.Violation {
	const maxListed = 3
	_, allowed := s.runAndList()
	endsWithRead := s.round[len(s.round)-1].Write == nil
	summary := "in no order of these operations does spec.Apply explain the responses"
	if endsWithRead && 0 < len(allowed) && len(allowed) <= maxListed {
		summary = "by spec.Apply, the last read must find " + strings.Join(allowed, " or ")
	}
	return s.round.violation(verdict.WrongResult, summary)
}

// violation returns a violation whose evidence is the whole round.
func (round Round) violation(kind verdict.Kind, summary string) history.Violation {
	v := history.Violation{Kind: kind, Guarantee: history.Operations, Summary: summary}
	for _, r := range round {
		v.Ops = append(v.Ops, r.Op)
		v.At = max(v.At, r.Return)
	}
	return v
}
