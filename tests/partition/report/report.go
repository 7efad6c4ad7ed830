package report

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/tests/partition/history"
	"dbdb/tests/sim"
	"dbdb/tests/verdict"
)

// Report is all that make partition has found.
type Report struct {
	Core    []verdict.Tally  // of the stages before the suite
	Results []history.Result // one for each backend
	// HasTestFailed is set if the test has printed an error of its own, such as for flags that selected nothing.
	HasTestFailed bool
}

func (r Report) tallies() []verdict.Tally {
	tallies := slices.Clone(r.Core)
	for _, result := range r.Results {
		tallies = append(tallies, result.Tally())
	}
	return tallies
}

// Failed reports whether there is a finding of any kind, or something was not exercised.
func (r Report) Failed() bool {
	return r.HasTestFailed || verdict.Gravest(r.Core...) != nil || slices.ContainsFunc(r.Results, history.Result.Failed)
}

// Headline names the gravest kind that was found.
func (r Report) Headline() string { return verdict.Headline(r.tallies()...) }

// Verdict says what all stages have checked and found.
func (r Report) Verdict() string {
	text := verdict.Text(r.tallies()...) + r.Scope()
	gravest := verdict.Gravest(r.tallies()...)
	switch {
	case gravest != nil:
		text += electionHint(gravest.Kind, sim.DefaultElectionTicks())
	case r.Failed():
		text += "The run fails all the same, because it has not exercised all that it should: see above.\n"
	}
	return text
}

// Scope says how much each backend has run, in a line each. A short run passes with few seeds and faults.
func (r Report) Scope() string {
	virtual := "In virtual time, no seed of whole nodes ran.\n"
	processes := "On real processes, nothing ran.\n"
	for _, result := range r.Results {
		if result.Program != "" {
			const limits = "The judge sees only responses, and never cuts the power. So it cannot find a missing fsync, for example.\n"
			return strings.Join(append(slices.Clone(result.Notes), limits), "\n")
		}
		if result.Backend == history.ProcessesBackend {
			processes = fmt.Sprintf("On real processes, 1 run injected %v fault kinds and exercised %v guarantees.\n",
				result.FaultKinds, result.Exercised())
		} else {
			virtual = fmt.Sprintf("In virtual time, %s of whole nodes exercised %v guarantees.\n",
				verdict.Count(result.Tally().Runs, "seed"), result.Exercised())
		}
	}
	return virtual + processes
}

// assumedElectionTicks is the election timeout from which DESIGN.md derives the time limits.
const assumedElectionTicks = 20

// electionHint returns "" unless a changed election timeout may explain a finding of this kind.
func electionHint(kind verdict.Kind, ticks int) string {
	dependsOnTime := kind == verdict.NoProgress || kind == verdict.Slower
	if !dependsOnTime || ticks == assumedElectionTicks {
		return ""
	}
	return fmt.Sprintf("ElectionTicks in raft/settings.go is %d, but the suite's time limits assume %d.\n", ticks, assumedElectionTicks)
}

// CoreEvidence returns "" unless the gravest finding is the core's. Among equally grave findings, the core's comes
// first, because it names a rule of Raft.
func (r Report) CoreEvidence() string { return verdict.Evidence(r.tallies()...) }

// GravestFirst returns the results in the order in which their violations are shown.
func (r Report) GravestFirst() []history.Result {
	rank := func(result history.Result) int {
		if found := result.Finding(); found != nil {
			return int(found.Kind)
		}
		return len(verdict.Kinds)
	}
	return slices.SortedStableFunc(slices.Values(r.Results), func(a, b history.Result) int { return rank(a) - rank(b) })
}

// HasEndedEarly reports whether no backend has checked the guarantees in full.
func (r Report) HasEndedEarly() bool {
	return !slices.ContainsFunc(r.Results, func(result history.Result) bool { return !result.HasEndedEarly() })
}
