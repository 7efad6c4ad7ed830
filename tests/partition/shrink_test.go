package partition

import (
	"slices"
	"testing"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"

	"github.com/stretchr/testify/assert"
)

// These tests shrink made-up runs, in which a function decides from the remaining parts what fails.

// The violation of locks needs its workload and the second fault. It also needs the first fault, except in timing 1.
// Without its workload, another guarantee fails, and the shrinker must not follow that other bug.
func TestShrinkingKeepsOnlyWhatTheSameFailureNeeds(t *testing.T) {
	run := func(v variant) trial {
		r := trial{variant: v}
		has := func(part string) bool { return slices.Contains(v.parts, part) }
		hasBadTiming := has("fault:1") || v.timing == 1
		switch {
		case !has("load:locks"):
			r.Add(history.Violation{Guarantee: history.Watches})
		case has("fault:2") && hasBadTiming:
			r.Add(history.Violation{Guarantee: history.Locks})
		}
		return r
	}
	whole := variant{parts: []string{"load:locks", "load:ttls", "world:tls", "fault:1", "fault:2", "step:2.1", "fault:3"}}
	s := shrinker{best: run(whole), run: run}

	s.shrink(t.Context())

	assert.Equal(t, []string{"-only=load:locks,fault:2", "-timing=1"}, s.best.flags())
}

// With the first fault, the run makes no progress. Without it, the run gives a wrong result, which is graver.
func TestShrinkingKeepsItsKindButRemembersAWrongResult(t *testing.T) {
	run := func(v variant) trial {
		kind := verdict.WrongResult
		if slices.Contains(v.parts, "fault:1") {
			kind = verdict.NoProgress
		}
		r := trial{variant: v}
		r.Add(history.Violation{Kind: kind, Guarantee: history.Locks})
		return r
	}
	whole := variant{parts: []string{"fault:1", "fault:2"}}
	s := shrinker{best: run(whole), run: run}

	s.shrink(t.Context())

	assert.Equal(t, []string{"fault:1"}, s.best.parts)
	assert.NotNil(t, s.wrongResult)
}
