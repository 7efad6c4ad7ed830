package play

import (
	"cmp"
	"fmt"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file finds the steps of a failing script that point at the bug.
//
// A check often fails long after the bug has struck. For example, a leader commits an entry too early, and the check
// fails only at the innocent election that loses the entry. So the witness (witness.go) judges every transition
// against the conditions of its rule. The Stage's audit adds the events that the server's own state contradicts.
//
// A finding names no function, because a correct function also breaks its rule if it gets a wrong input.

// occurrence is an event of a script.
type occurrence struct {
	sim.StageEvent
	number int // counts the script's events, from 1
	step   int // the number of the command that caused it
	// fault says what the server did, and what speaks against it. It is "" if the event is right.
	fault string
}

// findings are what a story points at.
type findings struct {
	// firstFault is the first event with a fault, or nil. Later faults may be only its consequences.
	firstFault     *occurrence
	lostEntry      raft.Index  // the committed entry that the failure loses, or 0
	lostCommit     *occurrence // the first commit of that entry, or nil
	contradictions []sim.Contradiction
}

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
		if t.fault != "" {
			t.fault = e.At.Name + " " + t.fault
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
		t.fault = cmp.Or(t.fault, c.Fault) // The witness knows the conditions of a rule, so its text is more exact.
	}
	if failure := p.end(WithRecovery); failure != nil {
		found.lostEntry = failure.LostEntry
	}
	for _, t := range all {
		if t.fault != "" && found.firstFault == nil {
			found.firstFault = &t
		}
		commitsLostEntry := t.Event.Rule == raft.RuleCommit && found.lostEntry > 0 && t.Event.Index >= found.lostEntry
		if commitsLostEntry && found.lostCommit == nil {
			found.lostCommit = &t
		}
	}
	return found
}

// findFault judges a transition that the witness has just observed, and returns "" if it is right. Most rules have
// an Account, which has judged them already.
func (w *Witness) findFault(e sim.StageEvent, observed Event) string {
	if observed.Account.IsFault {
		return observed.Account.Text
	}
	object := func(objection string) string { return although(e.Text, objection).Text }
	request, isAppend := w.arrivals[e.At.Number].message.Body.(raft.AppendEntriesArgs)
	switch e.Event.Rule {
	case raft.RuleHigherTerm:
		if vote := w.stage.State(e.At.Number).Vote; vote != "" {
			return object(fmt.Sprintf("it keeps its vote for %s, which is of an earlier term", vote))
		}
	case raft.RuleVoteGranted:
		if w.stage.State(e.At.Number).Vote != e.Event.Peer {
			return object("it has not recorded that vote in votedFor")
		}
	case raft.RuleNewLeader, raft.RuleLostElection:
		if e.Event.Of < e.Event.Term {
			return object(fmt.Sprintf("the request is of term %d, which is over", e.Event.Of))
		}
	case raft.RulePreVoteRefused:
		if e.Event.Refusal.LastIndex > 0 && observed.Decision == nil {
			return object("the candidate's log is not behind")
		}
	case raft.RuleFollowCommit:
		lastNew := request.PrevLogIndex + raft.Index(len(request.Entries))
		if isAppend && e.Event.Index > min(lastNew, request.LeaderCommit) {
			const format = "the request shows that the logs match only up to %d, and that the leader has committed up to %d"
			return object(fmt.Sprintf(format, lastNew, request.LeaderCommit))
		}
	case raft.RuleMatch:
		confirmed := w.confirmed[replication{e.At.Name, string(e.Event.Peer), e.Event.Term}]
		for _, peer := range w.stage.State(e.At.Number).Peers {
			if peer.Name == e.Event.Peer && peer.Match > confirmed {
				action := fmt.Sprintf("sets the matchIndex of %s to %d", peer.Name, peer.Match)
				objection := fmt.Sprintf("%s has confirmed its log only up to %d", peer.Name, confirmed)
				return although(action, objection).Text
			}
		}
	}
	return ""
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

// String describes each finding.
func (f findings) String() string {
	var b strings.Builder
	if t := f.firstFault; t != nil {
		fmt.Fprintf(&b, "\n%s\n", paragraph(fmt.Sprintf("Step %d breaks a rule: %s.", t.step, t.fault)))
	}
	if t := f.lostCommit; t != nil {
		fmt.Fprintf(&b, "\nStep %d commits the entry that is lost: %s %s.\n", t.step, t.At.Name, t.Text)
		if t.fault == "" {
			b.WriteString("That commit follows its rule: the leader had the replies that it needs.\n")
		}
	}
	return b.String()
}
