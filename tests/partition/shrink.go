package partition

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/testkit"
)

// Shrinking leaves out as many parts of a failing seed as it can (see parts.go). Each omission changes the timing of
// all the rest, so a smaller run is tried with several timings before it counts as passing.

const (
	shrinkTime    = 45 * time.Second
	timingsPerTry = 2
	// splitsPerHalving is generous, because a race recurs in only some timings, even with the right line.
	splitsPerHalving = 6
	// If at most maxRaceSites interrupted lines remain, the report names them as the place of a race.
	maxRaceSites = 3
)

// shrinker searches for a smaller run that fails in the same way.
type shrinker struct {
	best trial
	run  func(variant) trial
}

func (r trial) size() int { return len(r.parts) + len(r.sites) }

// shrink ends when no part can be left out, or when ctx ends. It begins with the faults and workloads, because each of
// them makes all further tries slower.
func (s *shrinker) shrink(ctx context.Context) {
	for {
		before := s.best.size()
		s.omit(ctx, []string{interruptsPart})
		s.omit(ctx, s.partsOfKind("fault:"))
		s.halveLines(ctx)
		for _, kind := range []string{"load:", "world:", "step:"} {
			s.omit(ctx, s.partsOfKind(kind))
		}
		if s.best.size() == before {
			return
		}
	}
}

func (s *shrinker) partsOfKind(prefix string) []string {
	isOtherKind := func(part string) bool { return !strings.HasPrefix(part, prefix) }
	return slices.DeleteFunc(slices.Clone(s.best.parts), isOtherKind)
}

// omit leaves out all of these parts if the failure remains, and otherwise tries each half of them.
func (s *shrinker) omit(ctx context.Context, parts []string) {
	rest := slices.DeleteFunc(slices.Clone(s.best.parts), func(part string) bool { return slices.Contains(parts, part) })
	if len(rest) == len(s.best.parts) || ctx.Err() != nil {
		return
	}
	lines := s.best.lines
	if !slices.Contains(rest, interruptsPart) {
		lines = nil
	}
	var smaller []variant
	for k := range uint64(timingsPerTry) {
		smaller = append(smaller, variant{rest, lines, s.best.timing + k})
	}
	if s.try(smaller...) {
		return
	}
	if len(parts) > 1 { // Later parts go first, because omitting them leaves the beginning as it was.
		s.omit(ctx, parts[len(parts)/2:])
		s.omit(ctx, parts[:len(parts)/2])
	}
}

// halveLines keeps half of the interrupted lines, again and again. A seed interrupts hundreds of lines, of which a race
// needs one or two. So each failed attempt is followed by another split, in another timing.
func (s *shrinker) halveLines(ctx context.Context) {
	random := cluster.Stream(s.best.Seed, 0)
	for attempts := uint64(0); attempts < splitsPerHalving && len(s.best.sites) > 1 && ctx.Err() == nil; {
		var lines []string
		for _, k := range random.Perm(len(s.best.sites)) {
			lines = append(lines, s.best.sites[k].Line)
		}
		half := len(lines) / 2
		timing := s.best.timing + attempts
		attempts++
		if s.try(variant{s.best.parts, lines[:half], timing}, variant{s.best.parts, lines[half:], timing}) {
			attempts = 0
		}
	}
}

// try runs the variants at the same time, and keeps the first one that fails like the best so far.
func (s *shrinker) try(variants ...variant) (hasShrunk bool) {
	trials := make([]trial, len(variants))
	testkit.Concurrently(len(variants), func(k int) {
		trials[k] = s.run(variants[k])
		trials[k].lines = variants[k].lines
		trials[k].timing = variants[k].timing
	})
	k := slices.IndexFunc(trials, s.best.failsLike)
	if k < 0 {
		return false
	}
	s.best = trials[k]
	return true
}

// failsLike reports whether both runs have the same kind of violation, so that shrinking stays with one bug.
func (r trial) failsLike(other trial) bool {
	return len(other.Violations) > 0 && kindOf(r.Violations[0]) == kindOf(other.Violations[0])
}

var number = regexp.MustCompile(`\d+`)

// kindOf classifies a violation by its guarantee. Stability and progress cover unrelated failures, so their kind is the
// summary without numbers.
func kindOf(v history.Violation) string {
	if v.Guarantee != history.Stability && v.Guarantee != history.Progress {
		return v.Guarantee
	}
	return fmt.Sprintf("%.60s", number.ReplaceAllString(v.Summary, ""))
}
