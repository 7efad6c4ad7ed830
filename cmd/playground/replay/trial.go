package replay

import (
	"slices"
	"strconv"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
	"dbdb/tests/sim/play"
)

// This file runs a candidate script, and compares the servers' decisions with the nodes' lines.

// trial is the result of running a script and comparing its events with the lines of an election.
type trial struct {
	Election
	script  []string // the commands that had an effect
	matched [][]Line // matched[i] holds the lines that script[i] reproduced
	next    []int    // next[k] is the index in lines[k] of the first line that is not reproduced yet
	// extra describes the servers' decisions that their nodes did not log.
	extra []string
	// unverifiable describes the servers' decisions for which their nodes' lines may have been lost.
	unverifiable []string
	// remedies holds commands that would have kept servers from deferring pre-votes.
	remedies []string

	inSetup bool         // set until the first command that is not quiet; nothing is compared until then
	roles   []raft.State // roles[k] is the role of server k+1 after its latest transition
}

// runTrial runs a script, followed by more commands, on a new cluster.
func (e Election) runTrial(script []string, more ...string) *trial {
	t := &trial{Election: e, inSetup: true, next: make([]int, len(e.nodes)), roles: make([]raft.State, len(e.nodes))}
	p := &play.Player{Watch: t.watch}
	for _, line := range slices.Concat(script, more) {
		command, isQuiet := strings.CutSuffix(line, " quietly")
		if !isQuiet {
			t.inSetup = false
		}
		t.matched = append(t.matched, nil) // watch fills this element while the command runs.
		output := p.Do(command)
		if play.HadNoEffect(output) {
			t.matched = t.matched[:len(t.matched)-1]
			continue
		}
		t.script = append(t.script, line)
	}
	p.Stage.Abandon()
	return t
}

// watch compares a server's decision or start with the next line of its node.
func (t *trial) watch(e sim.StageEvent) {
	k := e.At.Number - 1
	isDecision := false
	if e.Kind == sim.Transition {
		isDecision = t.noteTransition(k, e.Event)
	}
	if t.inSetup || !isDecision && e.Kind != sim.Started {
		return
	}
	lines := t.lines[k][t.next[k]:]
	switch {
	case len(lines) > 0 && isSame(lines[0], e, t.nodes):
		last := len(t.matched) - 1
		t.matched[last] = append(t.matched[last], lines[0])
		t.next[k]++
	case e.Kind == sim.Started:
		// A start without a line is not a decision, so it does not count as a difference.
	case len(t.lines[k]) == 0 || len(lines) > 0 && lines[0].Start:
		// Nodes exchange their lines once a second, so a report may lack a killed node's last lines.
		t.unverifiable = append(t.unverifiable, t.nodes[k]+" "+e.Text)
	default:
		t.extra = append(t.extra, t.nodes[k]+" "+e.Text)
	}
}

// noteTransition updates t.roles[k], and reports whether the transition is a decision that a node would
// log. It must agree with the method trace in raft/node/logging.go.
func (t *trial) noteTransition(k int, e raft.Event) (isLogged bool) {
	before := t.roles[k]
	t.roles[k] = e.State
	switch e.Rule {
	case raft.RuleHigherTerm:
		return before == raft.Leader
	case raft.RulePreVote:
		// A node logs a repeated pre-vote only if it has left its role in between: to vote, or for a late vote.
		lines := t.lines[k][t.next[k]:]
		isLoggedAgain := len(lines) > 0 && lines[0].rule() == raft.RulePreVote && lines[0].Term == e.Term
		return before != raft.PreCandidate || isLoggedAgain
	case raft.RulePreVoteDeferred:
		if e.Term < t.Term { // The election that was won must be left to run.
			t.remedies = append(t.remedies, remedyFor(e)...)
		}
	case raft.RuleTimeout:
		t.roles[k] = before // The timeout itself changes no role.
	case raft.RuleQuorumLost:
		t.roles[k] = raft.Follower
	}
	return causes[e.Rule] != nil
}

// isSame reports whether a node's line and a server's event describe the same decision, or both a start.
func isSame(l Line, e sim.StageEvent, nodes []string) bool {
	if e.Kind == sim.Started || l.Start {
		return e.Kind == sim.Started && l.Start
	}
	peer, _ := strconv.Atoi(strings.TrimPrefix(string(e.Event.Peer), "n"))
	// A pre-candidate logs no line when it gives way, so it may or may not be a follower when it hears the winner.
	hearsWinner := []raft.Rule{raft.RuleNewLeader, raft.RuleLostElection}
	bothHearWinner := slices.Contains(hearsWinner, l.rule()) && slices.Contains(hearsWinner, e.Event.Rule)
	return (l.rule() == e.Event.Rule || bothHearWinner) && l.Term == e.Event.Term && slices.Index(nodes, l.Peer)+1 == peer
}

// penalty measures how far the trial departs from the lines. An extra decision costs far more than an
// unverifiable decision. The old leader's unverifiable decisions cost nothing, because it may have
// transferred leadership and voted just before it stopped.
func (t *trial) penalty() int {
	n := 1000 * len(t.extra)
	for _, text := range t.unverifiable {
		if !strings.HasPrefix(text, t.nodes[t.oldLeader-1]+" ") {
			n++
		}
	}
	return n
}

// matchedLines returns the number of lines that the script reproduced.
func (t *trial) matchedLines() int { return len(slices.Concat(t.matched...)) }

// matchedDecisions is like matchedLines, but does not count the starts of nodes.
func (t *trial) matchedDecisions() int {
	return len(slices.DeleteFunc(slices.Concat(t.matched...), func(l Line) bool { return l.Start }))
}
