package partition

import (
	"context"
	"slices"

	"dbdb/tests/partition/history"
)

// This file finds the line of a race. A seed interrupts goroutines at hundreds of lines (see interrupts.go), and a
// failure that is a race usually needs just one of those interrupts.
//
// The search cannot simply leave out some lines. That would change the whole run, and a race recurs in only some runs.
// So it instead limits the run to its first n interrupts. Until the limit, the run is exactly the run that failed. If
// n is the lowest limit with which the run still fails, then interrupt number n has let the race happen.
//
// The search is part of shrinking. In shrink.go, s.best is the smallest failing run so far, and s.try runs a variant
// of it in timingsPerTry timings, which are different orders of the goroutines.

const (
	// triesWithOneLine is how many times the shrinker tries to cause the failure by interrupting only the suspected line.
	triesWithOneLine = 3
	// triesWithoutInterrupts is how many times it tries to cause the failure without any interrupt. It can afford many
	// tries, because the run is small by then.
	triesWithoutInterrupts = 12
)

// findRace sets s.suspect, if the failure needs an interrupt and ctx leaves enough time. If interrupting that line
// alone causes the failure, that simpler run becomes s.best.
func (s *shrinker) findRace(ctx context.Context) {
	culprit, found := s.findNeededInterrupt(ctx)
	if !found {
		return
	}
	s.suspect = &culprit.Site
	for k := range uint64(triesWithOneLine) {
		oneLine := variant{parts: s.best.parts, onlyLine: culprit.Line, timing: s.best.timing + k*timingsPerTry}
		hasShrunk := s.try(oneLine)
		if hasShrunk {
			return
		}
	}
}

// findNeededInterrupt returns the last interrupt that the failure needs. It is a binary search, except that it tries
// two limits at once, and so divides the range by three.
func (s *shrinker) findNeededInterrupt(ctx context.Context) (culprit interrupt, found bool) {
	// The run passes with a limit of passingLimit, and fails with failingLimit. At first, failingLimit must allow all
	// interrupts. A child reports each interrupt whose number is a power of two, so the whole run has had fewer than
	// twice the last reported number.
	passingLimit, failingLimit := 0, 2*s.best.lastInterrupt.Number
	for failingLimit-passingLimit > 1 {
		third := max((failingLimit-passingLimit)/3, 1)
		lower, higher := s.best.variant, s.best.variant
		lower.maxInterrupts = passingLimit + third
		higher.maxInterrupts = failingLimit - third
		trials := s.runAll([]variant{lower, higher})
		withLower, withHigher := trials[0], trials[1]
		switch {
		case ctx.Err() != nil:
			return interrupt{}, false
		case s.best.failsLike(withLower): // A child always reports the interrupt that reaches its limit.
			failingLimit = lower.maxInterrupts
			culprit = withLower.lastInterrupt
		case s.best.failsLike(withHigher):
			passingLimit, failingLimit = lower.maxInterrupts, higher.maxInterrupts
			culprit = withHigher.lastInterrupt
		default:
			passingLimit = higher.maxInterrupts
		}
	}
	found = culprit.Number != 0 // Interrupts are numbered from 1.
	return culprit, found
}

// tryWithoutInterrupts checks that the suspected line is really to blame. Any interrupt changes the timing, so a rare
// failure that is no race may seem to need one. Such a failure also happens in some other timing without interrupts.
// If that run is found, it becomes s.best, and race then returns nil.
func (s *shrinker) tryWithoutInterrupts(ctx context.Context) {
	rest := s.partsWithout(interruptsPart)
	for k := range uint64(triesWithoutInterrupts) {
		if s.race() == nil || ctx.Err() != nil {
			return
		}
		s.try(variant{parts: rest, timing: k * timingsPerTry})
	}
}

// race returns the place of the race. It returns nil if no line is suspected, or if the failure has turned out to need
// no interrupts.
func (s *shrinker) race() *history.Race {
	if s.suspect == nil || !slices.Contains(s.best.parts, interruptsPart) {
		return nil
	}
	failsWithThatLineAlone := s.best.onlyLine != ""
	return &history.Race{Site: *s.suspect, IsEnough: failsWithThatLineAlone}
}
