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

// timingsPerTry is the number of goroutine orders in which a smaller run must pass before its omission is given up.
// An omission changes the timing of all the rest, so a single run may pass by luck.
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
	if len(rest) == len(s.best.parts) || ctx.Err() != nil {
		return
	}
	hasShrunk := s.try(variant{parts: rest, line: s.best.line, timing: s.best.timing})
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

// runAll runs the variants at the same time. If one of them is graver than s.best because it gives a wrong result,
// runAll keeps it in s.wrongResult.
func (s *shrinker) runAll(variants []variant) []trial {
	trials := make([]trial, len(variants))
	testkit.Concurrently(len(variants), func(k int) {
		trials[k] = s.run(variants[k])
		trials[k].line = variants[k].line
		trials[k].timing = variants[k].timing
	})
	for k, r := range trials {
		if r.Tally().HasWrongResult() && !s.best.Tally().HasWrongResult() {
			r.maxInterrupts = variants[k].maxInterrupts
			s.wrongResult = &r
		}
	}
	return trials
}

// failsLike reports whether another run has the same symptom as r, which must have failed. Shrinking accepts only such
// runs, so that it stays with one bug.
func (r trial) failsLike(other trial) bool {
	if len(other.Violations) == 0 {
		return false
	}
	a, b := r.Violations[0], other.Violations[0]
	return a.Kind == b.Kind && symptomOf(a) == symptomOf(b)
}

var digits = regexp.MustCompile(`\d+`)

// symptomOf returns a text that is equal for violations that probably have one cause. Usually the guarantee is enough.
// But many unrelated bugs violate stability or progress, or make dbdb slower. Their symptom is the beginning of the
// summary, without the numbers that vary between runs.
func symptomOf(v history.Violation) string {
	hasManyCauses := v.Guarantee == history.Stability || v.Guarantee == history.Progress || v.Kind == verdict.Slower
	if !hasManyCauses {
		return v.Guarantee
	}
	return fmt.Sprintf("%.60s", digits.ReplaceAllString(v.Summary, ""))
}
