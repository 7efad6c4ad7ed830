package partition

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/testkit"
)

// Shrinking leaves out as many parts of a failing seed as it can (see parts.go). Each omission changes the timing of
// all the rest, so a smaller run is tried with several timings before it counts as passing.

const (
	shrinkTime    = 45 * time.Second
	timingsPerTry = 2
)

// shrinker searches for a smaller run that fails in the same way.
type shrinker struct {
	best trial
	run  func(variant) trial
}

// shrink ends when no part can be left out, or when ctx ends.
func (s *shrinker) shrink(ctx context.Context) {
	for {
		before := len(s.best.parts)
		for _, kind := range []string{"fault:", "load:", "world:", "step:"} {
			isOtherKind := func(part string) bool { return !strings.HasPrefix(part, kind) }
			s.omit(ctx, slices.DeleteFunc(slices.Clone(s.best.parts), isOtherKind))
		}
		if len(s.best.parts) == before {
			return
		}
	}
}

// omit leaves out all of these parts if the failure remains, and otherwise tries each half of them.
func (s *shrinker) omit(ctx context.Context, parts []string) {
	rest := slices.DeleteFunc(slices.Clone(s.best.parts), func(part string) bool { return slices.Contains(parts, part) })
	if len(rest) == len(s.best.parts) || ctx.Err() != nil {
		return
	}
	tries := make([]trial, timingsPerTry)
	testkit.Concurrently(len(tries), func(k int) {
		smaller := variant{rest, s.best.timing + uint64(k)}
		tries[k] = s.run(smaller)
		tries[k].timing = smaller.timing
	})
	if k := slices.IndexFunc(tries, s.best.failsLike); k >= 0 {
		s.best = tries[k]
		return
	}
	if len(parts) > 1 { // Later parts go first, because omitting them leaves the beginning as it was.
		s.omit(ctx, parts[len(parts)/2:])
		s.omit(ctx, parts[:len(parts)/2])
	}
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
