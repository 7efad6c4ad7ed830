package partition

import (
	"maps"
	"slices"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file adds up what the seeds of a campaign have checked and found. The report shows one seed in detail, but its
// verdict is about all of them.

// totals sums up the seeds that have ended. The campaign's mutex guards it.
type totals struct {
	tally    verdict.Tally           // the number of seeds, and the finding of each seed that has failed
	violated map[string]verdict.Kind // the gravest violation of each guarantee
	checked  map[string]int          // the number of checks of each guarantee
	reached  map[history.Limit]bool  // the limits of dbdb that some burst of requests has reached

	survived map[history.Incident]int // the incidents of the seeds that have passed

	appliedTwice bool // whether any seed has seen a write applied twice

	// These flags show whether a fault or an interrupt that the user has selected has happened in any seed.
	hasInjectedFault bool
	hasInterrupted   bool

	virtualTime time.Duration // how long the seeds have lasted on their own clocks
}

func newTotals() totals {
	return totals{
		violated: map[string]verdict.Kind{},
		checked:  map[string]int{},
		reached:  map[history.Limit]bool{},
		survived: map[history.Incident]int{},
	}
}

// add counts a seed that has ended.
func (sum *totals) add(t trial) {
	sum.addVerdict(t)
	for guarantee, checks := range t.Checked {
		sum.checked[guarantee] += checks
	}
	maps.Copy(sum.reached, t.Reached)
	if t.Finding() == nil { // A child does not know of a crash at its exit, or of a repetition that differs.
		for incident, count := range t.Survived {
			sum.survived[incident] += count
		}
	}
	sum.virtualTime += t.Duration
	sum.hasInjectedFault = sum.hasInjectedFault || t.hadFaultAfterBootstrap()
	sum.hasInterrupted = sum.hasInterrupted || t.wasInterrupted()
}

// addVerdict counts one more run, with its violations.
func (sum *totals) addVerdict(t trial) {
	sum.tally.Add(t.Finding())
	sum.tally.HasHung = sum.tally.HasHung || t.hasHung()
	sum.appliedTwice = sum.appliedTwice || t.AppliedTwice
	for _, v := range t.Violations {
		earlier, isKnown := sum.violated[v.Guarantee]
		if !isKnown || v.Kind.IsGraverThan(earlier) {
			sum.violated[v.Guarantee] = v.Kind
		}
	}
}

// replaceVerdict replaces the finding of a seed that has already failed, so that the seed still counts once. A campaign
// calls it if a smaller run of that seed gives a wrong result.
func (sum *totals) replaceVerdict(t trial) {
	isOfThisSeed := func(f verdict.Finding) bool { return f.Seed == t.Seed }
	sum.tally.Findings = slices.DeleteFunc(sum.tally.Findings, isOfThisSeed)
	sum.tally.Runs--
	sum.addVerdict(t)
}

// attachTo returns one seed's result with the totals in place of that seed's own counts.
func (sum *totals) attachTo(r history.Result) history.Result {
	r.Campaign = sum.tally
	r.Violated = sum.violated
	r.AppliedTwice = sum.appliedTwice
	r.Checked = sum.checked
	r.Reached = sum.reached
	r.Survived = sum.survived
	return r
}
