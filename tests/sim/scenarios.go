package sim

import "dbdb/raft"

// This file steers some runs toward situations that random faults rarely produce.

// scenario is a deliberate combination of faults. A run has at most one scenario.
type scenario uint8

const (
	noScenario       scenario = iota
	shortLeaderships          // Leaders are isolated or crash soon after their election.
	deposedReaders            // Clients read from a leader that does not know that it was deposed.
	youngCluster              // The only founder crashes repeatedly while the cluster grows.
	powerCuts                 // Servers often crash right after a reply, a write or a sync.
	laggards                  // Servers are isolated until they need a snapshot.
	memberChanges             // The membership and the leader change constantly.
	neededLearner             // Only a server that believes itself a learner can win an election.
	strandedReaders           // Clients read from the followers of a deposed leader.
)

func (s scenario) String() string {
	return [...]string{
		"none", "short leaderships", "deposed readers", "young cluster", "power cuts", "laggards",
		"member changes", "needed learner", "stranded readers",
	}[s]
}

// drawScenario picks a scenario, and adapts the profile to it.
func (p *profile) drawScenario(r randomStream) {
	p.scenario = drawFrom(r, shortLeaderships, deposedReaders, youngCluster, powerCuts,
		laggards, laggards, laggards, memberChanges, neededLearner)
	switch p.scenario {
	case shortLeaderships:
		p.drawShortLeaderships(r)
	case deposedReaders:
		p.nodes = max(p.nodes, 3)
		p.clockSkew = false
		p.readShare = 600
		p.raft.NoCheckQuorum = r.oneIn(2)
		p.callDeadline = 3 * second
		p.delayMean = min(p.delayMean, 5*millisecond)
		p.loss = min(p.loss, 20)
	case youngCluster:
		p.growth, p.founders = growsDuringFaults, 1
		p.nodes = max(p.nodes, 2)
		p.diskMean = r.between(5, 60) * millisecond
		p.downMean = r.between(1, 50) * millisecond
	case powerCuts:
		p.crashAtEdge = int(r.between(5, 25))
		p.diskMean = r.between(5, 60) * millisecond
		p.downMean = r.between(1, 100) * millisecond
	case laggards:
		p.drawLaggards(r)
	case memberChanges:
		p.nodes = max(p.nodes, 2)
		p.changeEvery = r.between(50, 500) * millisecond
		p.spares = r.IntN(4)
		p.goodNetwork()
	case neededLearner:
		// With more than three founders, the remaining founders would re-elect the first leader.
		p.nodes = 4 + r.IntN(2)
		p.founders = 3
		p.growth = growsDuringFaults
		p.corruptEvery = 0
		p.maxCorrupted = 1 + r.IntN(3)
		p.quorumOnly = false
		p.partitionEvery, p.allCrashEvery = 0, 0
		p.goodNetwork()
	}
}

// goodNetwork limits delay and loss, so that elections can finish between the scenario's faults.
func (p *profile) goodNetwork() {
	p.delayMean = min(p.delayMean, 10*millisecond)
	p.loss = min(p.loss, 50)
	p.slowReplies = false
}

// drawLaggards makes it likely that a snapshot is sent to a follower whose log has diverged.
func (p *profile) drawLaggards(r randomStream) {
	p.nodes = max(p.nodes, 3)
	p.snapshotBytes = drawFrom(r, 1, 400)
	p.raft.TrailingBytes = drawFrom(r, -1, 60)
	p.partitionEvery = 0
	p.goodNetwork()
	p.delayMin = 2 * millisecond
	p.raft.MaxInflight = 16
	p.readShare, p.removeShare = 200, 300
	p.think = int64(p.clients) * r.between(3, 20) * millisecond
}

// drawShortLeaderships picks one of two variants. In the first, disks are slow, so a leader returns
// while its disk is still writing. In the second, a leader sends one entry at a time, so it can be
// isolated after replicating an earlier term's entries but before replicating its own (Figure 8).
func (p *profile) drawShortLeaderships(r randomStream) {
	p.nodes = max(p.nodes, 3)
	p.growth = allFounders
	if r.oneIn(4) {
		// Let two leaders make different changes to the same configuration.
		p.nodes, p.founders = 6, 4
		p.growth = growsDuringFaults
	}
	p.partitionEvery = 0
	p.goodNetwork()
	if r.oneIn(2) {
		p.diskMean = r.between(10, 150) * millisecond
		return
	}
	p.raft.MaxBatchBytes, p.raft.MaxInflight = 1, 1
	p.diskMin, p.diskMean = 100, min(p.diskMean, 3*millisecond)
}

// beginScenario starts the scenarios that inject faults periodically. The other scenarios react to
// the servers' events, or only adapt the profile.
func (w *world) beginScenario() {
	switch w.profile.scenario {
	case deposedReaders:
		w.repeat(second, w.deposeReader)
	case strandedReaders:
		w.scheduleStranding()
	case laggards:
		w.repeat(500*millisecond, w.leaveBehind)
	case youngCluster:
		w.repeat(150*millisecond, func() {
			if n := w.nodes[0]; n.up {
				n.crash(crashAnytime)
			}
		})
	}
}

// onElected is called when a server wins an election. In the shortLeaderships scenario, it
// isolates or crashes the new leader within a few rounds of replication.
func (w *world) onElected(leader *node) {
	w.isolateSecondLeader(leader)
	w.readFromNewLeader()
	if w.profile.scenario != shortLeaderships || w.faultFree {
		return
	}
	round := w.profile.delayMin + w.profile.delayMean + w.profile.diskMean
	w.scheduleInGeneration(w.rand.between(0, 6*round), leader, func() {
		if w.faultFree {
			return
		}
		if w.rand.oneIn(3) {
			leader.crash(crashAnytime)
		} else {
			w.isolateBriefly(leader)
		}
	})
}

// deposeReader tries to provoke a stale read. It drops the leader's outgoing packets, so the other
// servers elect a new leader, which commits writes. The old leader's clock runs slowly, so it
// notices late, and clients continue to read from it. The replies to its last requests are delayed.
// If it counted those replies toward a later read, that read would be stale.
func (w *world) deposeReader() {
	leader := w.leader()
	if leader == nil {
		return
	}
	w.marks.hit(markDeposedReader)
	w.traceEvent("FAULT: it is not heard, and hears late", leader)
	last := w.now + w.rand.between(200, 900)*millisecond
	for k, n := range w.nodes {
		n.period = w.profile.fastestClock
		if k != leader.place {
			w.network.cut[leader.place][k] = true
			w.network.clogs[k][leader.place] = w.now + w.rand.between(100, 700)*millisecond
		}
	}
	leader.period = 2 * tickPeriod
	for range 20 {
		w.schedule(w.rand.between(0, last-w.now), func() { w.sendOneOperation(opGet, leader) })
		w.schedule(w.rand.between(0, last-w.now), func() { w.sendOneOperation(opSet, w.leader()) })
	}
	w.scheduleFaultEnd(last-w.now, func() {
		for k, n := range w.nodes {
			n.period = tickPeriod
			w.network.cut[leader.place][k] = false
		}
	})
}

// sendOneOperation sends a single operation to n, without retries. It does nothing if n is nil or
// down, or if the fault phase is over.
func (w *world) sendOneOperation(kind operationKind, n *node) {
	if n != nil && n.up && !w.faultFree {
		w.clients.submit(&operation{kind: kind, key: w.clients.drawKey(), node: n}, func(*operation) {})
	}
}

// leaveBehind makes a server fall behind, so that the leader sends it a snapshot. Usually the server
// is isolated, alone or together with a second server. Sometimes only its outgoing packets are
// dropped, so the leader believes that it lacks entries that it has.
func (w *world) leaveBehind() {
	n := w.anyNode()
	leader := w.leader()
	if w.rand.oneIn(3) {
		w.mute(n)
		return
	}
	if leader != nil && w.rand.IntN(3) > 0 {
		n = leader // The leader's uncommitted entries will make its log diverge.
	}
	w.isolateBriefly(n)
	if other := w.anyNode(); other != n && w.rand.oneIn(2) {
		w.isolateBriefly(other)
		w.connect(n, other)
	}
}

// onSnapshotTaken is called when a server compacts its log. In the laggards scenario, it briefly
// isolates a follower just as the leader compacts. The follower may then hold all the compacted
// entries, and more, without knowing that they are committed.
func (w *world) onSnapshotTaken(leader *node) {
	if w.profile.scenario != laggards || w.faultFree || leader.view.State != raft.Leader {
		return
	}
	w.schedule(0, func() {
		if n := w.anyNode(); n != leader && !w.faultFree {
			w.isolateFor(n, w.rand.between(20, 300)*millisecond)
		}
	})
}

// The rest of this file is the neededLearner scenario (thesis §4.2.1 and §4.2.2):
//
//  1. A leader promotes a learner to voter, but is isolated before any other server hears of it.
//  2. A second leader is elected. Its first entry has the same index as the promotion, and reaches
//     only the learner.
//  3. The second leader's machine is destroyed.
//
// Now the first leader needs the learner's vote, but the learner has a newer log. The other voters
// need the first leader's vote, but the first leader has a newer log than they do. So only the
// learner can win an election.

// promotion is one attempt at the neededLearner scenario.
type promotion struct {
	learner, promoter *node
}

// longestPromotion is the time after which an attempt is abandoned. It allows for a few elections.
const longestPromotion = 12 * electionTicks * tickPeriod

// onAdd is called when the operator adds n. In the neededLearner scenario, it briefly isolates n.
// That delays n's promotion until all other servers know n as a learner.
func (w *world) onAdd(n *node) {
	if !w.mayBeginPromotion() || w.check.isMember(n.id) || w.rand.oneIn(3) {
		return
	}
	w.isolate(n)
	w.scheduleFaultEnd(w.rand.between(50, 600)*millisecond, func() {
		if w.promotion == nil {
			w.network.endPartitions()
		}
	})
}

// mayBeginPromotion reports whether a new attempt at the neededLearner scenario may begin.
func (w *world) mayBeginPromotion() bool {
	return w.profile.scenario == neededLearner && !w.faultFree && w.promotion == nil
}

// onPromotion is called when a leader promotes a learner. It performs step 1: it isolates the leader
// before any other server hears of the promotion.
func (w *world) onPromotion(leader *node, learner raft.NodeID) {
	if !w.mayBeginPromotion() || w.rand.oneIn(4) {
		return
	}
	attempt := &promotion{w.find(learner), leader}
	w.promotion = attempt
	w.schedule(0, func() { w.isolate(leader) })
	w.scheduleFaultEnd(longestPromotion, func() { w.endPromotion(attempt) })
}

// isolateSecondLeader performs step 2. If a new leader does not know of the promotion, it is cut
// off from all servers except the learner.
func (w *world) isolateSecondLeader(leader *node) {
	attempt := w.promotion
	if attempt == nil || w.faultFree {
		return
	}
	knowsPromotion := leader == attempt.promoter || leader.view.Configuration.IsVoter(attempt.learner.id)
	if knowsPromotion {
		return
	}
	w.isolate(leader)
	w.connect(leader, attempt.learner)
	w.destroyAfterFirstEntry(attempt, leader, leader.view.Term)
}

// destroyAfterFirstEntry performs step 3. It polls until an entry of the second leader's term is
// durable on the learner, and then destroys that leader.
func (w *world) destroyAfterFirstEntry(attempt *promotion, leader *node, term raft.Term) {
	w.scheduleInGeneration(tickPeriod/2, leader, func() {
		stillLeads := leader.view.State == raft.Leader && leader.view.Term == term
		if w.faultFree || w.promotion != attempt || !stillLeads {
			return
		}
		durable := &attempt.learner.model.durable
		if durable.at(durable.last()).term != term {
			w.destroyAfterFirstEntry(attempt, leader, term)
			return
		}
		w.destroy(leader)
		w.endPromotion(attempt)
	})
}

func (w *world) endPromotion(attempt *promotion) {
	if w.promotion == attempt {
		w.promotion = nil
		w.network.endPartitions()
	}
}

// destroy destroys n's machine, if the cluster can afford to lose it. The operator then replaces n.
func (w *world) destroy(n *node) {
	if w.corruptedDisks >= w.profile.maxCorrupted || !w.mayCorrupt(n) {
		return
	}
	w.marks.hit(markDestroyed)
	w.traceEvent("IS DESTROYED", n)
	n.crash(crashAnytime)
	w.corruptedDisks++
	n.corruptedFiles = n.disk.Files()
	n.markUnrecoverable()
}
