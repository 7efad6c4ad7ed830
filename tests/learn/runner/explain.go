package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dbdb/tests/learn/lab"
	"dbdb/tests/play"
	"dbdb/tests/sim"
)

// step is what happened during a command of a script.
type step struct {
	events  []string
	printed string
}

// record plays a script until its end, or until a check fails.
func record(script play.Script, solutions lab.Solutions) (steps []step) {
	lab.Use(solutions)
	lab.Begin()
	lab.Printed()
	var events []string
	p := &play.Player{Step: lab.Note, Watch: func(e sim.StageEvent) {
		if e.Kind != sim.Broken {
			events = append(events, strings.Join(strings.Fields(e.String()), " "))
		}
	}}
	for _, line := range script {
		p.Do(line)
		steps, events = append(steps, step{events, lab.Printed()}), nil
		if p.Stage.Failure() != nil {
			break
		}
	}
	p.Stage.Abandon()
	return steps
}

// firstDifference returns the first step with other events, and those events; -1 if there is none.
func firstDifference(yours, rafts []step) (at int, extra, missing []string) {
	without := func(events, other []string) []string {
		events = slices.DeleteFunc(slices.Clone(events), func(e string) bool { return slices.Contains(other, e) })
		return events[:min(len(events), 3)]
	}
	for k := range min(len(yours), len(rafts)) {
		extra, missing = without(yours[k].events, rafts[k].events), without(rafts[k].events, yours[k].events)
		if len(extra)+len(missing) > 0 {
			return k, extra, missing
		}
	}
	return -1, nil, nil
}

// properties says what the main checks of package sim protect.
var properties = map[string]string{
	"Election Safety":      "At most one leader can be elected in a given term (Figure 3).",
	"Leader Append-Only":   "A leader never overwrites or deletes entries in its log (Figure 3).",
	"Log Matching":         "If two logs contain an entry with the same index and term, they are identical up to it (Figure 3).",
	"Leader Completeness":  "A committed entry is in the logs of the leaders of all later terms (Figure 3).",
	"State Machine Safety": "No two servers apply different entries at the same index (Figure 3).",
	"Linearizability":      "Each operation must appear to take effect once, between its request and its response (§8).",
	"No stale read":        "A read must see every write that was acknowledged before it began (§8).",
	"Recovery in time":     "Once all faults end, the cluster must elect a leader, commit, and bring every server up to date.",
}

// explain describes a failure that no direct case has shown. The reference serves only as the explanation.
func explain(script play.Script, failure *sim.Failure, solutions lab.Solutions) (f lab.Finding) {
	rafts, yours := record(script, nil), record(script, solutions)
	for k, s := range yours {
		f.Steps = append(f.Steps, lab.Step{Text: script[k], Printed: s.printed})
	}
	if script.Play(false) == nil {
		f.Steps = append(f.Steps, lab.Step{Text: faultsEnd})
	}
	if at, extra, missing := firstDifference(yours, rafts); at >= 0 {
		list := func(events []string) []string {
			return []string{fmt.Sprintf("in step %d: %s", at+1, cmp.Or(strings.Join(events, "; "), "nothing of the kind"))}
		}
		f.Yours, f.Rafts = list(extra), list(missing)
	}
	f.Because = cmp.Or(properties[failure.Check], "This must hold after every step: "+failure.Check+".")
	if failure.Check == "panic" {
		var what string
		what, f.Because = lab.ExplainPanic(failure.Detail)
		f.Yours = append(f.Yours, what)
	}
	return f
}
