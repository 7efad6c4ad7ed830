package report

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/tests/partition/history"
	"dbdb/tests/sim"
	"dbdb/tests/verdict"
)

// This file combines the results of all stages of make partition into one verdict. The terminal's summary and the HTML
// page both take their conclusions from here, so they always agree. doc.go defines stage, tally and finding.

// Report is all that make partition has found.
type Report struct {
	// Core has a tally for each stage that checked the core, package raft, before the suite began.
	Core []verdict.Tally
	// Results has a result for each backend that ran: virtual time, real processes, or both.
	Results []history.Result
	// HasTestFailed is set if the test has printed an error of its own, such as for flags that selected nothing.
	HasTestFailed bool
}

// tallies returns the tallies of all stages, in the order in which they ran.
func (r Report) tallies() []verdict.Tally {
	tallies := slices.Clone(r.Core)
	for _, result := range r.Results {
		tallies = append(tallies, result.Tally())
	}
	return tallies
}

// Failed reports whether make partition must fail. Besides a finding of any kind, it fails if a backend has not
// exercised all that it should, or if the test has printed an error of its own.
func (r Report) Failed() bool {
	hasCoreFailed := verdict.Gravest(r.Core...) != nil
	hasBackendFailed := slices.ContainsFunc(r.Results, history.Result.Failed)
	return r.HasTestFailed || hasCoreFailed || hasBackendFailed
}

// Headline is the verdict in one line. It names the gravest kind of finding, if there is one.
func (r Report) Headline() string {
	if r.Failed() && verdict.Gravest(r.tallies()...) == nil {
		return verdict.Incomplete
	}
	return verdict.Headline(r.tallies()...)
}

// Verdict says what all stages have checked and found.
func (r Report) Verdict() string {
	text := verdict.TextWith(r.Headline(), r.tallies()...) + r.Scope()
	if gravest := verdict.Gravest(r.tallies()...); gravest != nil {
		text += electionHint(gravest.Kind, sim.DefaultElectionTicks())
	}
	return text
}

// Scope says how much each backend has run, in a line each. A pass means little if it had few seeds and faults. For
// another store than dbdb, Scope instead says what the judge cannot see.
func (r Report) Scope() string {
	virtual := "In virtual time, no simulation of whole nodes ran.\n"
	processes := "On real processes, nothing ran.\n"
	for _, result := range r.Results {
		switch {
		case result.Program != "": // The judge has run another store, and this is the only result.
			lines := append(slices.Clone(result.Notes), limitsOfJudge)
			return strings.Join(lines, "\n")
		case result.Backend == history.ProcessesBackend:
			processes = fmt.Sprintf("On real processes, 1 run injected %v fault kinds and exercised %v guarantees.\n",
				result.FaultKinds, result.Exercised())
		default:
			virtual = fmt.Sprintf("In virtual time, %s of whole nodes exercised %v guarantees.\n",
				verdict.Count(result.Tally().Runs, "simulation"), result.Exercised())
		}
	}
	return virtual + processes
}

// Findings returns the finding of every run that has failed, in the order of the stages.
func (r Report) Findings() (findings []verdict.Finding) {
	for _, tally := range r.tallies() {
		findings = append(findings, tally.Findings...)
	}
	return findings
}

// Survivors returns the results that count what their clusters have survived, because some of their runs have passed.
func (r Report) Survivors() []history.Result {
	hasNoCounts := func(result history.Result) bool { return len(result.Survived) == 0 }
	return slices.DeleteFunc(slices.Clone(r.Results), hasNoCounts)
}

// SurvivalHeading introduces the counts of the Survivors.
func (r Report) SurvivalHeading() string {
	if len(r.Findings()) > 0 {
		return "the runs that passed have survived"
	}
	return "the cluster has survived"
}

// setting says where the nodes of a result have run.
func setting(r history.Result) string {
	if r.Backend == history.ProcessesBackend {
		return "on real processes"
	}
	return "in virtual time"
}

// limitsOfJudge keeps the author of another store from reading too much into a pass.
const limitsOfJudge = "The judge sees only responses, and never cuts the power. " +
	"So it cannot find a missing fsync, for example.\n"

// assumedElectionTicks is the election timeout of package raft for which the suite's time limits were chosen.
const assumedElectionTicks = 20

// electionHint returns a warning for a student who has changed the election timeout, because the suite's time limits
// then no longer fit. ticks is the current timeout. The hint is empty if the timeout is unchanged, or if a finding of
// this kind does not depend on time limits.
func electionHint(kind verdict.Kind, ticks int) string {
	dependsOnTime := kind == verdict.NoProgress || kind == verdict.Slower
	if !dependsOnTime || ticks == assumedElectionTicks {
		return ""
	}
	return fmt.Sprintf("ElectionTicks in raft/settings.go is %d, but the suite's time limits assume %d.\n",
		ticks, assumedElectionTicks)
}

// CoreEvidence returns the output of the stage with the gravest finding, if that stage has checked the core. Otherwise
// it returns "". The core wins a tie with the suite, because its evidence names the broken rule of Raft.
func (r Report) CoreEvidence() string { return verdict.Evidence(r.tallies()...) }

// GravestFirst returns the results in the order of their findings' gravity. Results without a finding come last.
func (r Report) GravestFirst() []history.Result {
	rank := func(result history.Result) int {
		if found := result.Finding(); found != nil {
			return int(found.Kind) // A graver kind has a lower number.
		}
		return len(verdict.Kinds) // This is above the number of every kind.
	}
	byRank := func(a, b history.Result) int { return rank(a) - rank(b) }
	return slices.SortedStableFunc(slices.Values(r.Results), byRank)
}

// HasEndedEarly reports whether a violation has cut every backend short. A guarantee that did not fail has then not
// been checked in full, and must not be shown as passed.
func (r Report) HasEndedEarly() bool {
	for _, result := range r.Results {
		if !result.HasEndedEarly() {
			return false
		}
	}
	return true
}
