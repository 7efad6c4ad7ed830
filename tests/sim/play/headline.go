package play

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/tests/sim"
)

// This file sums up the state of a running cluster: whether it can commit, and if not, why. A first
// reading can skip it.

// cluster is the state that a headline describes.
type cluster struct {
	size    int               // the number of voters
	up      []sim.ServerState // the running voters
	leaders []sim.ServerState // the leader of the latest term comes first
	cuts    [][2]int
}

// headline returns a sentence or two about the cluster, and one more if a candidate waits unusually long.
func headline(servers []sim.ServerState, cuts [][2]int) []string {
	c := cluster{cuts: cuts}
	for _, n := range servers {
		if n.Voter {
			c.size = max(c.size, len(n.Voters))
			c.up = append(c.up, n)
		}
		if n.Role == "leader" {
			c.leaders = append(c.leaders, n)
		}
	}
	slices.SortFunc(c.leaders, func(a, b sim.ServerState) int { return int(b.Term) - int(a.Term) })

	lines := []string{c.summary()}
	k := slices.IndexFunc(c.up, func(n sim.ServerState) bool { return n.Timer.IsLong && n.Role == "candidate" })
	if k >= 0 {
		const format = "%s waits %d ms, not 150 to 300: a candidate doubles its timeout after a failed election, to at most four times the usual one."
		lines = append(lines, fmt.Sprintf(format, c.up[k].Name, c.up[k].Timer.Timeout*10))
	}
	return lines
}

func (c cluster) summary() string {
	switch {
	case len(c.up) == 0:
		return "No member is up. Start a server."
	case len(c.up) < c.quorum():
		return fmt.Sprintf("No majority is up: it takes %d of %d servers. %s", c.quorum(), c.size, c.standstill())
	case !slices.ContainsFunc(c.up, c.reachesMajority):
		return fmt.Sprintf("No server reaches a majority, %d of %d. %s", c.quorum(), c.size, c.standstill())
	case len(c.leaders) == 0:
		return "There is no leader. A server whose timer runs out requests votes, and needs a majority."
	case len(c.leaders) > 1:
		return c.rivalry(c.leaders[0], c.leaders[1])
	}
	return c.leadership(c.leaders[0])
}

// standstill describes what the servers do while none of them reaches a majority.
func (c cluster) standstill() string {
	text := "No write can commit."
	if len(c.leaders) > 0 {
		text = c.leaders[0].Name + " still leads, but can commit nothing, so its clients wait."
	}
	if slices.ContainsFunc(c.up, func(n sim.ServerState) bool { return n.Role == "candidate" }) {
		text += " Each failed election only raises the term."
	}
	return text
}

// rivalry describes two servers that both act as the leader.
func (c cluster) rivalry(current, stale sim.ServerState) string {
	if c.reachesMajority(stale) {
		return fmt.Sprintf("Two leaders, but not for long: %s steps down as soon as it hears of term %d, which %s leads.",
			stale.Name, current.Term, current.Name)
	}
	if !c.reachesMajority(current) {
		return c.leadership(current)
	}
	return fmt.Sprintf("Two leaders, but of different terms, which is safe: only %s, of term %d, reaches a majority and can commit. "+
		"%s, of term %d, reaches only %d of %d servers, itself included, so its clients wait.",
		current.Name, current.Term, stale.Name, stale.Term, c.reach(stale), c.size)
}

// leadership describes a cluster with one leader.
func (c cluster) leadership(leader sim.ServerState) string {
	if !c.reachesMajority(leader) {
		return fmt.Sprintf("%s still leads, but reaches only %d of %d servers, itself included, so it can commit nothing. "+
			"The majority hears no heartbeats, and will elect a leader.",
			leader.Name, c.reach(leader), c.size)
	}
	var cutOff []string
	for _, n := range c.up {
		switch {
		case !c.areConnected(leader, n):
			cutOff = append(cutOff, n.Name)
		case n.Term > leader.Term:
			return fmt.Sprintf("%s is in term %d, so %s, the leader of term %d, must step down when it hears of that. "+
				"Pre-votes prevent needless elections (lesson 12).",
				n.Name, n.Term, leader.Name, leader.Term)
		}
	}
	if len(cutOff) > 0 {
		return fmt.Sprintf("%s reaches a majority and can commit, but its heartbeats do not reach %s. "+
			"A server without heartbeats starts elections, which raise its term.",
			leader.Name, strings.Join(cutOff, " or "))
	}
	return fmt.Sprintf("%s leads, and its heartbeats refill the timers. Write to it, crash it, or partition the network.", leader.Name)
}

func (c cluster) quorum() int { return c.size/2 + 1 }

func (c cluster) reachesMajority(n sim.ServerState) bool { return c.reach(n) >= c.quorum() }

// reach returns the number of running voters with which a server can exchange messages, itself included.
func (c cluster) reach(n sim.ServerState) (count int) {
	for _, other := range c.up {
		if c.areConnected(n, other) {
			count++
		}
	}
	return count
}

func (c cluster) areConnected(a, b sim.ServerState) bool {
	return !slices.Contains(c.cuts, [2]int{a.Number, b.Number}) && !slices.Contains(c.cuts, [2]int{b.Number, a.Number})
}
