package sim

import (
	"slices"

	"dbdb/raft"
)

// This file checks Raft's promise that a quorum is enough for progress. In some runs, only a quorum
// of the voters recovers when the faults end. These servers are the survivors. This file chooses them,
// and gives every other server a permanent fault. The survivors must then pass the liveness checks.
//
// A server that half works can stall a whole cluster. In Cloudflare's outage of 2020, for example,
// a server's messages got through while messages to that server were lost.

// permanentFault is a fault that lasts until the end of a run.
type permanentFault uint8

const (
	// staysDown means that the server's process never starts again.
	staysDown permanentFault = iota
	// staysCut means that all links to and from the server are cut.
	staysCut
	// staysPaused means that the server's process is frozen.
	staysPaused
	// staysMute means that the server receives messages, but no survivor receives its messages.
	staysMute
	// staysDeaf means that the server receives nothing from the survivors, so it keeps campaigning.
	staysDeaf
	// staysHung means that the server's disk hangs, and some of its links may be cut. If the server
	// is the leader, it must step down.
	staysHung

	permanentFaultCount
)

// drawSurvivors chooses a quorum of the voters as the survivors. It returns nil if all servers must
// recover, because no smaller set is certain to remain a quorum.
//
// The survivors must be a majority of all members, including learners, because a leader may promote
// the learners. They must also be a quorum in every configuration that may yet be committed. So there
// are no survivors while a request of the operator is pending, which could change the members again.
func (w *world) drawSurvivors() []*node {
	confs := w.checker.configurations
	operatorWaits := slices.ContainsFunc(w.nodes, func(n *node) bool { return n.up && n.process.operatorRequests > 0 })
	if len(confs) == 0 || operatorWaits {
		return nil
	}
	newest := newestConfiguration(confs)
	var eligible []*node // Only a voter with a healthy disk can be a survivor.
	ineligible := 0
	for _, n := range w.nodes {
		if n.wiped {
			continue
		}
		if newest.IsVoter(n.id) && n.corruptedFiles == nil {
			eligible = append(eligible, n)
		} else {
			ineligible++
		}
	}
	size := len(newest.Members)/2 + 1
	needsAllServers := len(eligible)+ineligible == size
	if len(eligible) < size || needsAllServers {
		return nil
	}
	// Sometimes more than a bare majority survives. The ineligible servers still stay faulty.
	const largerQuorumOneIn = 3
	if w.rand.oneIn(largerQuorumOneIn) && ineligible > 0 {
		size += w.rand.IntN(len(eligible) - size + 1)
	}
	w.rand.shuffleSlice(eligible)
	survivors := eligible[:size]

	needsOthers := func(conf raft.Configuration) bool {
		hasNonVoter := slices.ContainsFunc(survivors, func(n *node) bool { return !conf.IsVoter(n.id) })
		isMajority := size > len(conf.Members)/2
		return hasNonVoter || !isMajority
	}
	for _, n := range w.nodes {
		if !n.wiped && w.mayHaveUncommitted(n, needsOthers) {
			return nil
		}
	}
	return survivors
}

// mayHaveUncommitted reports whether a server's log may hold an uncommitted configuration that
// satisfies matches. The checker does not know the exact log of a server that is down. For such a
// server, any uncommitted configuration counts, even a configuration in an unsynced Save.
func (w *world) mayHaveUncommitted(n *node, matches func(raft.Configuration) bool) bool {
	commitIndex := w.checker.lastCommitted()
	if n.up {
		return slices.ContainsFunc(n.view.configurations, func(conf configurationAt) bool {
			return conf.index > commitIndex && matches(conf.Configuration)
		})
	}
	durable := &n.diskModel.durable
	uncommitted := durable.entries[min(commitIndex, durable.last()):]
	for _, e := range uncommitted {
		if e.kind == raft.EntryConfiguration {
			return true
		}
	}
	isConfiguration := func(e raft.Entry) bool { return e.Kind == raft.EntryConfiguration }
	for _, save := range n.diskModel.unsynced {
		if slices.ContainsFunc(save.Entries, isConfiguration) {
			return true
		}
	}
	return false
}

// mustRecover returns the servers that must work again after the faults. These are the survivors
// if the run has any, and otherwise all servers that the operator wants as members.
func (w *world) mustRecover() []*node {
	if w.survivors != nil {
		return w.survivors
	}
	return w.wantedNodes()
}

// staysFaulty reports whether a server has a permanent fault, because it is not among the survivors.
func (w *world) staysFaulty(n *node) bool {
	return w.survivors != nil && !slices.Contains(w.survivors, n)
}

// injectPermanentFault gives a server a random permanent fault.
func (w *world) injectPermanentFault(n *node) {
	fault := permanentFault(w.rand.IntN(int(permanentFaultCount)))
	// A server that hears no replies, or cannot save its own vote, campaigns forever. A cluster
	// tolerates that only with both pre-votes and the quorum check (thesis §4.2.3, §9.6).
	campaignsForever := fault == staysDeaf || fault == staysHung
	tolerated := !w.profile.raft.NoPreVote && !w.profile.raft.NoCheckQuorum
	mayFailToStart := n.corruptedFiles != nil // Every other fault needs a running server.
	if (campaignsForever && !tolerated) || mayFailToStart {
		fault = staysDown
	}
	w.hashEvent("FAULT: until the end", n, uint64(fault))
	faultMark := markStaysDown + mark(fault) // The marks are in the order of the faults.
	w.printf("%v FAULT: %s", n, markNames[faultMark])
	w.marks.hit(faultMark)
	if fault == staysDown {
		if n.up {
			n.crash(crashAnytime)
		}
		n.generation++ // This cancels the scheduled restart.
		return
	}
	if !n.up {
		n.start()
	}
	switch fault {
	case staysPaused:
		const forever = 1 << 62
		n.pausedUntil = forever
	case staysHung:
		n.logStalled, n.snapshotsStalled = true, true
		w.cutSomeLinks(n)
	case staysCut, staysMute, staysDeaf:
		w.cutLinksPermanently(n, fault)
	}
}

// cutLinksPermanently cuts the links of a server that stays cut, mute or deaf.
func (w *world) cutLinksPermanently(n *node, fault permanentFault) {
	for _, other := range w.nodes {
		if other == n {
			continue
		}
		survives := !w.staysFaulty(other)
		if fault == staysCut || (fault == staysMute && survives) {
			w.network.cut[n.place][other.place] = true
		}
		if fault == staysCut || (fault == staysDeaf && survives) {
			w.network.cut[other.place][n.place] = true
		}
	}
}

// cutSomeLinks cuts about half of a server's links, each in one direction or in both.
func (w *world) cutSomeLinks(n *node) {
	for _, other := range w.nodes {
		if other == n || w.rand.oneIn(2) {
			continue
		}
		const onlyIncoming, onlyOutgoing, both = 0, 1, 2
		direction := w.rand.drawFrom(onlyIncoming, onlyOutgoing, both, both)
		if direction != onlyIncoming {
			w.network.cut[n.place][other.place] = true
		}
		if direction != onlyOutgoing {
			w.network.cut[other.place][n.place] = true
		}
	}
}

// makeLeaderDependOnHungFollowers lets a faulty leader reach only one survivor and the followers whose
// disks hang. With five or more voters, the leader may then get enough replies to pass its quorum
// check, and yet be unable to commit anything.
func (w *world) makeLeaderDependOnHungFollowers() {
	leader := w.leader()
	if leader == nil || !w.staysFaulty(leader) || leader.view.Configuration.Voters() < 5 {
		return
	}
	isHungFollower := func(n *node) bool { return n != leader && n.up && n.logStalled }
	if !slices.ContainsFunc(w.nodes, isHungFollower) {
		return
	}
	w.traceEvent("FAULT: depends on a hung follower until the end", leader)
	reachableSurvivor := w.survivors[0]
	for _, other := range w.nodes {
		reachable := other == leader || other == reachableSurvivor || isHungFollower(other)
		w.network.cut[leader.place][other.place] = !reachable
		w.network.cut[other.place][leader.place] = !reachable
	}
}
