package play

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file finds the steps of a failing script that point at the bug, and the code that decided them.
//
// A check often fails long after the bug has struck. For example, a leader commits an entry too early, and the check
// fails only at the innocent election that loses the entry. So the witness (witness.go) judges every transition
// against the conditions of its rule. The Stage's audit adds the events that the server's own state contradicts.

// occurrence is an event of a script.
type occurrence struct {
	sim.StageEvent
	number int // counts the script's events, from 1
	step   int // the number of the command that caused it
	fault  fault
}

// fault says how an event contradicts its rule, or its server's state. Its zero value means that the event is right.
type fault struct {
	text   string   // what the server did, and what speaks against it
	places []string // the keys of the code that may be responsible (see sim.Places)
}

// findings are what a story points at.
type findings struct {
	// firstFault is the first event with a fault, or nil. Later faults may be only its consequences.
	firstFault     *occurrence
	lostEntry      raft.Index  // the committed entry that the failure loses, or 0
	lostCommit     *occurrence // the first commit of that entry, or nil
	contradictions []sim.Contradiction
	// These fields are the leads if there is no fault.
	checked []string     // the keys of the code that the failed check guards (see sim.Places)
	last    []occurrence // the last transitions before the failure, unless it comes only in the recovery
}

const maxLastRules = 4

// investigate plays a script with its recovery, and examines the events of the script itself.
func (s Script) investigate() findings {
	var w Witness
	var all []occurrence
	step := -1 // The "cluster" command is step 0.
	p := &Player{audits: true, Step: func(string) { step++ }}
	p.Watch = func(e sim.StageEvent) {
		t := occurrence{StageEvent: e, number: len(all) + 1, step: step}
		if !p.failed() {
			observed := w.Observe(p.Stage, e)
			if e.Kind == sim.Transition && p.Stage != nil {
				t.fault = w.findFault(e, observed)
			}
		}
		if t.fault.text != "" {
			t.fault.text = e.At.Name + " " + t.fault.text
		}
		all = append(all, t)
	}
	p.play(s)
	if p.Stage == nil {
		return findings{}
	}

	found := findings{contradictions: p.Stage.Contradictions()}
	for _, c := range found.contradictions {
		t := &all[c.Event-1]
		t.Text = c.Text
		if t.fault.text == "" { // The witness knows the conditions of a rule, so it points at the code more exactly.
			t.fault = fault{c.Fault, c.Places}
		}
	}
	if p.failed() {
		rules := slices.DeleteFunc(slices.Clone(all), func(t occurrence) bool { return t.Kind != sim.Transition })
		found.last = rules[max(0, len(rules)-maxLastRules):]
	}
	if failure := p.end(WithRecovery); failure != nil {
		found.lostEntry = failure.LostEntry
		found.checked = failure.Places()
	}
	for _, t := range all {
		if t.fault.text != "" && found.firstFault == nil {
			found.firstFault = &t
		}
		commitsLostEntry := t.Event.Rule == raft.RuleCommit && found.lostEntry > 0 && t.Event.Index >= found.lostEntry
		if commitsLostEntry && found.lostCommit == nil {
			found.lostCommit = &t
		}
	}
	return found
}

// findFault judges a transition that the witness has just observed. Most rules have an Account, which has judged
// them already.
func (w *Witness) findFault(e sim.StageEvent, observed Event) fault {
	if observed.Account.IsFault {
		return fault{observed.Account.Text, w.placesOf(e, observed.Decision)}
	}
	object := func(objection string, places ...string) fault {
		return fault{although(e.Text, objection).Text, places}
	}
	own := string(e.Event.Rule)
	request, isAppend := w.arrivals[e.At.Number].message.Body.(raft.AppendEntriesArgs)
	switch e.Event.Rule {
	case raft.RuleHigherTerm:
		if vote := w.stage.State(e.At.Number).Vote; vote != "" {
			return object(fmt.Sprintf("it keeps its vote for %s, which is of an earlier term", vote), own)
		}
	case raft.RuleVoteGranted:
		if w.stage.State(e.At.Number).Vote != e.Event.Peer {
			return object("it has not recorded that vote in votedFor", own)
		}
	case raft.RuleNewLeader, raft.RuleLostElection:
		if e.Event.Of < e.Event.Term {
			return object(fmt.Sprintf("the request is of term %d, which is over", e.Event.Of), w.placeOfTermCheck(e))
		}
	case raft.RulePreVoteRefused:
		if e.Event.Refusal.LastIndex > 0 && observed.Decision == nil {
			return object("the candidate's log is not behind", sim.PlaceOfLogComparison)
		}
	case raft.RuleFollowCommit:
		lastNew := request.PrevLogIndex + raft.Index(len(request.Entries))
		if isAppend && e.Event.Index > min(lastNew, request.LeaderCommit) {
			const format = "the request shows that the logs match only up to %d, and that the leader has committed up to %d"
			return object(fmt.Sprintf(format, lastNew, request.LeaderCommit), own)
		}
	case raft.RuleMatch:
		confirmed := w.confirmed[replication{e.At.Name, string(e.Event.Peer), e.Event.Term}]
		for _, peer := range w.stage.State(e.At.Number).Peers {
			if peer.Name == e.Event.Peer && peer.Match > confirmed {
				action := fmt.Sprintf("sets the matchIndex of %s to %d", peer.Name, peer.Match)
				objection := fmt.Sprintf("%s has confirmed its log only up to %d", peer.Name, confirmed)
				return fault{although(action, objection).Text, []string{own, sim.PlaceOfSuccess}}
			}
		}
	}
	return fault{}
}

// placesOf returns the code that may be responsible for a transition whose Account tells of a fault. That is the
// rule's own function, and the function that evaluates the condition in question. d may be nil.
func (w *Witness) placesOf(e sim.StageEvent, d *Decision) []string {
	own := string(e.Event.Rule)
	cause := w.arrivals[e.At.Number]
	switch {
	case d == nil && e.Event.Rule == raft.RuleVoteRefused: // The server has kept the vote of an earlier term.
		return []string{string(raft.RuleHigherTerm)}
	case d == nil && e.Event.Rule == raft.RuleWonElection:
		return []string{own, sim.PlaceOfQuorum}
	case d == nil:
		return []string{own}
	case d.Topic == topicCommits && d.Voters > 0: // The copies are no majority.
		return []string{own, sim.PlaceOfCopyCount, sim.PlaceOfQuorum}
	case d.Topic == topicCommits:
		return []string{own}
	case cause.message.Term < cause.before.Term:
		return []string{w.placeOfTermCheck(e)}
	case d.Topic == topicVotes && len(d.Entries) > 0: // The comparison of the logs is in question.
		return []string{sim.PlaceOfLogComparison, own}
	case d.Topic == topicChecks:
		return []string{string(raft.RuleAppendMismatch)}
	}
	return []string{own}
}

// placeOfTermCheck returns the code that must reject the request behind a transition, if its term is over.
func (w *Witness) placeOfTermCheck(e sim.StageEvent) string {
	switch w.arrivals[e.At.Number].message.Body.(type) {
	case raft.RequestVoteArgs:
		return string(raft.RuleVoteStaleTerm)
	case raft.InstallSnapshotArgs:
		return string(raft.RuleSnapshotStale)
	}
	return string(raft.RuleAppendStale)
}

// note is what a diagram adds to an event.
type note struct {
	trueText string   // replaces the event's text, unless it is empty
	remarks  []string // are drawn under the event
}

// notes returns the notes of a diagram, by the numbers of their events.
func (f findings) notes() map[int]note {
	notes := map[int]note{}
	for _, c := range f.contradictions {
		notes[c.Event] = note{trueText: c.Text}
	}
	remark := func(t *occurrence, text string) {
		n := notes[t.number]
		n.remarks = append(n.remarks, text)
		notes[t.number] = n
	}
	if t := f.firstFault; t != nil {
		remark(t, "BREAKS A RULE (see below)")
	}
	if t := f.lostCommit; t != nil {
		remark(t, fmt.Sprintf("COMMITS ENTRY %d, WHICH IS LOST LATER", f.lostEntry))
	}
	return notes
}

// String describes each finding, with its code.
func (f findings) String() string {
	var b strings.Builder
	if t := f.firstFault; t != nil {
		fmt.Fprintf(&b, "\n%s\n", paragraph(fmt.Sprintf("Step %d breaks a rule: %s.", t.step, t.fault.text)))
		b.WriteString(cite("decided in", t.fault.places))
	}
	if t := f.lostCommit; t != nil {
		fmt.Fprintf(&b, "\nStep %d commits the entry that is lost: %s %s.\n", t.step, t.At.Name, t.Text)
		if t.fault.text == "" {
			b.WriteString("That commit follows its rule: the leader had the replies that it needs.\n")
		}
	}
	switch {
	case f.firstFault != nil:
	case len(f.checked) > 0:
		b.WriteString("\nThis check concerns what a server saves, and what waits for the disk.\n" + cite("look at", f.checked))
	case len(f.last) > 0:
		b.WriteString("\nThe last rules before the failure:\n")
		for _, t := range f.last {
			fmt.Fprintf(&b, "  %v  %s\n", t.StageEvent, t.Citation())
		}
	}
	return b.String()
}

// cite returns a line for each of the places whose code is found. Only the first line begins with the label.
func cite(label string, places []string) (lines string) {
	for _, key := range places {
		if citation := sim.Cite(key); citation != "" {
			lines += "    " + label + " " + citation + "\n"
			label = "or"
		}
	}
	return lines
}
