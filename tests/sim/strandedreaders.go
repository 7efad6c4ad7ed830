package sim

import "slices"

// This file is the strandedReaders scenario, which looks for stale reads on followers.
//
// The leader is cut off together with a few other servers, too few for a quorum. They continue to
// follow it, while the remaining servers elect a new leader and commit writes. Clients read from
// all servers meanwhile. A read on the old leader's side must not succeed, because it could miss
// those writes. onReadResult, which checks every read, would then report a stale read.
//
// The counts and durations in this file only make that situation likely. No check depends on them.

// drawStrandedReaders adapts the profile to the scenario. The cluster has three or five voters. In
// half of the runs, one more server, the visitor, joins the old leader's side as a learner. The old
// leader must not count the visitor toward the quorum that confirms a read.
func (p *profile) drawStrandedReaders(r randomStream) {
	p.scenario = strandedReaders
	p.nodes = r.drawFrom(3, 5)
	p.growth = allFounders
	p.visitingLearner = r.oneIn(2)
	if p.visitingLearner {
		p.founders = p.nodes
		p.nodes++
		p.growth = growsDuringFaults
		// No other fault may change the membership, or destroy a voter that is needed without the
		// learner.
		p.changeEvery, p.corruptEvery, p.maxCorrupted = 0, 0, 0
	}
	p.faultsEndAt = r.between(3, 8) * second
	p.partitionEvery = 0
	p.limitDelayAndLoss()
	p.delayMin = min(p.delayMin, 10*millisecond)
	p.diskMean = min(p.diskMean, 10*millisecond)
	p.raft.NoCheckQuorum = r.oneIn(2) // Without CheckQuorum, the old leader never gives up.
}

// scheduleStranding schedules the next partition. The pause lets the old leader's side catch up.
func (w *world) scheduleStranding() {
	w.schedule(w.rand.between(100, 600)*millisecond, func() {
		if w.faultsEnded {
			return
		}
		leader := w.leader()
		if leader == nil {
			w.scheduleStranding()
			return
		}
		w.strand(leader)
	})
}

// strand cuts off the leader and a minority for long enough that the others can replace the leader.
// It has clients read and write meanwhile, and afterwards schedules the next partition.
func (w *world) strand(leader *node) {
	w.marks.hit(markStranded)
	w.traceEvent("FAULT: it is cut off with a minority", leader)
	stranded := append(w.drawCompanions(leader), leader)
	visitor := w.absentVisitor(leader)
	if visitor != nil {
		stranded = append(stranded, visitor)
	}
	for _, from := range w.nodes {
		for _, to := range w.nodes {
			crosses := slices.Contains(stranded, from) != slices.Contains(stranded, to)
			w.network.cut[from.place][to.place] = crosses
		}
	}
	if visitor != nil {
		// The leader cannot commit this change, so it cannot promote the learner either.
		visitor.wanted = true
		w.requestAdd(leader, visitor)
	}

	duration := w.rand.between(400, 1000) * millisecond
	w.readAndWriteFor(duration, stranded)
	w.scheduleFaultEnd(duration, func() {
		w.traceEvent("the partition ends", nil)
		w.network.endPartitions()
		if w.profile.visitingLearner {
			w.visitingServer().wanted = false // The operator will remove the visitor again.
		}
		w.scheduleStranding()
	})
}

// drawCompanions picks as many other voters as can join the leader while the rest are a quorum.
func (w *world) drawCompanions(leader *node) []*node {
	conf := leader.view.Configuration
	others := w.nodesWhere(func(n *node) bool { return n != leader && conf.IsVoter(n.id) })
	w.rand.shuffleSlice(others)
	companions := max(0, len(others)-conf.Quorum())
	return others[:companions]
}

// visitingServer returns the visitor, in a run that has a visitor. It is the only server that is not in
// the cluster's first configuration.
func (w *world) visitingServer() *node { return w.nodes[w.profile.founders] }

// absentVisitor returns the visitor, or nil if the run has no visitor or the visitor is already a member.
func (w *world) absentVisitor(leader *node) *node {
	if !w.profile.visitingLearner {
		return nil
	}
	visitor := w.visitingServer()
	_, isMember := leader.view.Configuration.Member(visitor.id)
	if isMember {
		return nil
	}
	return visitor
}

// readAndWriteFor schedules writes at the newest leader, and reads on both sides of the partition.
func (w *world) readAndWriteFor(duration int64, stranded []*node) {
	const writesAndStrandedReads, readsAnywhere = 10, 30
	atRandomTime := func(send func()) { w.schedule(w.rand.between(0, duration), send) }
	for range writesAndStrandedReads {
		atRandomTime(func() { w.sendOneOperation(opSet, w.leader()) })
		atRandomTime(func() { w.sendOneOperation(opGet, w.rand.drawFrom(stranded...)) })
	}
	for range readsAnywhere {
		atRandomTime(func() { w.sendOneOperation(opGet, w.anyNode()) })
	}
}

// readFromNewLeader sends reads to random servers during a new leader's first rounds of
// replication, when its commitIndex may still be behind that of its predecessor.
func (w *world) readFromNewLeader() {
	if w.profile.scenario != strandedReaders {
		return
	}
	const reads = 4
	for range reads {
		delay := w.rand.between(0, 2*w.profile.typicalRound())
		w.schedule(delay, func() { w.sendOneOperation(opGet, w.anyNode()) })
	}
}
