// Package replay reconstructs a real cluster's election from its logs, and replays it on the
// production core, so that one can step through it and try other orderings.
//
// Clocks of nodes differ, so only the order of each node's own lines counts. The rest follows from Raft:
// a vote needs its request. causes has, for each logged rule, what can lead to it.
package replay

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"dbdb/raft"
)

// Election is one of a real cluster. It has no keys and no values.
type Election struct {
	Title string
	Term  raft.Term // that was won

	begun  time.Time // by the clock of one of the nodes
	before raft.Term // the term until then
	leader int       // of it, as all servers from 1 on
	winner int       // who leads Term; 0 if it was no member yet
	nodes  []string
	lines  [][]Line // by server, in its own order
}

// elections cuts what nodes logged into elections. Each begins when all follow the last leader: of the
// first one, nobody knows what led to it.
func elections(lines map[string][]Line) (all []Election) {
	nodes := slices.Sorted(maps.Keys(lines))
	leaders, titles, voters := map[raft.Term]string{}, map[raft.Term]string{}, map[raft.Term][]string{}
	for _, node := range nodes {
		for _, l := range lines[node] {
			switch {
			case l.rule() == raft.RuleWonElection:
				leaders[l.Term], titles[l.Term], voters[l.Term] = node, l.Text, l.voters()
			case l.follows() && l.Peer != "" && leaders[l.Term] == "": // the leader may have forgotten it
				leaders[l.Term], titles[l.Term] = l.Peer, fmt.Sprintf("%s leads term %d", l.Peer, l.Term)
			}
		}
	}
	terms := slices.Sorted(maps.Keys(leaders))
	for _, term := range terms {
		if !slices.Contains(nodes, leaders[term]) {
			nodes = append(nodes, leaders[term])
		}
	}
	for k := len(terms) - 1; k > 0; k-- {
		e := Election{Title: titles[terms[k]], Term: terms[k], before: terms[k-1]}
		for _, node := range nodes {
			start, end := e.part(lines[node])
			first := slices.IndexFunc(lines[node], func(l Line) bool { return l.Term > 0 })
			takesPart := first < max(start, end-1) || lines[node][first].logEnd().index > 0 // with an empty log, it joined later
			if known := voters[e.Term]; len(known) > 0 {                                    // one more server would change the majority
				takesPart = slices.Contains(known, node) || node == leaders[e.before]
			}
			if takesPart {
				e.nodes, e.lines = append(e.nodes, node), append(e.lines, lines[node][start:end])
			}
		}
		e.leader, e.winner = e.number(leaders[e.before]), e.number(leaders[e.Term])
		if lines := slices.Concat(e.lines...); e.leader > 0 && len(lines) > 0 {
			e.begun = slices.MinFunc(lines, func(a, b Line) int { return cmp.Compare(a.At, b.At) }).time()
			all = append(all, e)
		}
	}
	return all
}

// part finds the lines of a node that belong to this election: from when it followed the last leader for
// the last time, until it follows the new one, or loses that.
func (e *Election) part(lines []Line) (start, end int) {
	isLoss := func(l Line, term raft.Term) bool {
		return l.Term == term && slices.Contains([]raft.Rule{raft.RulePreVote, raft.RuleQuorumLost, raft.RuleTransfer}, l.rule())
	}
	for k, l := range lines {
		if l.Term > 0 && l.Term <= e.before && !isLoss(l, e.before) {
			start = k + 1
		}
	}
	if k := slices.IndexFunc(lines[start:], func(l Line) bool { return l.follows() && l.Term == e.Term }); k >= 0 {
		for end = start + k + 1; end < len(lines) && lines[end].rule() == raft.RuleTruncate; end++ {
		}
		return start, end
	}
	for end = start; end < len(lines) && lines[end].Term <= e.Term && !isLoss(lines[end], e.Term); end++ {
	}
	for end > start && lines[end-1].isStart() { // for a later election
		end--
	}
	return start, end
}

func (e *Election) number(node string) int { return slices.Index(e.nodes, node) + 1 }
