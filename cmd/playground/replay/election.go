package replay

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"dbdb/raft"
)

// This file splits the lines of all nodes into elections.

// Election is a change of leader in a real cluster. It contains no keys or values.
type Election struct {
	Title string
	Term  raft.Term // the term that was won

	begun     time.Time // the time of the earliest line, by its node's clock
	oldTerm   raft.Term // the last earlier term that is known to have had a leader
	oldLeader int       // the server number of that term's leader
	winner    int       // the server number of Term's leader, or 0 if that node is not in nodes
	winsAlone bool      // whether that leader was the only voter, as after the leader of two removed itself
	nodes     []string  // the names of the participants; server n1 stands for nodes[0]
	lines     [][]Line  // lines[k] holds the lines of nodes[k], in that node's order
}

// leadership is what the lines reveal about the leader of one term.
type leadership struct {
	leader string
	title  string
	voters []string // empty unless the leader's own line lists them
}

// elections returns the elections in the lines, the newest first. It omits the earliest term that had a
// leader, because a script must start from the previous leader.
func elections(lines linesByNode) (all []Election) {
	nodes := slices.Sorted(maps.Keys(lines))
	leaderships := findLeaderships(nodes, lines)
	terms := slices.Sorted(maps.Keys(leaderships))
	for _, term := range terms {
		if leader := leaderships[term].leader; !slices.Contains(nodes, leader) {
			nodes = append(nodes, leader)
		}
	}
	for k := len(terms) - 1; k > 0; k-- {
		previous, won := leaderships[terms[k-1]], leaderships[terms[k]]
		e := Election{Title: won.title, Term: terms[k], oldTerm: terms[k-1]}
		for _, node := range nodes {
			start, end := e.lineRange(lines[node])
			takesPart := !joinedLater(lines[node], start, end)
			if len(won.voters) > 0 {
				// The winner's list is exact. That matters, because an extra server could change the majority.
				takesPart = slices.Contains(won.voters, node) || node == previous.leader
			}
			if takesPart {
				e.nodes = append(e.nodes, node)
				e.lines = append(e.lines, lines[node][start:end])
			}
		}
		e.oldLeader = e.number(previous.leader)
		e.winner = e.number(won.leader)
		e.winsAlone = len(won.voters) == 1
		allLines := slices.Concat(e.lines...)
		if e.oldLeader > 0 && len(allLines) > 0 {
			earliest := slices.MinFunc(allLines, func(a, b Line) int { return cmp.Compare(a.At, b.At) })
			e.begun = earliest.time()
			all = append(all, e)
		}
	}
	return all
}

// findLeaderships returns an element for each term whose leader some line names.
func findLeaderships(nodes []string, lines linesByNode) map[raft.Term]leadership {
	found := map[raft.Term]leadership{}
	for _, node := range nodes {
		for _, l := range lines[node] {
			switch {
			case l.rule() == raft.RuleWonElection:
				found[l.Term] = leadership{leader: node, title: l.Text, voters: l.voters()}
			case l.learnsLeader() && l.Peer != "" && found[l.Term].leader == "":
				// The leader's own line may be missing, so a follower's line counts too.
				found[l.Term] = leadership{leader: l.Peer, title: fmt.Sprintf("%s leads term %d", l.Peer, l.Term)}
			}
		}
	}
	return found
}

// joinedLater guesses whether a node joined the cluster only after the election to which
// lines[start:end] belong. Such a node makes its first decision with an empty Raft log, and no earlier
// than its last line of the election.
func joinedLater(lines []Line, start, end int) bool {
	first := slices.IndexFunc(lines, func(l Line) bool { return l.Term > 0 })
	return first >= max(start, end-1) && lines[first].logEnd().index == 0
}

// lineRange returns the range of one node's lines that belongs to the election. The range starts after
// the node's last line under the old leader. It ends once the node has learned of the new leader and
// has truncated any conflicting entries.
func (e *Election) lineRange(lines []Line) (start, end int) {
	for k, l := range lines {
		if l.Term > 0 && l.Term <= e.oldTerm && !endsLeadership(l, e.oldTerm) {
			start = k + 1
		}
	}
	learned := slices.IndexFunc(lines[start:], func(l Line) bool { return l.learnsLeader() && l.Term == e.Term })
	if learned >= 0 {
		end = start + learned + 1
		for end < len(lines) && lines[end].rule() == raft.RuleTruncate {
			end++
		}
		return start, end
	}

	// The node never logged the new leader, so the range ends where a later election begins.
	end = start
	for end < len(lines) && lines[end].Term <= e.Term && !endsLeadership(lines[end], e.Term) {
		end++
	}
	// A restart at the end of the range belongs to a later election.
	for end > start && lines[end-1].Start {
		end--
	}
	return start, end
}

// endsLeadership reports whether a line is a first sign that the leadership of a term is ending: a
// hint that the leader is down, a pre-vote, a lost quorum or a leadership transfer.
func endsLeadership(l Line, term raft.Term) bool {
	signs := []raft.Rule{raft.RuleLeaderDown, raft.RulePreVote, raft.RuleQuorumLost, raft.RuleTransfer}
	return l.Term == term && slices.Contains(signs, l.rule())
}

// number returns the number of the server that stands for a node, or 0 if the node takes no part.
func (e *Election) number(node string) int { return slices.Index(e.nodes, node) + 1 }
