package sim

import "dbdb/raft"

// This file steers some runs toward situations that random faults rarely produce. A scenario adapts the
// run's profile, and may inject faults of its own. It adds no checks, because the usual checks detect
// the bugs that it provokes. Two scenarios have their own files: neededlearner.go and strandedreaders.go.
//
// The numbers in this file are chosen to make a situation likely. A callDeadline must also stay within
// what recoveryTime allows for old calls to time out. Times are in µs, and shares are per mille.
// profile.go describes each field of the profile.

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

// drawScenario picks a scenario other than strandedReaders, and adapts the profile to it. It picks
// laggards three times as often as each of the others.
func (p *profile) drawScenario(r randomStream) {
	p.scenario = r.drawFrom(shortLeaderships, deposedReaders, youngCluster, powerCuts,
		laggards, laggards, laggards, memberChanges, neededLearner)
	switch p.scenario {
	case shortLeaderships:
		p.drawShortLeaderships(r)
	case deposedReaders:
		p.drawDeposedReaders(r)
	case youngCluster:
		p.growth, p.founders = growsDuringFaults, 1
		p.nodes = max(p.nodes, 2)
		p.diskMean = r.between(5, 60) * millisecond
		p.downMean = r.between(1, 50) * millisecond
	case powerCuts:
		p.crashPointShare = int(r.between(5, 25))
		p.diskMean = r.between(5, 60) * millisecond
		p.downMean = r.between(1, 100) * millisecond
	case laggards:
		p.drawLaggards(r)
	case memberChanges:
		p.nodes = max(p.nodes, 2)
		p.changeEvery = r.between(50, 500) * millisecond
		p.spares = r.IntN(4)
		p.limitDelayAndLoss()
	case neededLearner:
		p.drawNeededLearner(r)
	}
}

// limitDelayAndLoss keeps the network good enough for elections to finish between a scenario's faults.
func (p *profile) limitDelayAndLoss() {
	p.delayMean = min(p.delayMean, 10*millisecond)
	p.lossShare = min(p.lossShare, 50)
	p.slowReplies = false
}

// drawDeposedReaders prepares the profile for deposeReader.
func (p *profile) drawDeposedReaders(r randomStream) {
	p.nodes = max(p.nodes, 3) // The others must be a majority without the old leader.
	p.clockSkew = false       // deposeReader sets the speeds of the clocks itself.
	p.readShare = 600
	p.raft.NoCheckQuorum = r.oneIn(2)
	p.callDeadline = 3 * second // The old leader must still be waiting when the delayed replies arrive.
	p.delayMean = min(p.delayMean, 5*millisecond)
	p.lossShare = min(p.lossShare, 20)
}

// drawLaggards makes it likely that a snapshot is sent to a follower whose log has diverged. Clients
// write often, and servers compact their logs early and keep few entries.
func (p *profile) drawLaggards(r randomStream) {
	p.nodes = max(p.nodes, 3)
	p.snapshotBytes = r.drawFrom(1, 400)
	p.raft.TrailingBytes = r.drawFrom(noTrailingEntries, 60)
	p.partitionEvery = 0
	p.limitDelayAndLoss()
	p.delayMin = 2 * millisecond
	p.raft.MaxInflight = 16
	p.readShare, p.deleteShare = 200, 300
	p.thinkTime = int64(p.clients) * r.between(3, 20) * millisecond
}

// drawShortLeaderships picks one of two variants. In the first, disks are slow, so a leader returns
// while its disk is still writing. In the second, a leader sends one entry at a time, so it can be
// isolated after replicating an earlier term's entries but before replicating its own (Figure 8).
func (p *profile) drawShortLeaderships(r randomStream) {
	p.nodes = max(p.nodes, 3)
	p.growth = allFounders
	changesMembers := r.oneIn(4)
	if changesMembers {
		// Let two leaders make different changes to the same configuration.
		p.nodes, p.founders = 6, 4
		p.growth = growsDuringFaults
	}
	p.partitionEvery = 0
	p.limitDelayAndLoss()
	hasSlowDisks := r.oneIn(2)
	if hasSlowDisks {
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
			founder := w.nodes[0]
			if founder.up {
				founder.crash(crashAnytime)
			}
		})
	}
}

// onElected is called when a server wins an election. It runs the scenarios that wait for a new leader.
func (w *world) onElected(leader *node) {
	w.isolateSecondLeader(leader)
	w.readFromNewLeader()
	w.cutLeadershipShort(leader)
}

// cutLeadershipShort is the fault of the shortLeaderships scenario. It isolates or crashes a new leader
// within a few rounds of replication.
func (w *world) cutLeadershipShort(leader *node) {
	if w.profile.scenario != shortLeaderships || w.faultsEnded {
		return
	}
	delay := w.rand.between(0, 6*w.profile.typicalRound())
	w.scheduleInGeneration(delay, leader, func() {
		if w.faultsEnded {
			return
		}
		crashes := w.rand.oneIn(3)
		if crashes {
			leader.crash(crashAnytime)
		} else {
			w.isolateBriefly(leader)
		}
	})
}

// typicalRound returns roughly how long an entry takes to reach a follower and become durable there.
func (p *profile) typicalRound() int64 { return p.delayMin + p.delayMean + p.diskMean }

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
	duration := w.rand.between(200, 900) * millisecond
	for k, n := range w.nodes {
		n.tickPeriod = w.profile.shortestTickPeriod
		if k != leader.place {
			w.network.cut[leader.place][k] = true
			w.network.cloggedUntil[k][leader.place] = w.now + w.rand.between(100, 700)*millisecond
		}
	}
	leader.tickPeriod = longestTickPeriod
	const readsAndWrites = 20
	for range readsAndWrites {
		w.schedule(w.rand.between(0, duration), func() { w.sendOneOperation(opGet, leader) })
		w.schedule(w.rand.between(0, duration), func() { w.sendOneOperation(opSet, w.leader()) })
	}
	w.scheduleFaultEnd(duration, func() {
		for k, n := range w.nodes {
			n.tickPeriod = tickPeriod
			w.network.cut[leader.place][k] = false
		}
	})
}

// leaveBehind makes a server fall behind, so that the leader sends it a snapshot. Usually the server
// is isolated, alone or together with a second server. Sometimes only its outgoing packets are
// dropped, so the leader believes that it lacks entries that it has.
func (w *world) leaveBehind() {
	n := w.anyNode()
	leader := w.leader()
	onlyMutes := w.rand.oneIn(3)
	if onlyMutes {
		w.mute(n)
		return
	}
	if leader != nil && w.rand.twoInThree() {
		n = leader // The leader's uncommitted entries will make its log diverge.
	}
	w.isolateBriefly(n)
	other := w.anyNode()
	hasCompanion := other != n && w.rand.oneIn(2)
	if hasCompanion {
		w.isolateBriefly(other)
		w.connect(n, other)
	}
}

// onSnapshotTaken is called when a server compacts its log. In the laggards scenario, it briefly
// isolates a follower just as the leader compacts. The follower may then hold all the compacted
// entries, and more, without knowing that they are committed.
func (w *world) onSnapshotTaken(leader *node) {
	if w.profile.scenario != laggards || w.faultsEnded || leader.view.State != raft.Leader {
		return
	}
	w.schedule(0, func() {
		n := w.anyNode()
		if n != leader && !w.faultsEnded {
			w.isolateFor(n, w.rand.between(20, 300)*millisecond)
		}
	})
}
