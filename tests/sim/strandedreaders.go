package sim

import "slices"

// This file is the strandedReaders scenario, which looks for stale reads on followers.
//
// The leader is cut off together with a few other servers, too few for a quorum. They continue to
// follow it, while the remaining servers elect a new leader and commit writes. Clients read from
// all servers meanwhile. A read on the old leader's side must never succeed, however the two sides
// are made up.

// drawStrandedReaders adapts the profile to the scenario. The cluster has three or five voters. In
// half of the runs, one more server comes and goes as a learner.
func (p *profile) drawStrandedReaders(r randomStream) {
	p.scenario = strandedReaders
	p.nodes = drawFrom(r, 3, 5)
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
	p.faultTime = r.between(3, 8) * second
	p.partitionEvery = 0
	p.goodNetwork()
	p.delayMin = min(p.delayMin, 10*millisecond)
	p.diskMean = min(p.diskMean, 10*millisecond)
	p.raft.NoCheckQuorum = r.oneIn(2) // Without CheckQuorum, the old leader never gives up.
}

// scheduleStranding schedules the next partition. The pause lets the old leader's side catch up.
func (w *world) scheduleStranding() {
	w.schedule(w.rand.between(100, 600)*millisecond, func() {
		if w.faultFree {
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

// strand cuts off the leader and its companions for long enough that the others can replace it.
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
			w.network.cut[from.place][to.place] = slices.Contains(stranded, from) != slices.Contains(stranded, to)
		}
	}
	if visitor != nil {
		// The leader cannot commit this change, so it cannot promote the learner either.
		visitor.wanted = true
		w.add(leader, visitor)
	}

	duration := w.rand.between(400, 1000) * millisecond
	w.readAndWriteFor(duration, stranded)
	w.scheduleFaultEnd(duration, func() {
		w.traceEvent("the partition ends", nil)
		w.network.endPartitions()
		if w.profile.visitingLearner {
			w.nodes[w.profile.founders].wanted = false
		}
		w.scheduleStranding()
	})
}

// drawCompanions picks as many other voters as can join the leader while the rest are a quorum.
func (w *world) drawCompanions(leader *node) []*node {
	conf := leader.view.Configuration
	others := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n == leader || !conf.IsVoter(n.id) })
	w.rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return others[:max(0, len(others)-conf.Quorum())]
}

// absentVisitor returns the server that joins and leaves, if the run has one and it is not a member now.
func (w *world) absentVisitor(leader *node) *node {
	if !w.profile.visitingLearner {
		return nil
	}
	visitor := w.nodes[w.profile.founders]
	if _, isMember := leader.view.Configuration.Member(visitor.id); isMember {
		return nil
	}
	return visitor
}

// readAndWriteFor schedules writes at the newest leader, and reads on both sides of the partition.
func (w *world) readAndWriteFor(duration int64, stranded []*node) {
	for range 10 {
		w.schedule(w.rand.between(0, duration), func() { w.sendOneOperation(opSet, w.leader()) })
		w.schedule(w.rand.between(0, duration), func() { w.sendOneOperation(opGet, drawFrom(w.rand, stranded...)) })
	}
	for range 30 {
		w.schedule(w.rand.between(0, duration), func() { w.sendOneOperation(opGet, w.anyNode()) })
	}
}

// readFromNewLeader sends reads to random servers during a new leader's first rounds of
// replication, when its commitIndex may still be behind that of its predecessor.
func (w *world) readFromNewLeader() {
	if w.profile.scenario != strandedReaders {
		return
	}
	round := w.profile.delayMin + w.profile.delayMean + w.profile.diskMean
	for range 4 {
		w.schedule(w.rand.between(0, 2*round), func() { w.sendOneOperation(opGet, w.anyNode()) })
	}
}
