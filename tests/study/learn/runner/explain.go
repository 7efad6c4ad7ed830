package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
	"dbdb/tests/sim/play"
	"dbdb/tests/study/learn/lab"
)

// step is what happened during a command of a script.
type step struct {
	events     []string
	milestones []string // the few events that tell the story of a violation
	printed    string
}

// record plays a script until its end, or until a check fails.
func record(script play.Script, solutions lab.Solutions) (steps []step) {
	lab.Use(solutions)
	lab.Begin()
	lab.Printed()
	var current step
	p := &play.Player{Step: lab.Note, Watch: func(e sim.StageEvent) {
		if e.Kind != sim.Broken {
			current.events = append(current.events, strings.Join(strings.Fields(e.String()), " "))
		}
		switch {
		case e.Kind == sim.Told:
			current.milestones = append(current.milestones, e.Text)
		case e.Kind == sim.Crashed, slices.Contains(milestoneRules, e.Event.Rule):
			current.milestones = append(current.milestones, e.At.Name+" "+e.Text)
		}
	}}
	for _, line := range script {
		p.Do(line)
		current.printed = lab.Printed()
		steps = append(steps, current)
		current = step{}
		if p.Stage.Failure() != nil {
			break
		}
	}
	p.Stage.Abandon()
	return steps
}

var milestoneRules = []raft.Rule{raft.RuleWonElection, raft.RuleCommit, raft.RuleTruncate}

// milestones returns the last elections, commits, truncations, crashes and answers to clients.
func milestones(steps []step) (all []string) {
	const most = 5
	for _, s := range steps {
		all = append(all, s.milestones...)
	}
	return all[max(0, len(all)-most):]
}

// firstDifference returns the first step at which two runs differ, or -1, and the differing events.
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

// properties explains the main checks of package sim: the harm of a violation, and the rule.
var properties = map[string]struct{ harm, rule string }{
	"Election Safety":            {"a term can get two leaders", "At most one leader can be elected in a given term (Figure 3)."},
	"Leader Append-Only":         {"a leader deletes its own entries", "A leader never overwrites or deletes entries in its log (Figure 3)."},
	"Log Matching":               {"the logs diverge", "If two logs contain an entry with the same index and term, they are identical up to it (Figure 3)."},
	"Leader Completeness":        {"a committed entry is lost", "A committed entry is in the logs of the leaders of all later terms (Figure 3)."},
	"State Machine Safety":       {"the state machines can diverge", "All servers apply the same committed entries, in the same order (Figure 3)."},
	"Linearizability":            {"clients get results that contradict each other", "Each operation must appear to take effect once, between its request and its response (§8)."},
	"No stale read":              {"a client reads an outdated value", "A read must see every write that was acknowledged before it began (§8)."},
	"Answers are true":           {"a client gets a wrong answer", "A client gets the result of its own command, and only once that command is committed and applied (Figure 2)."},
	"One answer to each request": {"a client gets two answers", "Each request is answered exactly once."},
	liveness:                     {"the cluster gets stuck", "Once all faults end, the cluster must elect a leader, commit, answer its clients, and bring every server up to date."},

	"A leader that steps down answers its clients": {"a client never gets an answer", "Each request is answered exactly once, even if its outcome is unknown."},
	"No committed entry is truncated":              {"a committed entry is deleted", "A committed entry stays in the log forever (§5.3)."},
	"A committed entry is durable on a majority":   {"an entry is committed too early, and can be lost", "An entry is committed only once a majority has stored it (§5.3)."},
	"matchIndex is durable":                        {"the leader counts an entry that a follower lacks", "matchIndex is the highest entry known to be replicated on a server (Figure 2)."},
	"Durable before it is sent":                    {"a server promises what a crash would erase", "Term, vote and log are updated on stable storage before responding to RPCs (Figure 2)."},
}

const liveness = "Recovery in time"

// addViolation records in a finding which check has failed.
func addViolation(f *lab.Finding, failure *sim.Failure) {
	f.Property, f.Harm = failure.Check, properties[failure.Check].harm
	f.Detail, _, _ = strings.Cut(failure.Detail, "\n")
	if failure.Check == liveness { // omit the servers' states, which date from long after the last step shown
		f.Detail, _, _ = strings.Cut(f.Detail, ": ")
	}
}

// addReason explains in a finding why the failed check matters.
func addReason(f *lab.Finding, failure *sim.Failure) {
	f.Because = cmp.Or(properties[failure.Check].rule, "This must hold after every step: "+failure.Check+".")
	if failure.Check == "panic" {
		var what string
		what, f.Because = lab.ExplainPanic(failure.Detail)
		f.Yours = append(f.Yours, what)
		if strings.HasPrefix(failure.Detail, "runtime error") && lab.Where(failure.Detail) == "" {
			f.Because = "The panic is outside your functions. An earlier call of one of them left a state that the rest of the server does not expect."
		}
	}
}

// explain describes a failure that the direct cases missed. The comparison with the reference does
// not affect the verdict.
func explain(script play.Script, failure *sim.Failure, solutions lab.Solutions) (f lab.Finding) {
	rafts, yours := record(script, nil), record(script, solutions)
	for k, s := range yours {
		f.Steps = append(f.Steps, lab.Step{Text: script[k], Printed: s.printed})
	}
	if replay(script, false) == nil {
		f.Steps = append(f.Steps, lab.Step{Text: faultsEnd})
	}
	if at, extra, missing := firstDifference(yours, rafts); at >= 0 {
		f.Yours, f.Rafts = contrast(at, extra, missing)
	}
	addReason(&f, failure)
	return f
}

// contrast describes a step in which the solutions cause extra events, lack events of the reference, or both.
func contrast(step int, extra, missing []string) (yours, rafts []string) {
	line := func(verb string, events []string) []string {
		return []string{fmt.Sprintf("step %d %s: %s", step, verb, strings.Join(events, "; "))}
	}
	switch {
	case len(extra) == 0:
		return line("lacks", missing), []string{fmt.Sprintf("step %d has that", step)}
	case len(missing) == 0:
		return line("has", extra), []string{fmt.Sprintf("step %d does not have that", step)}
	}
	return line("has", extra), line("has", missing)
}
