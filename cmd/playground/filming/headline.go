package filming

import (
	"cmp"
	"fmt"
	"slices"

	"dbdb/tests/sim"
	"dbdb/tests/sim/play"
)

// This file writes the headline, a short text in which the web UI sums up a running cluster: whether it can
// commit, and if not, why. A headline never names the winner of a future election, which depends on the timers.
//
// In the texts, a heartbeat "refills" a timer, which means that it resets the receiver's election timer.

// cluster is the state that a headline describes.
type cluster struct {
	up      []sim.ServerState // the running servers
	leaders []sim.ServerState // the servers that act as leaders, sorted from the latest term to the oldest
	cuts    [][2]int          // the blocked links, each as sender and receiver
}

// headline returns a sentence or two about the cluster, and one more if a candidate waits unusually long.
func headline(servers []sim.ServerState, cuts [][2]int) []string {
	c := cluster{cuts: cuts}
	for _, n := range servers {
		if n.IsUp() {
			c.up = append(c.up, n)
		}
		if n.IsLeader() {
			c.leaders = append(c.leaders, n)
		}
	}
	slices.SortFunc(c.leaders, func(a, b sim.ServerState) int { return cmp.Compare(b.Term, a.Term) })

	lines := []string{c.summary()}
	waitsLong := func(n sim.ServerState) bool { return n.Timer.IsLong && n.IsCandidate() }
	k := slices.IndexFunc(c.up, waitsLong)
	if k >= 0 {
		lines = append(lines, explainLongTimeout(c.up[k]))
	}
	return lines
}

func explainLongTimeout(candidate sim.ServerState) string {
	const millisecondsPerTick = 10
	const format = "%s waits %d ms, not 150 to 300: " +
		"a candidate doubles its timeout after a failed election, to at most four times the usual one."
	return fmt.Sprintf(format, candidate.Name, candidate.Timer.Timeout*millisecondsPerTick)
}

// summary describes the gravest problem of the cluster, or says that all is well.
func (c cluster) summary() string {
	firstVoter := slices.IndexFunc(c.up, func(n sim.ServerState) bool { return n.Voter })
	switch {
	case firstVoter < 0:
		return "No member is up. Start a server."
	case !slices.ContainsFunc(c.up, c.reachesMajority):
		return c.describeNoMajority(c.up[firstVoter])
	case len(c.leaders) == 0:
		return "There is no leader. A server whose timer runs out requests votes, and needs a majority."
	case len(c.leaders) > 1:
		current, stale := c.leaders[0], c.leaders[1]
		return c.describeTwoLeaders(current, stale)
	}
	return c.describeOneLeader(c.leaders[0])
}

// describeNoMajority describes a cluster in which no server reaches a majority. It takes the numbers from the
// configuration of the given member.
func (c cluster) describeNoMajority(member sim.ServerState) string {
	text := fmt.Sprintf("No server reaches a majority, %d of %d. ", member.Quorum, len(member.Voters))
	anyServer := func(sim.ServerState) bool { return true }
	running := c.runningVoters(member, anyServer)
	if len(running) < member.Quorum {
		text = fmt.Sprintf("No majority is up: it takes %d of %d servers. ", member.Quorum, len(member.Voters))
	}
	if len(c.leaders) > 0 {
		text += c.leaders[0].Name + " still leads, but can commit no new write, so its clients wait."
	} else {
		text += "No write can commit."
	}
	if slices.ContainsFunc(c.up, sim.ServerState.IsCandidate) {
		text += " Each failed election only raises the term."
	}
	return text
}

// describeTwoLeaders describes two servers that both act as the leader, with stale.Term <= current.Term.
func (c cluster) describeTwoLeaders(current, stale sim.ServerState) string {
	if current.Term == stale.Term {
		const format = "%s and %s both lead term %d, although a term may have only one leader."
		return fmt.Sprintf(format, current.Name, stale.Name, current.Term)
	}
	if len(c.higherTermPeers(stale)) > 0 {
		const format = "Two leaders, but not for long: " +
			"%s must step down as soon as it hears of term %d, which %s leads."
		return fmt.Sprintf(format, stale.Name, current.Term, current.Name)
	}
	if obstacle := c.commitObstacle(current); obstacle != "" {
		return obstacle
	}
	const format = "Two leaders, but of different terms, which is safe: " +
		"only %s, of term %d, reaches a majority and can commit. " +
		"%s, of term %d, reaches only %d of %d servers%s, so its clients wait."
	itself := ""
	if stale.Voter {
		itself = ", itself included"
	}
	return fmt.Sprintf(format, current.Name, current.Term,
		stale.Name, stale.Term, c.countReachable(stale), len(stale.Voters), itself)
}

// describeOneLeader describes a cluster with one leader.
func (c cluster) describeOneLeader(leader sim.ServerState) string {
	if obstacle := c.commitObstacle(leader); obstacle != "" {
		return obstacle
	}
	if leaderless := c.namesWithoutLeader(); len(leaderless) > 0 {
		return leader.Name + " reaches a majority and can commit for now. " + announceElection(leaderless)
	}
	return leader.Name + " leads, and its heartbeats refill the timers. " +
		"Write to it, crash it, or partition the network."
}

// commitObstacle says what may keep a leader from committing, or returns "".
func (c cluster) commitObstacle(leader sim.ServerState) string {
	if peers := c.higherTermPeers(leader); len(peers) > 0 {
		const format = "%s is in term %d, so %s, the leader of term %d, must step down when it hears of that. " +
			"Pre-votes prevent needless elections (lesson 12)."
		peer := peers[0]
		return fmt.Sprintf(format, peer.Name, peer.Term, leader.Name, leader.Term)
	}
	if leader.IsTransferring {
		return leader.Name + " is transferring its leadership, and takes no write until that succeeds or times out."
	}
	if leader.IsReconfiguring {
		const format = "%s is changing the members. It now needs %d of %d voters to commit, and is in touch with %d."
		return fmt.Sprintf(format, leader.Name, leader.Quorum, len(leader.Voters), c.countReachable(leader))
	}
	if !c.reachesMajority(leader) {
		return c.describeMinorityLeader(leader)
	}
	canStoreNow := func(n sim.ServerState) bool { return c.areConnected(leader, n) && !n.Slow }
	if len(c.runningVoters(leader, canStoreNow)) < leader.Quorum {
		return leader.Name + " leads, but can commit no new write until a slow disk syncs."
	}
	return ""
}

// describeMinorityLeader describes a leader that does not reach a majority, and says what will end that state.
func (c cluster) describeMinorityLeader(leader sim.ServerState) string {
	outlook := "Heartbeats still arrive, so no timer runs out until a leader steps down: " +
		"that is what the quorum check is for (thesis §6.2)."
	if leaderless := c.namesWithoutLeader(); len(leaderless) > 0 {
		outlook = announceElection(leaderless)
	}
	const format = "%s still leads, but is in touch with only %d of %d servers, itself included, " +
		"so it can commit no new write. %s"
	return fmt.Sprintf(format, leader.Name, c.countReachable(leader), len(leader.Voters), outlook)
}

// announceElection says that the timers of the named servers will run out.
func announceElection(names []string) string {
	return fmt.Sprintf("No heartbeat refills the timer at %s, so a server will ask for votes.", play.Listed(names))
}

// runningVoters returns the running servers that match, and that are voters in the configuration of observer.
func (c cluster) runningVoters(observer sim.ServerState, matches func(sim.ServerState) bool) []sim.ServerState {
	return slices.DeleteFunc(slices.Clone(c.up), func(n sim.ServerState) bool {
		return !observer.HasVoter(n.Name) || !matches(n)
	})
}

// higherTermPeers returns the servers from which a leader will learn of a higher term, in a heartbeat or a reply.
func (c cluster) higherTermPeers(leader sim.ServerState) []sim.ServerState {
	return c.runningVoters(leader, func(n sim.ServerState) bool {
		isHeard := c.heartbeatsReach(n, leader) || c.areConnected(leader, n)
		return n.Term > leader.Term && isHeard
	})
}

// namesWithoutLeader names the servers that may start an election, and that get no heartbeats which they accept.
func (c cluster) namesWithoutLeader() (names []string) {
	for _, n := range c.up {
		isHeard := func(leader sim.ServerState) bool {
			return leader.Term >= n.Term && c.heartbeatsReach(leader, n)
		}
		if n.MayCampaign && !n.IsLeader() && !slices.ContainsFunc(c.leaders, isHeard) {
			names = append(names, n.Name)
		}
	}
	return names
}

// heartbeatsReach reports whether one server's heartbeats arrive at another. A removed server gets none.
func (c cluster) heartbeatsReach(from, to sim.ServerState) bool {
	return from.IsLeader() && from.HasVoter(to.Name) && c.canSend(from, to)
}

func (c cluster) reachesMajority(n sim.ServerState) bool { return c.countReachable(n) >= n.Quorum }

// countReachable returns the number of running voters with which a server can exchange messages, itself included.
func (c cluster) countReachable(n sim.ServerState) int {
	return len(c.runningVoters(n, func(other sim.ServerState) bool { return c.areConnected(n, other) }))
}

func (c cluster) areConnected(a, b sim.ServerState) bool { return c.canSend(a, b) && c.canSend(b, a) }

func (c cluster) canSend(from, to sim.ServerState) bool {
	return !slices.Contains(c.cuts, [2]int{from.Number, to.Number})
}
