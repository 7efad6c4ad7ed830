package sim

import (
	"fmt"
	"slices"

	"dbdb/raft"
)

// This file checks liveness: once the faults end, the cluster must recover within a time limit. Read
// checkRecovery for the outline. The rest of the file defines the limit, and the conditions that
// checkRecovery waits for.

// checkRecovery ends the faults, and checks that the cluster recovers within a bounded time. Many
// bugs violate no safety property and merely stall a cluster (databendlabs/openraft#1796, #2080).
//
// The cluster must elect one leader, reach the membership that the operator wants, execute a write,
// serve a read on each member, and converge on one state. Every request must get its result. In runs
// where only a quorum recovers (survivors.go), the operator leaves the membership as it is.
func (w *world) checkRecovery() {
	if w.profile.quorumOnly {
		w.survivors = w.drawSurvivors()
	}
	w.endFaults()
	limit := w.now + w.recoveryTime()
	w.beginReconciling() // The operator repairs the membership from now on.
	hasLeader := func() bool {
		w.writeAtFaultyLeader()
		return w.establishedLeader() != nil
	}
	w.waitUntil(limit, "no leader is elected that all servers follow", hasLeader)
	w.waitUntil(limit, "the membership changes do not finish", func() bool {
		return hasLeader() && w.hasWantedMembers()
	})

	members := w.mustRecover()
	w.mustSucceed(limit, opSet, w.rand.drawFrom(members...))
	for _, n := range members {
		w.mustSucceed(limit, opGet, n)
	}
	w.waitUntil(limit, notConverged, w.converged)
	w.waitUntil(limit, "a client never gets an answer", w.clientsAnswered)
	w.waitUntil(limit, "a removal or another request of the operator does not finish", w.nothingPending)

	// An attempt from the fault phase may have to time out before its server retries the write.
	retryLimit := w.now + w.profile.clientTimeout + w.recoveryTime()
	w.waitUntil(retryLimit, "a write that a server retries for its client never gets a result", func() bool {
		return w.clients.allServerRetriedFinished() && w.converged()
	})
	w.checkExpiry()
	w.checkQuiet()
	w.checkTransfer()
}

// writeAtFaultyLeader sends a write to the leader if the leader has a permanent fault. A leader
// with nothing to write could not notice that its disk hangs.
func (w *world) writeAtFaultyLeader() {
	leader := w.leader()
	if leader != nil && w.staysFaulty(leader) && !w.clients.isWaitingFor(leader) {
		w.clients.submitAndForget(opSet, leader)
	}
}

// maxElectionTimeout returns the longest election timeout, in virtual time.
func (w *world) maxElectionTimeout() int64 { return 2 * w.profile.electionTimeout() }

// recoveryTime returns how long the cluster may take to recover.
func (w *world) recoveryTime() int64 {
	servers := int64(len(w.nodes))
	for _, n := range w.nodes {
		if n.corruptedFiles != nil && !n.wiped {
			servers++ // A replacement for this server will have to join.
		}
	}
	round := w.profile.slowRound() // Slow hardware adds this much to an RPC. It is 0 in other runs.

	// The counts and times below are allowances that were chosen, and not proven bounds.
	const elections = 10
	// PatienceTicks may delay the elections twice: a leader first waits longer for a quorum, and then
	// its followers wait longer for that leader.
	patience := int64(w.profile.raft.PatienceTicks) * tickPeriod
	forElections := elections*(w.maxElectionTimeout()+round) + 2*patience
	const forOldCallsToTimeOut = 4 * second

	// In the worst case, the leader sends the whole log with one entry per request. On slow
	// hardware, it sends full batches.
	const timePerEntry, slowBatches = 10 * millisecond, 10
	longestLog := int64(len(w.checker.variants))
	forReplication := longestLog*timePerEntry + slowBatches*round

	// Every server may have to be added or removed.
	const roundsPerChange = 4
	forMembershipChanges := servers * (second + roundsPerChange*round)

	// A slow uplink is a fault until the packets that were queued on it have left.
	forQueuedPackets := max(slices.Max(w.network.uplinkBusyUntil)-w.now, 0)
	return forQueuedPackets + forElections + forOldCallsToTimeOut + forReplication + forMembershipChanges
}

// waitUntil runs the simulation until reached returns true. If virtual time gets to limit first, it
// fails the liveness check and reports the problem. It then waits once more, only to tell a slow
// cluster from a stuck cluster.
func (w *world) waitUntil(limit int64, problem string, reached func() bool) {
	if w.reachesBy(limit, reached) {
		return
	}
	serversAtLimit := w.describeServers()
	reachedLate := w.reachesBy(w.now+w.recoveryTime(), reached)
	if !reachedLate {
		failProgress(liveness, "without faults, %s%s", problem, w.describeServers())
	}
	w.failSpeed(liveness, "without faults, %s until %d ms after the time limit%s",
		problem, (w.now-limit)/millisecond, serversAtLimit)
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

// establishedLeader returns the leader if it has no permanent fault, and all servers that must
// recover are up and in its term. Otherwise it returns nil.
func (w *world) establishedLeader() *node {
	leader := w.leader()
	if leader == nil || w.staysFaulty(leader) {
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
		return true // The operator changes nothing if only a quorum recovers.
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
	if leader == nil {
		return false
	}
	otherMembers := len(leader.view.Configuration.Members) - 1
	stillSendsToRemoved := len(leader.view.Peers) != otherMembers
	if stillSendsToRemoved {
		return false
	}
	if w.survivors != nil {
		return !slices.ContainsFunc(w.survivors, func(n *node) bool { return n.process.operatorRequests > 0 })
	}
	for _, n := range w.nodes {
		if n.wiped {
			continue
		}
		unawareOfRemoval := !n.wanted && w.knowsAMember(n) && n.view.RemovedAt == 0
		if n.process.operatorRequests > 0 || unawareOfRemoval {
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
		if n.view.LastIndex != last || n.view.LastApplied != last || n.diskModel.durable.last() != last {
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
		leader := w.establishedLeader()
		if kind == opSet && leader != nil {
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
		if w.staysFaulty(n) {
			s += ", stays faulty"
		}
		if n.process.operatorRequests > 0 {
			s += fmt.Sprintf(", %d requests of the operator", n.process.operatorRequests)
		}
		if v.State == raft.Leader && len(v.Peers) != len(w.nodes)-1 {
			s += fmt.Sprintf(", %d peers", len(v.Peers))
		}
		lines += "\n    " + s + "; " + membersText(v.Configuration)
	}
	return lines
}
