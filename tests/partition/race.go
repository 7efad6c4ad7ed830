package partition

import (
	"context"
	"slices"

	"dbdb/tests/partition/history"
)

// This file finds the line of a race. A seed interrupts goroutines at hundreds of lines (see interrupts.go), and a
// failure that is a race usually needs just one of those interrupts.
//
// Sparing some lines would change the whole run, and a race recurs in only some runs. So the search instead stops
// interrupting after the first n interrupts. Until then, the run is exactly the run that failed. If n is the lowest
// limit with which the run still fails, then interrupt number n has let the race happen.

const (
	// triesWithOneLine is how often the shrinker tries to cause the failure by interrupting only the suspected line.
	triesWithOneLine = 3
	// triesWithoutInterrupts is how often it tries to cause the failure without any interrupt. It can afford many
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
		oneLine := variant{parts: s.best.parts, line: culprit.Line, timing: s.best.timing + k*timingsPerTry}
		hasShrunk := s.try(oneLine)
		if hasShrunk {
			return
		}
	}
}

// findNeededInterrupt returns the last interrupt that the failure needs. It is a binary search, except that it tries
// two limits at once, and so divides the range by three.
func (s *shrinker) findNeededInterrupt(ctx context.Context) (culprit interrupt, found bool) {
	// The run passes with the first limit, and fails with the second. A child reports each interrupt whose number is a
	// power of two, so the whole run has had fewer than twice the last reported number.
	passing, failing := 0, 2*s.best.lastInterrupt.Number
	for failing-passing > 1 {
		third := max((failing-passing)/3, 1)
		lower, higher := s.best.variant, s.best.variant
		lower.maxInterrupts = passing + third
		higher.maxInterrupts = failing - third
		trials := s.runAll([]variant{lower, higher})
		withLower, withHigher := trials[0], trials[1]
		switch {
		case ctx.Err() != nil:
			return interrupt{}, false
		case s.best.failsLike(withLower):
			failing = lower.maxInterrupts
			culprit = withLower.lastInterrupt
		case s.best.failsLike(withHigher):
			passing, failing = lower.maxInterrupts, higher.maxInterrupts
			culprit = withHigher.lastInterrupt
		default:
			passing = higher.maxInterrupts
		}
	}
	return culprit, culprit.Number != 0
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

// race returns the place of the race, or nil if shrinking has found none.
func (s *shrinker) race() *history.Race {
	if s.suspect == nil || !slices.Contains(s.best.parts, interruptsPart) {
		return nil
	}
	return &history.Race{Site: *s.suspect, IsEnough: s.best.line != ""}
}
