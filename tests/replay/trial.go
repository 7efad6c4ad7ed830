package replay

import (
	"slices"
	"strconv"
	"strings"

	"dbdb/raft"
	"dbdb/tests/play"
	"dbdb/tests/sim"
)

// take is what a script leads to, compared with the lines of an election.
type take struct {
	Election
	script  []string // without commands that have no effect
	led     [][]Line // by command: the lines that it has led to
	next    []int    // by server: which of its lines comes next
	extra   []string // decisions that no node logged
	unknown []string // decisions of nodes that have forgotten theirs

	isOpening bool         // nothing is compared before the first command that a reader sees
	roles     []raft.State // by server
}

// perform plays a script, and more commands.
func (e Election) perform(script []string, more ...string) *take {
	t := &take{Election: e, isOpening: true, next: make([]int, len(e.nodes)), roles: make([]raft.State, len(e.nodes))}
	p := &play.Player{Watch: t.watch}
	for _, line := range slices.Concat(script, more) {
		command, isQuiet := strings.CutSuffix(line, " quietly")
		t.isOpening, t.script, t.led = t.isOpening && isQuiet, append(t.script, line), append(t.led, nil)
		if play.HadNoEffect(p.Do(command)) {
			t.script, t.led = t.script[:len(t.script)-1], t.led[:len(t.led)-1]
		}
	}
	p.Stage.Abandon()
	return t
}

// watch compares a transition with the next line of the same server.
func (t *take) watch(e sim.StageEvent) {
	k := e.At.Number - 1
	if e.Kind != sim.Started && (e.Kind != sim.Transition || !t.isLogged(k, e.Event)) || t.isOpening {
		return
	}
	lines := t.lines[k][t.next[k]:]
	switch {
	case len(lines) > 0 && isSame(lines[0], e, t.nodes):
		t.led[len(t.led)-1] = append(t.led[len(t.led)-1], lines[0])
		t.next[k]++
	case e.Kind == sim.Started:
	case len(t.lines[k]) == 0 || len(lines) > 0 && lines[0].isStart(): // who is killed forgets its last second
		t.unknown = append(t.unknown, t.nodes[k]+" "+e.Text)
	default:
		t.extra = append(t.extra, t.nodes[k]+" "+e.Text)
	}
}

// isLogged reports whether a node would log a transition: see trace in package node.
func (t *take) isLogged(k int, e raft.Event) bool {
	before := t.roles[k]
	t.roles[k] = e.State
	switch e.Rule {
	case raft.RuleHigherTerm:
		return before == raft.Leader
	case raft.RulePreVote:
		return before != raft.PreCandidate
	case raft.RuleQuorumLost:
		t.roles[k] = raft.Follower
	}
	return causes[e.Rule] != nil
}

func isSame(l Line, e sim.StageEvent, nodes []string) bool {
	if e.Kind == sim.Started || l.isStart() {
		return e.Kind == sim.Started && l.isStart()
	}
	peer, _ := strconv.Atoi(strings.TrimPrefix(string(e.Event.Peer), "n"))
	return l.rule() == e.Event.Rule && l.Term == e.Event.Term && slices.Index(nodes, l.Peer)+1 == peer
}

// surprises is greater for decisions that differ than for any that cannot be compared. Those of the old
// leader are none: it may hand over, and vote, before it stops.
func (t *take) surprises() int {
	n := 1000 * len(t.extra)
	for _, text := range t.unknown {
		if !strings.HasPrefix(text, t.nodes[t.leader-1]+" ") {
			n++
		}
	}
	return n
}

// repeated is how many lines the script has led to.
func (t *take) repeated() int { return len(slices.Concat(t.led...)) }

// decisions is how many of them are more than the start of a node.
func (t *take) decisions() int {
	return len(slices.DeleteFunc(slices.Concat(t.led...), Line.isStart))
}
