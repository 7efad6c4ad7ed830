package play

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"dbdb/tests/sim"
)

// This file shrinks a failing script to a short script that fails in the same way. It has the search and its
// budget. shrinkpasses.go has the passes that propose the edits.

// ShrinkWithin returns the shortest script that it can find that fails the same check as s, and that script's
// failure. Requiring the same check keeps the search from drifting to a different bug. If s does not
// fail, the result is s and nil.
//
// The search tries many edits, and keeps each edit after which the script still fails (delta debugging;
// DEMi, Scott et al., NSDI '16). The method shrink lists the edits.
//
// The budget limits the total number of commands that the search executes. It counts commands rather than time,
// so that a script always shrinks to the same result.
func (s Script) ShrinkWithin(budget int) (Script, *sim.Failure) {
	short, failure, _ := s.shrinkAloud(budget, io.Discard)
	return short, failure
}

// shrinkAloud is like ShrinkWithin, but tells progress how far it has come. It also reports whether the budget
// has ended the search.
func (s Script) shrinkAloud(budget int, progress io.Writer) (short Script, f *sim.Failure, isCutShort bool) {
	// A script that passes by itself may still fail in recovery, the phase after its last command in which all
	// faults end. Recovery is expensive, so the search includes it only if the failure needs it.
	original := s.Play(WithoutRecovery)
	needsRecovery := original == nil
	if needsRecovery {
		original = s.Play(WithRecovery)
	}
	if original == nil {
		return s, nil, false
	}
	sh := &shrinker{
		script:        s,
		needsRecovery: needsRecovery,
		budget:        budget,
		failsLikeOriginal: func(candidate Script, withRecovery bool) bool {
			return candidate.failsLike(original, withRecovery)
		},
	}
	const reports = 5
	reported := 0
	sh.beforeAttempt = func() {
		spent := budget - sh.budget
		if due := spent * reports / budget; due > reported {
			reported = due
			fmt.Fprintf(progress, "  %d steps are left, after %d%% of the shrinker's budget.\n", sh.script.steps(), 100*due/reports)
		}
	}
	sh.shrink()
	return sh.script, sh.script.Play(sh.needsRecovery), !sh.hasBudget()
}

// failsLike plays the script, and reports whether it fails in the same way as original.
func (s Script) failsLike(original *sim.Failure, withRecovery bool) bool {
	f := s.Play(withRecovery)
	return f != nil && isSameFailure(f, original)
}

// numberPattern matches the numbers in a message, such as terms and indexes, which change as a script shrinks.
var numberPattern = regexp.MustCompile(`\d+`)

// isSameFailure reports whether a and b are failures of the same kind and check. All panics count as one
// check, so two panics must also have the same message, ignoring the numbers in it.
func isSameFailure(a, b *sim.Failure) bool {
	if a.Kind != b.Kind || a.Check != b.Check {
		return false
	}
	if a.Check != "panic" {
		return true
	}
	message := func(f *sim.Failure) string { return numberPattern.ReplaceAllString(firstLine(f.Detail), "#") }
	return message(a) == message(b)
}

// shrinker is the state of one search.
type shrinker struct {
	script        Script          // the best failing script so far
	needsRecovery bool            // whether the script fails only in the recovery after its last command
	tried         map[string]bool // the texts of the scripts that were tried and did not fail
	budget        int             // the number of commands that the search may still execute

	// failsLikeOriginal plays a script, and reports whether it has the failure that the search must preserve.
	failsLikeOriginal func(s Script, withRecovery bool) bool
	// beforeAttempt, unless it is nil, is called before the search plays a script.
	beforeAttempt func()
}

// shrink runs the passes, with the cheap and coarse passes first.
func (sh *shrinker) shrink() {
	sh.tried = map[string]bool{}

	// Make the script end with its failure, and give each delivered message a command that can be removed.
	sh.recoverInScript()
	sh.truncate()
	sh.splitDeliveries()

	// Remove large parts: all commands with one name, and whole servers.
	sh.removeByName()
	sh.removeServers()

	// One edit often makes another possible, so repeat the finer passes until they change nothing.
	for {
		before := sh.script
		sh.removeBlocks()
		sh.simplifyCommands()
		sh.removeServers()
		sh.removeServerInBlock()
		sh.removePairs()
		sh.replaceWithTimer()
		if slices.Equal(before, sh.script) {
			break
		}
	}

	// A simplified command has fewer filters, and may deliver more messages than the failure needs.
	sh.narrowDeliveries()
}

// These constants are the approximate costs of starting a cluster and of recovery, in commands.
const startCost, recoveryCost = 10, 200

// hasBudget reports whether the search may still play a script. A pass with nested loops must stop without a budget,
// because merely building its candidates can take minutes.
func (sh *shrinker) hasBudget() bool { return sh.budget > 0 }

// try runs s and reports whether it fails like the original. If so, s becomes the best script. Once the
// budget is used up, try always returns false.
func (sh *shrinker) try(s Script) bool {
	if !sh.hasBudget() || !s.startsWithCluster() {
		return false
	}
	text := strings.Join(s, "\n")
	if sh.tried[text] {
		return false
	}
	if sh.beforeAttempt != nil {
		sh.beforeAttempt()
	}
	sh.budget -= startCost + len(s)
	if sh.needsRecovery {
		sh.budget -= recoveryCost
	}
	if !sh.failsLikeOriginal(s, sh.needsRecovery) {
		sh.tried[text] = true
		return false
	}
	sh.script = s
	return true
}

// replace tries to replace sh.script[from:to] with a single command.
func (sh *shrinker) replace(from, to int, line string) bool {
	return sh.try(slices.Replace(slices.Clone(sh.script), from, to, line))
}

// removeMatching tries to remove the commands in sh.script[from:to] for which matches returns true.
func (sh *shrinker) removeMatching(from, to int, matches func(line string) bool) {
	s := slices.Clone(sh.script[:from])
	for _, line := range sh.script[from:to] {
		if !matches(line) {
			s = append(s, line)
		}
	}
	s = append(s, sh.script[to:]...)
	if len(s) < len(sh.script) {
		sh.try(s)
	}
}
