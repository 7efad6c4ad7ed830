package replay

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"dbdb/raft"
)

// This file searches for a script that reproduces an election. The search is greedy: it starts with
// the setup, and repeatedly appends the commands that best reproduce one more line.

// search looks for a script that causes the decisions that the nodes logged, and no other decisions.
type search struct {
	Election
	notes     map[string]string // maps a command to a comment that the script shows above it
	current   *trial            // the trial of the script so far
	unmatched []Line            // the lines that no commands could reproduce
	// higherIDsFirst orders the pre-votes of a term by falling ID rather than by the nodes' clocks.
	higherIDsFirst bool
}

// Script returns the election as a script, with the nodes' lines as comments. The script's last
// comments say whether the servers made the same decisions as the nodes.
func (e Election) Script() string {
	best := &search{Election: e}
	best.run()
	if best.differences() > 0 {
		// Of two pre-candidates, the higher ID gets its rival's pre-vote only if it asks first. The
		// clocks may hide that order.
		other := &search{Election: e, higherIDsFirst: true}
		other.run()
		if other.differences() < best.differences() {
			best = other
		}
	}
	return best.narrate()
}

// differences counts the decisions that only the nodes made, or only the servers.
func (s *search) differences() int { return len(s.unmatched) + len(s.current.extra) }

// run leaves the finished script in s.current.
func (s *search) run() {
	s.lines = slices.Clone(s.lines) // The search removes unmatched lines.
	s.notes = map[string]string{}
	s.current = s.runTrial(s.setup())
	for s.matchNextLine() {
	}
	// The script ends by delivering all messages, unless that causes decisions that no node logged.
	ending := quietCommands("settle; heartbeat n%d; settle", s.winner)
	settled := s.runTrial(s.current.script, ending...)
	if len(settled.extra) == len(s.current.extra) {
		s.current = settled
	}
}

// quietCommands formats a list of commands that are separated by semicolons. It marks each command as
// quiet, so that the web UI skips it.
func quietCommands(format string, args ...any) []string {
	commands := strings.Split(fmt.Sprintf(format, args...), "; ")
	for k := range commands {
		commands[k] += " quietly"
	}
	return commands
}

// matchNextLine extends the script so that it reproduces the next line of one node. It prefers the
// oldest line, but also tries the other nodes' lines if the oldest causes decisions that no node logged.
// If no line can be reproduced, it gives up on the oldest. It returns false when no lines are left.
func (s *search) matchNextLine() bool {
	candidates := s.nextLines()
	if len(candidates) == 0 {
		return false
	}
	var best *trial
	for _, l := range candidates {
		t := s.bestTrialFor(l)
		if t != nil && (best == nil || t.penalty() < best.penalty()) {
			best = t
		}
		if best != nil && len(best.extra) == len(s.current.extra) {
			break
		}
	}
	if best == nil {
		s.giveUpOn(candidates[0])
		return true
	}
	s.current = best
	s.replicate()
	return true
}

// nextLines returns each node's first line that the script does not reproduce yet, the oldest first.
func (s *search) nextLines() []Line {
	var next []Line
	for k, lines := range s.lines {
		if s.current.next[k] < len(lines) {
			next = append(next, lines[s.current.next[k]])
		}
	}
	when := func(l Line) int64 {
		if l.rule() == raft.RuleHigherTerm {
			return math.MaxInt64 // The old leader's step-down sorts last, whatever its clock says.
		}
		if s.higherIDsFirst && l.isHint() {
			return math.MinInt64
		}
		if s.higherIDsFirst && l.rule() == raft.RulePreVote {
			return s.firstPreVoteAt(l.Term) - int64(s.number(l.Node))
		}
		return l.At
	}
	slices.SortFunc(next, func(a, b Line) int { return cmp.Compare(when(a), when(b)) })
	return next
}

// firstPreVoteAt returns the time of the earliest pre-vote that a node started in the given term.
func (s *search) firstPreVoteAt(term raft.Term) int64 {
	first := int64(math.MaxInt64)
	for _, l := range slices.Concat(s.lines...) {
		if l.rule() == raft.RulePreVote && l.Term == term {
			first = min(first, l.At)
		}
	}
	return first
}

// giveUpOn moves l, which must be its node's next line, to s.unmatched.
func (s *search) giveUpOn(l Line) {
	k := s.number(l.Node) - 1
	at := s.current.next[k]
	s.lines[k] = slices.Concat(s.lines[k][:at], s.lines[k][at+1:])
	s.unmatched = append(s.unmatched, l)
}

// bestTrialFor tries each possible cause of a line. Of the trials that reproduce more lines than the
// current script, it returns the one with the lowest penalty, or nil if there is none.
func (s *search) bestTrialFor(l Line) (best *trial) {
	for _, commands := range s.causesOf(l) {
		t := s.runTrial(s.current.script, commands...)
		if remedies := t.remedies[len(s.current.remedies):]; len(remedies) > 0 {
			t = s.runTrial(s.current.script, slices.Concat(remedies, commands)...)
		}
		if t.matchedLines() > s.current.matchedLines() && (best == nil || t.penalty() < best.penalty()) {
			best = t
		}
		if best != nil && best.penalty() == s.current.penalty() {
			break
		}
	}
	return best
}

// replicate quietly delivers the new leader's first entry to its followers. A real cluster does that
// at once and logs nothing about it, so no line would cause these deliveries.
func (s *search) replicate() {
	// The empty name selects all followers at once. The named followers are then tried one by one.
	followers := []string{""}
	followsWinner := func(l Line) bool { return l.learnsLeader() && l.Term == s.Term }
	for k, lines := range s.lines {
		if slices.ContainsFunc(lines[:s.current.next[k]], followsWinner) {
			followers = append(followers, fmt.Sprintf("n%d", k+1))
		}
	}
	const exchange = "deliver AppendEntries n%[1]d->%[2]s term=%[3]d; " +
		"deliver AppendEntriesReply %[2]s->n%[1]d term=%[3]d; " +
		"expire AppendEntries n%[1]d->%[2]s"
	for _, follower := range followers {
		commands := quietCommands(exchange, s.winner, follower, s.Term)
		t := s.runTrial(s.current.script, commands...)
		// A delivery that causes a decision must not be quiet, so it is left to matchNextLine.
		if t.matchedLines() == s.current.matchedLines() && t.penalty() == s.current.penalty() {
			s.current = t
		}
	}
}
