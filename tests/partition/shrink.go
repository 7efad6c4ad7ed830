package partition

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"dbdb/tests/partition/history"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

// This file shrinks a failing seed: it leaves out every fault, workload and setting that the failure does not need.
// Those pieces are the seed's parts, which parts.go names. The remaining run is short enough to read.

// timingsPerTry is how many times the shrinker runs each variant of the seed, each time with another timing, that is,
// another order of the goroutines. Leaving out a part changes the rest of the run, so a single run may pass by luck.
const timingsPerTry = 2

// shrinker searches for a smaller run that fails in the same way.
type shrinker struct {
	run  func(variant) trial // run runs the seed with only some parts.
	best trial               // best is the smallest failing run so far.

	// suspect is the line whose interrupt the failure seems to need, or nil. race.go searches for it.
	suspect *history.Site
	// wrongResult is a run that gave a wrong result while a milder failure was being shrunk, or nil.
	wrongResult *trial
}

// shrink improves s.best until no part can be left out, or until ctx ends.
func (s *shrinker) shrink(ctx context.Context) {
	// A failure that remains without interrupts needs no search for a race.
	s.omit(ctx, []string{interruptsPart})
	s.findRace(ctx)
	// One omission can make another possible, so repeat until a whole round has left out nothing.
	for {
		before := len(s.best.parts)
		for _, prefix := range []string{faultPrefix, loadPrefix, worldPrefix, stepPrefix} {
			s.omit(ctx, s.partsOfKind(prefix))
		}
		if len(s.best.parts) == before {
			break
		}
	}
	s.tryWithoutInterrupts(ctx)
}

// partsOfKind returns the best run's parts whose names have the prefix.
func (s *shrinker) partsOfKind(prefix string) []string {
	isOtherKind := func(part string) bool { return !strings.HasPrefix(part, prefix) }
	return slices.DeleteFunc(slices.Clone(s.best.parts), isOtherKind)
}

// partsWithout returns the best run's parts, except for the omitted parts.
func (s *shrinker) partsWithout(omitted ...string) []string {
	isOmitted := func(part string) bool { return slices.Contains(omitted, part) }
	return slices.DeleteFunc(slices.Clone(s.best.parts), isOmitted)
}

// omit leaves out all of these parts if the failure remains, and otherwise tries each half of them.
func (s *shrinker) omit(ctx context.Context, parts []string) {
	rest := s.partsWithout(parts...)
	areAlreadyOmitted := len(rest) == len(s.best.parts)
	if areAlreadyOmitted || ctx.Err() != nil {
		return
	}
	hasShrunk := s.try(variant{parts: rest, onlyLine: s.best.onlyLine, timing: s.best.timing})
	if hasShrunk || len(parts) == 1 {
		return
	}
	// The later half goes first, because omitting it leaves the beginning of the run as it was.
	middle := len(parts) / 2
	s.omit(ctx, parts[middle:])
	s.omit(ctx, parts[:middle])
}

// try runs a variant in timingsPerTry consecutive timings. The first run that fails like s.best replaces s.best.
func (s *shrinker) try(v variant) (hasShrunk bool) {
	variants := slices.Repeat([]variant{v}, timingsPerTry)
	for k := range variants {
		variants[k].timing += uint64(k)
	}
	trials := s.runAll(variants)
	k := slices.IndexFunc(trials, s.best.failsLike)
	if k < 0 {
		return false
	}
	s.best = trials[k]
	return true
}

// runAll runs the variants at the same time. If one of them gives a wrong result although s.best does not, runAll keeps
// that run in s.wrongResult.
func (s *shrinker) runAll(variants []variant) []trial {
	trials := make([]trial, len(variants))
	testkit.Concurrently(len(variants), func(k int) {
		trials[k] = s.run(variants[k])
		// A run reports only which parts it has reached. The other settings are needed to repeat it.
		trials[k].onlyLine = variants[k].onlyLine
		trials[k].timing = variants[k].timing
	})
	for k, t := range trials {
		if t.Tally().HasWrongResult() && !s.best.Tally().HasWrongResult() {
			t.maxInterrupts = variants[k].maxInterrupts // The wrong result may recur only with this limit.
			s.wrongResult = &t
		}
	}
	return trials
}

// failsLike reports whether another run has the same symptom as t, which must have failed. Shrinking accepts only such
// runs, so that it stays with one bug.
func (t trial) failsLike(other trial) bool {
	if len(other.Violations) == 0 {
		return false
	}
	gravest, otherGravest := t.Violations[0], other.Violations[0]
	return gravest.Kind == otherGravest.Kind && symptomOf(gravest) == symptomOf(otherGravest)
}

// symptomOf returns a text that is equal for violations that probably have one cause. Usually the guarantee is enough.
// But many unrelated bugs violate stability or progress, or make dbdb slower. Their symptom is the beginning of the
// summary, without the numbers that vary between runs.
func symptomOf(v history.Violation) string {
	hasManyCauses := v.Guarantee == history.Stability || v.Guarantee == history.Progress || v.Kind == verdict.Slower
	if !hasManyCauses {
		return v.Guarantee
	}
	const symptomLength = 60
	withoutNumbers := anyNumber.ReplaceAllString(v.Summary, "")
	return fmt.Sprintf("%.*s", symptomLength, withoutNumbers)
}

var anyNumber = regexp.MustCompile(`\d+`)
