package sim

import "dbdb/raft"

// This file is the neededLearner scenario (thesis §4.2.1 and §4.2.2). It checks that a cluster recovers
// even if the only server that can win an election believes itself a learner, which is a member
// without a vote. An attempt at the scenario takes three steps:
//
//  1. A leader promotes a learner to voter, but is isolated before any other server hears of it.
//  2. A second leader is elected. Its first entry has the same index as the promotion, and reaches
//     only the learner.
//  3. The second leader's machine is destroyed.
//
// The first leader then needs the learner's vote, but the learner has a newer log. The other voters
// need the first leader's vote, but the first leader has a newer log than they do. So only the
// learner can win an election. If it never campaigns, the liveness check fails.

// drawNeededLearner adapts the profile to the scenario. It disables the faults that would end the
// scenario's partitions, or use up the servers that the cluster can afford to lose.
func (p *profile) drawNeededLearner(r randomStream) {
	p.nodes = 4 + r.IntN(2)
	p.founders = 3 // With more founders, the remaining founders would re-elect the first leader.
	p.growth = growsDuringFaults
	p.corruptEvery = 0
	p.maxCorrupted = 1 + r.IntN(3)
	p.quorumOnly = false
	p.partitionEvery, p.allCrashEvery = 0, 0
	p.limitDelayAndLoss()
}

// promotion is one attempt at the neededLearner scenario.
type promotion struct {
	learner  *node
	promoter *node // the first leader
}

// longestPromotion is the time after which an attempt is abandoned. It allows for a few elections.
const longestPromotion = 12 * electionTicks * tickPeriod

// onAdd is called when the operator adds n. In the neededLearner scenario, it usually isolates n for
// a while. That delays n's promotion until all other servers know n as a learner.
func (w *world) onAdd(n *node) {
	if !w.mayBeginPromotion() || w.checker.isMember(n.id) {
		return
	}
	isolates := w.rand.twoInThree()
	if !isolates {
		return
	}
	w.isolate(n)
	w.scheduleFaultEnd(w.rand.between(50, 600)*millisecond, func() {
		if w.promotion == nil { // An attempt that has begun meanwhile needs its partitions.
			w.network.endPartitions()
		}
	})
}

// mayBeginPromotion reports whether a new attempt at the neededLearner scenario may begin.
func (w *world) mayBeginPromotion() bool {
	return w.profile.scenario == neededLearner && !w.faultsEnded && w.promotion == nil
}

// onPromotion is called when a leader promotes a learner. It usually begins an attempt with step 1: it
// isolates the leader before any other server hears of the promotion.
func (w *world) onPromotion(leader *node, learner raft.NodeID) {
	const undisturbedOneIn = 4
	if !w.mayBeginPromotion() || w.rand.oneIn(undisturbedOneIn) {
		return
	}
	attempt := &promotion{learner: w.find(learner), promoter: leader}
	w.promotion = attempt
	w.schedule(0, func() { w.isolate(leader) })
	w.scheduleFaultEnd(longestPromotion, func() { w.endPromotion(attempt) })
}

// isolateSecondLeader performs step 2. If a new leader does not know of the promotion, it is cut
// off from all servers except the learner.
func (w *world) isolateSecondLeader(leader *node) {
	attempt := w.promotion
	if attempt == nil || w.faultsEnded {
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
	const pollInterval = tickPeriod / 2
	w.scheduleInGeneration(pollInterval, leader, func() {
		stillLeads := leader.view.State == raft.Leader && leader.view.Term == term
		if w.faultsEnded || w.promotion != attempt || !stillLeads {
			return
		}
		durable := &attempt.learner.diskModel.durable
		learnerHasEntry := durable.at(durable.last()).term == term
		if !learnerHasEntry {
			w.destroyAfterFirstEntry(attempt, leader, term)
			return
		}
		w.destroy(leader)
		w.endPromotion(attempt)
	})
}

// endPromotion ends an attempt and its partitions, unless the attempt has already ended.
func (w *world) endPromotion(attempt *promotion) {
	if w.promotion == attempt {
		w.promotion = nil
		w.network.endPartitions()
	}
}

// destroy destroys n's machine, if the cluster can afford to lose it. The loss counts as the corruption
// of all of n's files, so the operator then replaces n.
func (w *world) destroy(n *node) {
	if !w.mayCorrupt(n) {
		return
	}
	w.marks.hit(markDestroyed)
	w.traceEvent("IS DESTROYED", n)
	n.crash(crashAnytime)
	w.corruptedDisks++
	n.corruptedFiles = n.disk.Files()
	n.setUnrecoverable()
}
