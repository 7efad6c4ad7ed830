package partition

import (
	"fmt"
	"slices"
	"testing"

	"dbdb/tests/partition/history"

	"github.com/stretchr/testify/assert"
)

// These tests check the search for the line of a race. In place of a real seed, they shrink a made-up run that has one
// fault and many interrupts, the nth of which is at the line a.go:n.

const (
	interruptsPerRun = 1500
	fakeSiteNumber   = 42
)

// shrinkFakeRun shrinks the made-up run. fails decides whether a variant fails, given how many interrupts it has had.
func shrinkFakeRun(t *testing.T, fails func(v variant, interrupts int) bool) shrinker {
	run := func(v variant) trial {
		r := trial{variant: v}
		if slices.Contains(v.parts, interruptsPart) {
			count := interruptsPerRun
			if v.maxInterrupts != 0 {
				count = min(count, v.maxInterrupts)
			}
			site := history.Site{Line: fmt.Sprint("a.go:", count)}
			r.lastInterrupt = interrupt{Site: site, SiteNumber: fakeSiteNumber, Number: count}
		}
		if fails(v, r.lastInterrupt.Number) {
			r.Add(history.Violation{Guarantee: history.Watches})
		}
		return r
	}
	wholeRun := variant{parts: []string{interruptsPart, "fault:1"}}
	s := shrinker{best: run(wholeRun), run: run}
	s.shrink(t.Context())
	return s
}

// The run fails once the culprit's interrupt has happened. Interrupting only that line causes the failure too, but
// only in timing 3, so the shrinker must try several timings.
func TestShrinkingFindsTheLineOfARace(t *testing.T) {
	for _, culprit := range []int{1, 2, 777, interruptsPerRun} {
		line := fmt.Sprint("a.go:", culprit)

		s := shrinkFakeRun(t, func(v variant, interrupts int) bool {
			if v.onlyLine != "" {
				return v.onlyLine == line && interrupts > 0 && v.timing == 3
			}
			return interrupts >= culprit
		})

		assert.Equal(t, &history.Race{Site: history.Site{Line: line}, IsEnough: true}, s.race())
		assert.Equal(t, []string{"-only=world:interrupts,line:" + line, "-timing=3"}, s.best.flags())
		site := sitePart(fakeSiteNumber)
		assert.Equal(t, []string{"-only=world:interrupts," + site, "-timing=3"}, s.best.rerunFlags())
	}
}

func TestRaceThatRecursInNoOtherRunIsOnlySuspected(t *testing.T) {
	s := shrinkFakeRun(t, func(v variant, interrupts int) bool {
		hasBothParts := len(v.parts) == 2
		isOriginalRun := hasBothParts && v.onlyLine == "" && v.timing == 0
		return isOriginalRun && interrupts >= 777
	})

	assert.Equal(t, &history.Race{Site: history.Site{Line: "a.go:777"}, IsEnough: false}, s.race())
}

func TestFailureWithoutInterruptsIsNoRace(t *testing.T) {
	alwaysFails := func(variant, int) bool { return true }

	s := shrinkFakeRun(t, alwaysFails)

	assert.Nil(t, s.race())
}

// The failure seems to need interrupt 777, but one rare timing causes it without any interrupt.
func TestRareFailureThatAlsoHappensWithoutInterruptsIsNoRace(t *testing.T) {
	const rareTiming = 15

	s := shrinkFakeRun(t, func(v variant, interrupts int) bool { return interrupts >= 777 || v.timing == rareTiming })

	assert.Nil(t, s.race())
}
