package run

import (
	"cmp"
	"slices"

	"dbdb/tests/partition/history"
)

// This file assembles the result of a run that has stopped. It orders the violations so that the first, which the
// terminal shows, is the likeliest cause of the others.

// Finish checks the recorded reads and writes against the model, and returns the result. Call it after Stop.
func (r *Run) Finish() history.Result {
	result := r.result
	result.Buckets = history.Summarize(r.samples, result.Duration)
	result.Leaders, result.Outages = r.availability.finish(result.Duration)

	// Among equally grave violations, the model's come first, because they name the operations at which things began to
	// go wrong. The violations that the checkers have reported during the run follow, in the order of their ranks.
	reported := result.Violations
	slices.SortFunc(reported, func(a, b history.Violation) int { return cmp.Compare(rank(a), rank(b)) })
	result.Violations = r.Recorded.Check()
	result.AppliedTwice = r.Recorded.AppliedTwice.Load()
	for _, v := range reported {
		result.Add(v)
	}

	for k := range result.Violations {
		v := &result.Violations[k]
		v.Logs = r.logsAround(v)
	}
	result.PutGravestFirst()
	if len(result.Violations) == 0 {
		result.Survived = r.allIncidents()
	}
	return result
}

// rank orders violations as the report orders their guarantees, except that "progress" comes first. A cluster that is
// stuck explains why keys do not expire, or why watches lag.
func rank(v history.Violation) int {
	const beforeAllOthers = -1
	if v.Guarantee == history.Progress {
		return beforeAllOthers
	}
	return slices.IndexFunc(history.Guarantees(), func(g history.Guarantee) bool { return g.Name == v.Guarantee })
}
