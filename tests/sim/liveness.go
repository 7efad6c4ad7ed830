package sim

import (
	"errors"
	"fmt"
	"slices"

	"dbdb/raft"
	"dbdb/tests/simdisk"
)

// This file is the second phase of a run: it ends the faults and checks liveness. Read
// checkRecovery for the outline.

// checkRecovery ends the faults, and checks that the cluster recovers within a bounded time. Many
// bugs violate no safety property and merely stall a cluster (databendlabs/openraft#1796, #2080).
//
// The cluster must reach the membership that the operator wants, elect one leader, execute a write,
// serve a read on each member, and converge on one state. Every accepted write must get its result.
// In runs where only a quorum recovers (survivors.go), the operator leaves the membership as it is.
func (w *world) checkRecovery() {
	if w.profile.quorumOnly {
		w.survivors = w.drawSurvivors()
	}
	w.endFaults()
	limit := w.now + w.recoveryTime()
	w.beginReconciling()
	hasLeader := func() bool {
		w.writeAtFaultyLeader()
		return w.establishedLeader() != nil
	}
	w.waitUntil(limit, "no leader is elected that all servers follow", hasLeader)
	w.waitUntil(limit, "the membership changes do not finish", func() bool { return hasLeader() && w.hasWantedMembers() })
	members := w.mustRecover()
	w.mustSucceed(limit, opSet, members[w.rand.IntN(len(members))])
	for _, n := range members {
		w.mustSucceed(limit, opGet, n)
	}
	w.waitUntil(limit, notConverged, w.converged)
	w.waitUntil(limit, "a client never gets an answer", w.clientsAnswered)
	w.waitUntil(limit, "a removal or another request of the operator does not finish", w.nothingPending)
	w.waitUntil(w.now+w.profile.clientTimeout+w.recoveryTime(), "a write that a server retries for its client never gets a result", func() bool {
		return w.clients.allAcceptedFinished() && w.converged()
	})
	w.checkExpiry()
	w.checkQuiet()
	w.checkTransfer()
}

// writeAtFaultyLeader sends a write to the leader if the leader has a permanent fault. A leader
// with nothing to write could not notice that its disk hangs.
func (w *world) writeAtFaultyLeader() {
	if n := w.leader(); n != nil && w.keepsFault(n) && !w.clients.isWaitingFor(n) {
		w.clients.submit(&operation{kind: opSet, key: w.clients.drawKey(), node: n}, func(*operation) {})
	}
}

// endFaults repairs the network, the clocks and the disks, and starts the servers that are down. If
// the run has survivors, every other server gets a permanent fault instead.
func (w *world) endFaults() {
	w.faultFree = true
	w.traceEvent("ALL FAULTS END", nil)
	w.profile.endFaults()
	w.network.heal()
	if w.stage != nil {
		w.stage.runUnscripted()
	}
	if w.survivors != nil {
		w.marks.hit(markSurvivors)
		// Drop all messages in flight, because they may carry a configuration that no survivor has.
		w.network.purges++
	}
	needsPreVote := w.needsPreVote()
	if needsPreVote {
		w.profile.raft.NoPreVote = false
	}
	for _, n := range w.nodes {
		n.pausedUntil, n.slowUntil, n.batchUntil = 0, 0, 0
		n.period = tickPeriod
		n.disk.Full = simdisk.HasRoom
		n.disk.Disarm()
		n.logStalled, n.snapshotsStalled = false, false
		if n.up && (needsPreVote || n.runsOldVersion) {
			n.stop() // A restart switches pre-votes on, and upgrades an old server.
		}
		if n.wiped || n.unrecoverable {
			continue
		}
		switch {
		case w.keepsFault(n):
			w.injectPermanentFault(n)
		case !n.up:
			n.start()
		default:
			n.resumeDisk()
		}
	}
	w.strandLeader()
}

// needsPreVote reports whether a cluster without pre-votes might never elect a leader. An operator
// would then switch pre-votes on, which is the default anyway.
//
// The problem arises when some servers stay faulty, and a working server disagrees with the others
// about who the voters are. It may lack the newest committed configuration, or hold an uncommitted
// promotion. Such a server requests votes from only some of the members, again and again. Each
// attempt raises its term, and the only server that could win may never catch up with that term
// (thesis §9.6).
func (w *world) needsPreVote() bool {
	confs := w.check.configurations
	staysFaulty := func(n *node) bool { return n.corruptedFiles != nil || w.keepsFault(n) }
	if !w.profile.raft.NoPreVote || len(confs) == 0 || !slices.ContainsFunc(w.nodes, staysFaulty) {
		return false
	}
	newest := confs[len(confs)-1]
	lacksNewest := func(n *node) bool {
		return newest.index > 0 && newest.IsVoter(n.id) && n.model.durable.at(newest.index) != w.check.committed[newest.index-1].entryID
	}
	hasNewVoter := func(c raft.Configuration) bool {
		return slices.ContainsFunc(c.Members, func(m raft.Member) bool { return m.Role == raft.Voter && !newest.IsVoter(m.ID) })
	}
	return slices.ContainsFunc(w.nodes, func(n *node) bool {
		works := !n.wiped && !staysFaulty(n)
		return works && (lacksNewest(n) || w.mayHaveUncommitted(n, hasNewVoter))
	})
}

// maxElectionTimeout returns the longest election timeout, in virtual time.
func (w *world) maxElectionTimeout() int64 { return 2 * w.profile.electionTimeout() }

// patience returns how much longer a follower waits for its leader, and a leader for a quorum, in virtual time.
func (w *world) patience() int64 { return int64(w.profile.raft.PatienceTicks) * tickPeriod }

// recoveryTime returns how long the cluster may take to recover.
func (w *world) recoveryTime() int64 {
	servers := int64(len(w.nodes))
	for _, n := range w.nodes {
		if n.corruptedFiles != nil && !n.wiped {
			servers++ // A replacement for this server will have to join.
		}
	}
	round := w.profile.slowRound()
	// A leader may first wait for a quorum, and then its followers may wait for that leader.
	forElections := 10*(w.maxElectionTimeout()+round) + 2*w.patience()
	const forOldCallsToTimeOut = 4 * second
	// In the worst case, the leader sends the whole log with one entry per request. On slow
	// hardware, it sends full batches.
	forReplication := int64(len(w.check.variants))*10*millisecond + 10*round
	// Every server may have to be added or removed.
	forMembershipChanges := servers * (second + 4*round)
	// A slow uplink is a fault until the packets that were queued on it have left.
	forQueuedPackets := max(slices.Max(w.network.uplinks)-w.now, 0)
	return forQueuedPackets + forElections + forOldCallsToTimeOut + forReplication + forMembershipChanges
}

// waitUntil runs the simulation until reached returns true. If virtual time gets to limit first, it
// fails the liveness check and reports the problem. It then waits once more, only to tell a slow
// cluster from one that is stuck.
func (w *world) waitUntil(limit int64, problem string, reached func() bool) {
	if w.reachesBy(limit, reached) {
		return
	}
	servers := w.describeServers()
	if !w.reachesBy(w.now+w.recoveryTime(), reached) {
		failProgress(liveness, "without faults, %s%s", problem, w.describeServers())
	}
	w.failSpeed(liveness, "without faults, %s until %d ms after the time limit%s", problem, (w.now-limit)/millisecond, servers)
}

// reachesBy runs the simulation until reached returns true, and reports whether it did so by limit.
func (w *world) reachesBy(limit int64, reached func() bool) bool {
	for !reached() {
		if w.now >= limit {
			return false
		}
		w.runUntil(w.now + tickPeriod)
	}
	return true
}

// describeServers returns the end of a failure message: a new line for each server, with its state.
func (w *world) describeServers() (lines string) {
	for _, n := range w.nodes {
		v := &n.view
		if n.wiped {
			continue
		}
		last := indexAtTerm(v.LastIndex, v.log.at(v.LastIndex).term)
		s := fmt.Sprintf("%s is %v in term %d, log to %s, commit %d, applied %d, snapshot %d",
			n.id, v.State, v.Term, last, v.CommitIndex, v.LastApplied, v.SnapshotIndex)
		if !n.wanted {
			s += ", removed"
		}
		if !n.up {
			s += ", down"
		}
		if w.keepsFault(n) {
			s += ", stays faulty"
		}
		if n.operatorRequests > 0 {
			s += fmt.Sprintf(", %d requests of the operator", n.operatorRequests)
		}
		if v.State == raft.Leader && len(v.Peers) != len(w.nodes)-1 {
			s += fmt.Sprintf(", %d peers", len(v.Peers))
		}
		lines += "\n    " + s + "; " + membersText(v.Configuration)
	}
	return lines
}

// establishedLeader returns the leader if it has no permanent fault, and all servers that must
// recover are up and in its term. Otherwise it returns nil.
func (w *world) establishedLeader() *node {
	leader := w.leader()
	if leader == nil || w.keepsFault(leader) {
		return nil
	}
	for _, n := range w.mustRecover() {
		isRival := n != leader && n.view.State == raft.Leader
		if !n.up || n.view.Term != leader.view.Term || isRival {
			return nil
		}
	}
	return leader
}

// hasWantedMembers reports whether the operator's work is done. Every server that found corruption
// on its disk must have been replaced. Every wanted server must use a configuration that consists
// of exactly the wanted servers, all as voters.
func (w *world) hasWantedMembers() bool {
	if w.survivors != nil {
		return true
	}
	if slices.ContainsFunc(w.nodes, func(n *node) bool { return n.unrecoverable && !n.wiped }) {
		return false
	}
	wanted := w.wantedNodes()
	for _, n := range wanted {
		conf := n.view.Configuration
		lacksVoter := slices.ContainsFunc(wanted, func(other *node) bool { return !conf.IsVoter(other.id) })
		if lacksVoter || len(conf.Members) != len(wanted) {
			return false
		}
	}
	return true
}

// clientsAnswered reports whether no client waits for a server that must recover.
func (w *world) clientsAnswered() bool {
	return !slices.ContainsFunc(w.mustRecover(), w.clients.isWaitingFor)
}

// nothingPending reports whether all requests and removals are complete. No client or operator may
// still wait for a result. Removed servers must know of their removal, and the leader must have
// stopped sending to them.
func (w *world) nothingPending() bool {
	// A request that was queued during the faults may have changed the members again.
	if !w.clientsAnswered() || !w.hasWantedMembers() {
		return false
	}
	leader := w.establishedLeader()
	if leader == nil || len(leader.view.Peers) != len(leader.view.Configuration.Members)-1 {
		return false
	}
	if w.survivors != nil {
		return !slices.ContainsFunc(w.survivors, func(n *node) bool { return n.operatorRequests > 0 })
	}
	for _, n := range w.nodes {
		if n.wiped {
			continue
		}
		unawareOfRemoval := !n.wanted && w.knowsAMember(n) && n.view.RemovedAt == 0
		if n.operatorRequests > 0 || unawareOfRemoval {
			return false
		}
	}
	return true
}

// knowsAMember reports whether a removed server knows a current member, from which it can learn of
// its removal. It knows no member if all of them were replaced while it was away. Such a server
// never learns of its removal, but it cannot disturb the cluster either.
func (w *world) knowsAMember(n *node) bool {
	return slices.ContainsFunc(w.wantedNodes(), func(m *node) bool { return n.view.Configuration.IsVoter(m.id) })
}

// notConverged is the problem of a cluster for which converged stays false.
const notConverged = "not every server stores and applies the leader's whole log"

// converged reports whether there is an established leader, and every server that must recover has
// synced and applied the leader's whole log.
func (w *world) converged() bool {
	leader := w.establishedLeader()
	if leader == nil {
		return false
	}
	last := leader.view.LastIndex
	for _, n := range w.mustRecover() {
		if n.view.LastIndex != last || n.view.LastApplied != last || n.model.durable.last() != last {
			return false
		}
	}
	return true
}

// mustSucceed retries a read or a write at server n until it succeeds, and fails the liveness check
// if virtual time gets to limit first. A write goes to the established leader if there is one.
func (w *world) mustSucceed(limit int64, kind operationKind, n *node) {
	succeeded := false
	var try func()
	try = func() {
		op := &operation{kind: kind, key: w.clients.drawKey(), node: n}
		if leader := w.establishedLeader(); kind == opSet && leader != nil {
			op.node = leader
		}
		w.clients.submit(op, func(op *operation) {
			succeeded = op.outcome == outcomeDone
			if !succeeded {
				w.schedule(tickPeriod, try)
			}
		})
	}
	try()
	problem := "no write succeeds"
	if kind == opGet {
		problem = "no read succeeds on " + string(n.id)
	}
	w.waitUntil(limit, problem, func() bool { return succeeded })
}

// checkQuiet checks that the recovered cluster keeps its leader and sends few messages.
//
// A message that was sent during the faults may arrive only now and depose the leader, for example
// because its reply carries a later term. That is not a bug, since Raft cannot tell how old a
// message is. The check then starts again. The loop ends because few such messages are in flight.
func (w *world) checkQuiet() {
	for !w.observeQuietPeriod() {
		w.waitUntil(w.now+w.recoveryTime(), "an old message deposes the leader, and then "+notConverged, w.converged)
	}
}

// observeQuietPeriod runs the cluster for five election timeouts. It checks that the leader stays,
// that members make few calls, and that removed servers make none. It returns false, without
// failing, if a message from the time of the faults may have deposed the leader.
func (w *world) observeQuietPeriod() bool {
	term := w.establishedLeader().view.Term
	members := w.mustRecover()
	readIndexCallsBefore := w.network.readIndexRequests
	callsBefore := make([]int, len(w.nodes))
	for k, n := range w.nodes {
		callsBefore[k] = n.requestsSent
		if n.snapshots != nil {
			// Snapshot chunks that are already being read from disk may still be sent.
			callsBefore[k] += n.snapshots.outgoing.unfinished()
		}
	}

	began := w.now
	// The extra round lets the slow disk of a removed server finish its writes.
	duration := 5*w.profile.electionTimeout() + w.profile.slowRound()
	w.runUntil(w.now + duration)

	leader := w.establishedLeader()
	if leader == nil || leader.view.Term != term {
		if w.network.deposingPacketAt >= began-2*tickPeriod {
			return false
		}
		failProgress(liveness, "without faults, the leader changes. If your change moves leadership on purpose, "+
			"make checkRecovery (tests/sim/liveness.go) wait for that move before checkQuiet%s", w.describeServers())
	}
	memberCalls := 0
	for k, n := range w.nodes {
		if w.keepsFault(n) {
			continue
		}
		calls := n.requestsSent - callsBefore[k]
		// A delayed message from a leader may wake up a removed server. That server may then request
		// read indexes, and look for another leader when it hears nothing more.
		wokenUp := n.leaderHeardAt >= began-w.maxElectionTimeout()
		switch {
		case slices.Contains(members, n):
			memberCalls += calls
		case !n.wiped && calls > 0 && w.knowsAMember(n) && !wokenUp:
			failProgress(liveness, "%v, which was removed, makes %d calls", n, calls)
		}
	}
	// The leader calls each follower every five ticks, and once more for each ReadIndex request.
	heartbeatRounds := int(duration/tickPeriod)/5 + 1
	readRounds := w.network.readIndexRequests - readIndexCallsBefore
	followers := len(leader.view.Peers)
	if memberCalls > 2*(heartbeatRounds+readRounds)*followers {
		w.failSpeed(liveness, "without faults, %d servers make %d calls in %d ms", followers+1, memberCalls, duration/millisecond)
	}
	if !w.converged() {
		failProgress(liveness, "without faults, servers diverge%s", w.describeServers())
	}
	return true
}

// checkTransfer checks that a leadership transfer in a healthy cluster takes at most one election
// timeout (thesis §3.10), plus three rounds on slow hardware. All servers have recently heard from
// the leader, so they vote only because the RequestVote is marked as part of a leadership transfer.
// A slow cluster with a bare quorum only has to elect some leader.
func (w *world) checkTransfer() {
	members := w.mustRecover()
	leader := w.establishedLeader()
	target := members[w.rand.IntN(len(members))]
	if target == leader {
		return
	}
	w.hashEvent("operator transfers from", leader, uint64(target.place+1))
	w.printf("operator asks: transfer to %v at %v", target, leader)
	round := w.profile.slowRound()
	// A target does not reply while it saves its term. If that takes a second, a leader that needs
	// the target for its quorum steps down, and any server may win.
	needsTarget := len(members) == leader.view.Configuration.Voters()/2+1
	mayStepDown := w.survivors != nil && needsTarget && w.profile.syncTime+w.profile.roundTrip >= second
	request := func(done func(error)) { leader.replica.TransferLeadership(target.id, done) }
	w.sendOperatorRequest(leader, request, func(err error) {
		// The leader may give up on a slow target, which must take over all the same.
		mayTimeOut := 2*round >= 10*w.profile.electionTimeout() && errors.Is(err, raft.ErrOutcomeUnknown)
		if err != nil && !mayTimeOut {
			failProgress(liveness, "%v does not transfer its leadership to %v: %v", leader, target, err)
		}
	})
	if mayStepDown {
		term := leader.view.Term
		w.waitUntil(w.now+w.recoveryTime(), "after a leadership transfer, "+notConverged, func() bool {
			return w.converged() && w.establishedLeader().view.Term > term && leader.operatorRequests == 0
		})
		return
	}
	w.waitUntil(w.now+w.profile.electionTimeout()+3*round, "the target of a leadership transfer does not become the leader", func() bool {
		return w.establishedLeader() == target && leader.operatorRequests == 0
	})
	w.waitUntil(w.now+second+2*round, "not every server applies the new leader's first entry", w.converged)
}
