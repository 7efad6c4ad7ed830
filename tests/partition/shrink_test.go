package partition

import (
	"fmt"
	"slices"
	"testing"

	"dbdb/tests/partition/history"

	"github.com/stretchr/testify/assert"
)

func TestShrinkingKeepsOnlyWhatTheSameFailureNeeds(t *testing.T) {
	try := func(v variant) trial {
		r := trial{variant: v}
		has := func(part string) bool { return slices.Contains(v.parts, part) }
		if !has("load:locks") {
			r.Add(history.Violation{Guarantee: history.Watches})
		} else if has("fault:2") && (has("fault:1") || v.timing == 1) {
			r.Add(history.Violation{Guarantee: history.Locks})
		}
		return r
	}
	all := variant{parts: []string{"load:locks", "load:ttls", "world:tls", "fault:1", "fault:2", "step:2.1", "fault:3"}}
	s := shrinker{best: try(all), run: try}
	s.shrink(t.Context())
	assert.Equal(t, []string{"-only=load:locks,fault:2", "-timing=1"}, s.best.flags())
}

// raceAt returns a run with 200 interrupted lines. It fails in every third timing, if it interrupts all the given lines.
func raceAt(needed ...string) func(variant) trial {
	return func(v variant) trial {
		r := trial{variant: v}
		for k := range 200 {
			line := fmt.Sprint("a.go:", k)
			isPicked := len(v.lines) == 0 || slices.Contains(v.lines, line)
			if isPicked && slices.Contains(v.parts, interruptsPart) {
				r.sites = append(r.sites, history.Site{Line: line})
			}
		}
		isMissing := func(line string) bool { return !slices.Contains(r.sites, history.Site{Line: line}) }
		if !slices.ContainsFunc(needed, isMissing) && (v.timing+uint64(len(v.lines)))%3 == 0 {
			r.Add(history.Violation{Guarantee: history.Watches})
		}
		return r
	}
}

func shrinkAll(t *testing.T, try func(variant) trial) trial {
	s := shrinker{best: try(variant{parts: []string{interruptsPart, "fault:1"}}), run: try}
	s.shrink(t.Context())
	return s.best
}

func TestShrinkingFindsTheLineOfARace(t *testing.T) {
	best := shrinkAll(t, raceAt("a.go:77"))
	assert.Equal(t, "-only=world:interrupts,line:a.go:77", best.flags()[0])
}

func TestShrinkingBlamesNoLineIfTheFailureIsNoRace(t *testing.T) {
	best := shrinkAll(t, raceAt())
	assert.Empty(t, best.sites)
}
