package play

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"dbdb/tests/sim"
)

// This file finds a story for a failure: a failing script that is short enough to read.
//
// The failed run itself is the best source. But a run of package sim seldom fails again as a script, and a long
// script may use up the shrinker's budget. The bug is in the code and not in the seed, so the search then turns to
// schedules, which are scripts from the start.

const (
	// maxStorySteps is the length up to which a script is easy to read.
	maxStorySteps = 40
	// storyBudget is the shrinker's budget for one script, which lasts a few seconds.
	storyBudget = 300_000
	// maxShrinkable is the length beyond which a script often uses up that budget while it has hundreds of steps.
	maxShrinkable = 1000

	// The search plays at most maxSchedules, stops at enoughFailures, and shrinks the best maxAttempts of those.
	maxSchedules   = 2000
	enoughFailures = 20
	maxAttempts    = 3

	schedulesPerReport = 200
)

// story is a shrunk script, and its failure.
type story struct {
	script     Script
	failure    *sim.Failure
	shrunkFrom int    // the number of commands before shrinking
	schedule   uint64 // the seed of the schedule that was shrunk, or 0 for the failed run's own script
	// isInconclusive is set if the check fails only in the recovery, and no step is known to go wrong.
	isInconclusive bool
	isCutShort     bool // whether the shrinker has used up its budget
}

// findStory returns the shortest story that it can find for a failure, or nil if no script fails. own is the failed
// run as a script, or nil if that script does not fail. findStory tells progress how far it has come.
func findStory(failure *sim.Failure, own Script, progress io.Writer) *story {
	var best *story
	isOwnLong := len(own) > maxShrinkable
	if !isOwnLong {
		best = shrinkToStory(own, progress)
	}
	if best.isReadable() {
		return best
	}
	fmt.Fprintf(progress, "That run gives no short script. Trying up to %d random scripts.\n", maxSchedules)
	for _, s := range schedulesThatFailLike(failure, progress) {
		candidate := shrinkToStory(s.script, progress)
		if candidate != nil {
			candidate.schedule = s.seed
		}
		best = shorter(best, candidate)
		if best.isReadable() {
			return best
		}
	}
	if isOwnLong {
		best = shorter(best, shrinkToStory(own, progress))
	}
	return best
}

func (s *story) isReadable() bool { return s != nil && s.script.steps() <= maxStorySteps }

// shorter returns the story with fewer steps. Either may be nil.
func shorter(a, b *story) *story {
	if a == nil || (b != nil && b.script.steps() < a.script.steps()) {
		return b
	}
	return a
}

// shrinkToStory shrinks a script. It returns nil if the script does not fail.
func shrinkToStory(s Script, progress io.Writer) *story {
	if s == nil {
		return nil
	}
	fmt.Fprintf(progress, "Shrinking a script of %d commands.\n", len(s))
	short, failure, isCutShort := s.shrinkAloud(storyBudget, progress)
	if failure == nil {
		return nil
	}
	found := &story{script: short, failure: failure, shrunkFrom: len(s), isCutShort: isCutShort}
	if short.Play(WithoutRecovery) == nil {
		longer, goesWrong := short.withFirstStepsOfRecovery()
		found.script = longer
		found.failure = longer.Play(WithRecovery)
		found.isInconclusive = !goesWrong
	}
	return found
}

// failedSchedule is a candidate for a story.
type failedSchedule struct {
	seed   uint64
	script Script
	// distance is 0 if the schedule fails the wanted check before its recovery, and grows with each difference.
	distance int
}

// schedulesThatFailLike returns the most promising schedules whose failure is at least as grave as the wanted one.
// A milder failure would understate what the code does wrong.
func schedulesThatFailLike(wanted *sim.Failure, progress io.Writer) []failedSchedule {
	var failed []failedSchedule
	for seed := uint64(1); seed <= maxSchedules && len(failed) < enoughFailures; seed++ {
		if seed%schedulesPerReport == 0 {
			fmt.Fprintf(progress, "  Trying script %d of at most %d. So far, %d have failed.\n", seed, maxSchedules, len(failed))
		}
		script, failure := new(Player).Schedule(seed, nil)
		if failure == nil || wanted.Kind.IsGraverThan(failure.Kind) {
			continue
		}
		s := failedSchedule{seed: seed, script: script}
		if script.Play(WithoutRecovery) == nil {
			s.distance += 2 // This matters most, because neither a diagram nor the playground shows the recovery.
		}
		if !isSameFailure(failure, wanted) {
			s.distance++
		}
		failed = append(failed, s)
	}
	slices.SortStableFunc(failed, func(a, b failedSchedule) int {
		return cmp.Or(a.distance-b.distance, len(a.script)-len(b.script))
	})
	return failed[:min(len(failed), maxAttempts)]
}
