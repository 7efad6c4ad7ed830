package play

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file sums up the state of a running cluster: whether it can commit, and if not, why. A headline
// promises no winner, because that depends on the timers.

// cluster is the state that a headline describes.
type cluster struct {
	up      []sim.ServerState // the running servers
	leaders []sim.ServerState // the leader of the latest term comes first
	cuts    [][2]int
}

// headline returns a sentence or two about the cluster, and one more if a candidate waits unusually long.
func headline(servers []sim.ServerState, cuts [][2]int) []string {
	c := cluster{cuts: cuts}
	for _, n := range servers {
		if n.Role != "down" && n.Role != "wiped" {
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
	k := slices.IndexFunc(c.up, func(n sim.ServerState) bool { return n.Voter })
	switch {
	case k < 0:
		return "No member is up. Start a server."
	case !slices.ContainsFunc(c.up, c.reachesMajority):
		return c.standstill(c.up[k])
	case len(c.leaders) == 0:
		return "There is no leader. A server whose timer runs out requests votes, and needs a majority."
	case len(c.leaders) > 1:
		return c.rivalry(c.leaders[0], c.leaders[1])
	}
	return c.leadership(c.leaders[0])
}

// standstill describes a cluster in which no server reaches a majority, by the configuration of one member.
func (c cluster) standstill(member sim.ServerState) string {
	text := fmt.Sprintf("No server reaches a majority, %d of %d. ", member.Quorum, len(member.Voters))
	if running := c.voters(member, func(sim.ServerState) bool { return true }); len(running) < member.Quorum {
		text = fmt.Sprintf("No majority is up: it takes %d of %d servers. ", member.Quorum, len(member.Voters))
	}
	if len(c.leaders) > 0 {
		text += c.leaders[0].Name + " still leads, but can commit no new write, so its clients wait."
	} else {
		text += "No write can commit."
	}
	if slices.ContainsFunc(c.up, func(n sim.ServerState) bool { return n.Role == "candidate" }) {
		text += " Each failed election only raises the term."
	}
	return text
}

// rivalry describes two servers that both act as the leader.
func (c cluster) rivalry(current, stale sim.ServerState) string {
	if current.Term == stale.Term {
		return fmt.Sprintf("%s and %s both lead term %d, although a term may have only one leader.", current.Name, stale.Name, current.Term)
	}
	if len(c.deposers(stale)) > 0 {
		return fmt.Sprintf("Two leaders, but not for long: %s must step down as soon as it hears of term %d, which %s leads.",
			stale.Name, current.Term, current.Name)
	}
	if obstacle := c.obstacle(current); obstacle != "" {
		return obstacle
	}
	return fmt.Sprintf("Two leaders, but of different terms, which is safe: only %s, of term %d, reaches a majority and can commit. "+
		"%s, of term %d, reaches only %d of %d servers%s, so its clients wait.",
		current.Name, current.Term, stale.Name, stale.Term, c.reach(stale), len(stale.Voters), choose(stale.Voter, ", itself included", ""))
}

// leadership describes a cluster with one leader.
func (c cluster) leadership(leader sim.ServerState) string {
	if obstacle := c.obstacle(leader); obstacle != "" {
		return obstacle
	}
	if leaderless := c.leaderless(); len(leaderless) > 0 {
		return fmt.Sprintf("%s reaches a majority and can commit for now. %s", leader.Name, expiring(leaderless))
	}
	return fmt.Sprintf("%s leads, and its heartbeats refill the timers. Write to it, crash it, or partition the network.", leader.Name)
}

// obstacle says what may keep a leader from committing, or returns "".
func (c cluster) obstacle(leader sim.ServerState) string {
	if deposers := c.deposers(leader); len(deposers) > 0 {
		return fmt.Sprintf("%s is in term %d, so %s, the leader of term %d, must step down when it hears of that. "+
			"Pre-votes prevent needless elections (lesson 12).",
			deposers[0].Name, deposers[0].Term, leader.Name, leader.Term)
	}
	if leader.IsTransferring {
		return leader.Name + " is transferring its leadership, and takes no write until that succeeds or times out."
	}
	if leader.IsReconfiguring {
		return fmt.Sprintf("%s is changing the members. It now needs %d of %d voters to commit, and is in touch with %d.",
			leader.Name, leader.Quorum, len(leader.Voters), c.reach(leader))
	}
	if !c.reachesMajority(leader) {
		outlook := "Heartbeats still arrive, so no timer runs out until a leader steps down: that is what the quorum check is for (thesis §6.2)."
		if leaderless := c.leaderless(); len(leaderless) > 0 {
			outlook = expiring(leaderless)
		}
		return fmt.Sprintf("%s still leads, but is in touch with only %d of %d servers, itself included, so it can commit no new write. %s",
			leader.Name, c.reach(leader), len(leader.Voters), outlook)
	}
	prompt := c.voters(leader, func(n sim.ServerState) bool { return c.areConnected(leader, n) && !n.Slow })
	if len(prompt) < leader.Quorum {
		return leader.Name + " leads, but can commit no new write until a slow disk syncs."
	}
	return ""
}

func expiring(names []string) string {
	return fmt.Sprintf("No heartbeat refills the timer at %s, so a server will ask for votes.", Listed(names))
}

// Listed joins one or more words, as in "n1, n2 and n3".
func Listed(words []string) string {
	last := len(words) - 1
	return choose(last == 0, "", strings.Join(words[:last], ", ")+" and ") + words[last]
}

// voters returns the running voters that match, in a server's own configuration.
func (c cluster) voters(of sim.ServerState, matches func(sim.ServerState) bool) []sim.ServerState {
	return slices.DeleteFunc(slices.Clone(c.up), func(n sim.ServerState) bool {
		return !slices.Contains(of.Voters, raft.NodeID(n.Name)) || !matches(n)
	})
}

// deposers returns the servers from which a leader will learn of a higher term, in a reply or in a heartbeat.
func (c cluster) deposers(leader sim.ServerState) []sim.ServerState {
	return c.voters(leader, func(n sim.ServerState) bool {
		return n.Term > leader.Term && (c.heartbeatsReach(n, leader) || c.areConnected(leader, n))
	})
}

// leaderless names the servers that may start an election, and that get no heartbeats which they accept.
func (c cluster) leaderless() (names []string) {
	for _, n := range c.up {
		isHeard := func(leader sim.ServerState) bool {
			return leader.Term >= n.Term && c.heartbeatsReach(leader, n)
		}
		if n.MayCampaign && n.Role != "leader" && !slices.ContainsFunc(c.leaders, isHeard) {
			names = append(names, n.Name)
		}
	}
	return names
}

// heartbeatsReach reports whether one server's heartbeats arrive at another. A removed server gets none.
func (c cluster) heartbeatsReach(from, to sim.ServerState) bool {
	return from.Role == "leader" && slices.Contains(from.Voters, raft.NodeID(to.Name)) && c.canSend(from, to)
}

func (c cluster) reachesMajority(n sim.ServerState) bool { return c.reach(n) >= n.Quorum }

// reach returns the number of running voters with which a server can exchange messages, itself included.
func (c cluster) reach(n sim.ServerState) int {
	return len(c.voters(n, func(other sim.ServerState) bool { return c.areConnected(n, other) }))
}

func (c cluster) areConnected(a, b sim.ServerState) bool { return c.canSend(a, b) && c.canSend(b, a) }

func (c cluster) canSend(from, to sim.ServerState) bool {
	return !slices.Contains(c.cuts, [2]int{from.Number, to.Number})
}
