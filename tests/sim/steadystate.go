package sim

import (
	"errors"
	"slices"

	"dbdb/raft"
)

// This file checks a cluster that has recovered from its faults. The cluster must keep its leader,
// send few messages, and transfer its leadership promptly when the operator asks for that.
//
// On slow hardware, the time limits grow by rounds. A round is the time that such hardware may add to
// one RPC (see profile.slowRound), and is 0 in other runs.

// checkQuiet checks that the recovered cluster keeps its leader and sends few messages.
//
// A message that was sent during the faults may arrive this late and depose the leader, for example
// because its reply carries a later term. That is not a bug, since Raft cannot tell how old a
// message is. The check then starts again. The loop ends because few such messages are in flight.
//
// If a variant of Raft moves leadership on purpose, checkRecovery must wait for that move before this check.
func (w *world) checkQuiet() {
	for {
		conclusive := w.observeQuietPeriod()
		if conclusive {
			return
		}
		limit := w.now + w.recoveryTime()
		w.waitUntil(limit, "an old message deposes the leader, and then "+notConverged, w.converged)
	}
}

// observeQuietPeriod runs the cluster for five election timeouts. It checks that the leader stays,
// that members make few calls, and that removed servers make none. It returns false, without
// failing, if a message from the fault phase may have deposed the leader.
func (w *world) observeQuietPeriod() bool {
	term := w.establishedLeader().view.Term
	members := w.mustRecover()
	readIndexCallsBefore := w.network.readIndexRequests
	callsBefore := w.callsSoFar()
	w.catchUp = catchUp{sentUpTo: map[raft.NodeID]raft.Index{}}

	began := w.now
	// On slow hardware, an extra round lets the slow disk of a removed server finish its writes.
	duration := 5*w.profile.electionTimeout() + w.profile.slowRound()
	w.runUntil(w.now + duration)

	leader := w.establishedLeader()
	if leader == nil || leader.view.Term != term {
		// A packet that arrived just before the period began may show its effect only during the period.
		if w.network.deposingPacketAt >= began-2*tickPeriod {
			return false
		}
		failProgress(liveness, "without faults, the leader changes%s", w.describeServers())
	}
	memberCalls := 0
	for _, n := range w.nodes {
		if w.staysFaulty(n) {
			continue
		}
		calls := n.requestsSent - callsBefore[n.place]
		// A delayed message from a leader may wake up a removed server. That server may then request
		// read indexes, and look for another leader when it hears nothing more.
		wokenUp := n.leaderHeardAt >= began-w.maxElectionTimeout()
		switch {
		case slices.Contains(members, n):
			memberCalls += calls
		case n.wiped, wokenUp:
			continue
		case calls > 0 && w.knowsAMember(n): // Only a member could have told n of its removal.
			failProgress(liveness, "%v, which was removed, makes %d calls", n, calls)
		}
	}
	memberCalls -= w.catchUp.requests
	// The leader calls each follower once per heartbeat, and once more for each ReadIndex request. The
	// members may make twice as many calls as that.
	heartbeatRounds := int(duration/tickPeriod)/simHeartbeatTicks + 1
	readRounds := w.network.readIndexRequests - readIndexCallsBefore
	followers := len(leader.view.Peers)
	if memberCalls > 2*(heartbeatRounds+readRounds)*followers {
		w.failSpeed(liveness, "without faults, %d servers make %d calls in %d ms",
			followers+1, memberCalls, duration/millisecond)
	}
	if !w.converged() {
		failProgress(liveness, "without faults, servers diverge%s", w.describeServers())
	}
	return true
}

// catchUp counts the requests of a quiet period that offer new entries to a server that stays faulty.
// Such a server may still be behind when the others have converged, and the leader may then send it a
// whole window of requests. That is useful work, unlike a request that only repeats entries.
type catchUp struct {
	requests int
	sentUpTo map[raft.NodeID]raft.Index // the last entry offered to each server, or nil before a quiet period
}

// trackCatchUp counts a request if it belongs to a catchUp.
func (w *world) trackCatchUp(from *node, to raft.NodeID, a raft.AppendEntriesArgs) {
	c := &w.catchUp
	if c.sentUpTo == nil || len(a.Entries) == 0 || w.staysFaulty(from) {
		return
	}
	last := ackOf(a).last
	if w.staysFaulty(w.find(to)) && last > c.sentUpTo[to] {
		c.sentUpTo[to] = last
		c.requests++
	}
}

// callsSoFar returns the number of calls that each server has made. It includes the snapshot chunks
// that are being read from disk, because the server will still send them.
func (w *world) callsSoFar() []int {
	calls := make([]int, len(w.nodes))
	for place, n := range w.nodes {
		calls[place] = n.requestsSent
		if n.snapshots != nil {
			calls[place] += n.snapshots.outgoing.unfinished()
		}
	}
	return calls
}

// checkTransfer checks that a leadership transfer in a healthy cluster takes at most one election
// timeout (thesis §3.10). Slow hardware may add three rounds. In three cases, a cluster with faulty
// servers only has to elect some leader.
//
// All servers have recently heard from the leader, so they vote only because the RequestVote is marked
// as part of a leadership transfer.
func (w *world) checkTransfer() {
	p := &w.profile
	members := w.mustRecover()
	leader := w.establishedLeader()
	target := w.rand.drawFrom(members...)
	if target == leader {
		return
	}
	round := p.slowRound()
	// A target does not reply while it saves its term. If that takes a second, a leader that needs
	// the target for its quorum steps down. Any server may then win the election.
	needsTarget := len(members) == leader.view.Configuration.Voters()/2+1
	mayStepDown := w.survivors != nil && needsTarget && p.syncTime+p.roundTrip >= second
	// If the target's votes take longer than an election timeout, a rival may begin a pre-vote. The target grants
	// it, while its voters refuse. So the rival can win only with a voter that has not heard the target.
	mayBeOvertaken := p.syncTime+p.roundTrip >= p.electionTimeout() && w.hasVoterForRivalOf(target, leader.view.Configuration)
	// A faulty member that the leader does not reach may have kept a later term from the time of the faults.
	// If the target reaches that member, its reply deposes the target (All Servers 2).
	deposesTarget := func(n *node) bool {
		_, isMember := leader.view.Configuration.Member(n.id)
		return isMember && n.up && n.view.Term > leader.view.Term+1 && w.areConnected(n, target)
	}
	// If two rounds outlast the leader's wait for the transfer, the leader may give up on the target.
	// The target must take over all the same.
	mayGiveUp := 2*round >= transferElectionTimeouts*p.electionTimeout()

	w.hashEvent("operator transfers from", leader, uint64(target.number()))
	w.printf("operator asks: transfer to %v at %v", target, leader)
	request := func(done func(error)) { leader.replica.TransferLeadership(target.id, done) }
	w.sendOperatorRequest(leader, request, func(err error) {
		gaveUpOnSlowTarget := mayGiveUp && errors.Is(err, raft.ErrOutcomeUnknown)
		if err != nil && !gaveUpOnSlowTarget {
			failProgress(liveness, "%v does not transfer its leadership to %v: %v", leader, target, err)
		}
	})

	if mayStepDown || mayBeOvertaken || slices.ContainsFunc(w.nodes, deposesTarget) {
		term := leader.view.Term
		w.waitUntil(w.now+w.recoveryTime(), "after a leadership transfer, "+notConverged, func() bool {
			return w.converged() && w.establishedLeader().view.Term > term && leader.process.operatorRequests == 0
		})
		return
	}
	limit := w.now + p.electionTimeout() + 3*round
	w.waitUntil(limit, "the target of a leadership transfer does not become the leader", func() bool {
		return w.establishedLeader() == target && leader.process.operatorRequests == 0
	})
	w.waitUntil(w.now+second+2*round, "not every server applies the new leader's first entry", w.converged)
}

// hasVoterForRivalOf reports whether a running voter cannot hear the candidate, but is connected in both directions to
// another server that must recover.
func (w *world) hasVoterForRivalOf(candidate *node, conf raft.Configuration) bool {
	for _, voter := range w.nodes {
		if !voter.up || !conf.IsVoter(voter.id) || !w.network.cut[candidate.place][voter.place] {
			continue
		}
		for _, rival := range w.mustRecover() {
			if w.areConnected(rival, voter) {
				return true
			}
		}
	}
	return false
}

// areConnected reports whether the links between two servers are intact in both directions.
func (w *world) areConnected(a, b *node) bool {
	return !w.network.cut[a.place][b.place] && !w.network.cut[b.place][a.place]
}
