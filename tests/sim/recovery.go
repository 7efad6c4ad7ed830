package sim

import (
	"fmt"
	"slices"

	"dbdb/raft"
	"dbdb/tests/simdisk"
)

// checkRecovery ends all faults. Within a bounded time the cluster must then have the members that
// the operator wants, one leader and the same state everywhere, must carry out a write and a read on
// each member, and each write that a node has accepted must get its result. Many bugs break no other
// check and just stop a cluster (databendlabs/openraft#1796, #2080). Where only a quorum comes back,
// it keeps its members.
func (w *world) checkRecovery() {
	if w.profile.quorumOnly {
		w.survivors = w.drawSurvivors()
	}
	w.endFaults()
	limit := w.now + w.recoveryTime()
	w.beginReconciling()
	w.waitUntil(limit, "the wanted servers are the voters, and one leads", func() bool {
		w.writeAtFaultyLeader()
		return w.leads() != nil && w.hasWantedMembers()
	})
	members := w.members()
	w.mustSucceed(limit, opSet, members[w.rand.IntN(len(members))])
	for _, n := range members {
		w.mustSucceed(limit, opGet, n)
	}
	w.waitUntil(limit, "all members have applied the same", w.converged)
	w.waitUntil(limit, "removed servers know that they are, and all requests are answered", w.allAnswered)
	w.waitUntil(w.now+w.profile.clientTimeout+w.recoveryTime(), "each accepted write has its result", func() bool {
		return w.clients.acceptedAnswered() && w.converged()
	})
	w.checkExpiry()
	w.checkQuiet()
	w.checkTransfer()
}

// writeAtFaultyLeader asks a leader that does not come back to write: a leader with nothing to
// write cannot notice that its disk hangs.
func (w *world) writeAtFaultyLeader() {
	if n := w.leader(); n != nil && w.keepsFault(n) && !w.clients.waits(n) {
		w.clients.ask(&operation{kind: opSet, key: w.clients.drawKey(), node: n}, func(*operation) {})
	}
}

func (w *world) endFaults() {
	w.faultFree = true
	w.note("ALL FAULTS END", nil)
	w.profile.endFaults()
	w.network.heal()
	if w.stage != nil {
		w.stage.continueAlone()
	}
	if w.survivors != nil {
		w.marks.hit(markSurvivors)
		w.network.epoch++ // a message may have a configuration that no survivor has
	}
	needsPreVote := w.needsPreVote()
	w.profile.raft.NoPreVote = w.profile.raft.NoPreVote && !needsPreVote
	for _, n := range w.nodes {
		n.pausedUntil, n.slowUntil, n.batchUntil, n.period = 0, 0, 0, tickPeriod
		n.disk.Full = simdisk.HasRoom
		n.disk.Disarm()
		n.slowLog, n.slowFiles = false, false
		if (needsPreVote || n.old) && n.up {
			n.stop() // and starts again, with pre-votes, and with the new version
		}
		switch {
		case n.wiped, n.dead:
		case w.keepsFault(n):
			w.keepFault(n)
		case !n.up:
			n.start()
		default:
			n.drainDisk()
		}
	}
	w.strandLeader()
}

// needsPreVote reports whether Raft without pre-votes may never elect a leader: not all servers
// come back, and a member has not heard of the newest configuration, or has made a voter that no
// other server knows. It then asks only some of the members for votes, again and again, and each
// time raises the term that the only server which can win has to overtake (thesis §9.6). An
// operator would switch pre-votes on, as they are by default.
func (w *world) needsPreVote() bool {
	confs := w.check.configurations
	missing := func(n *node) bool { return n.damaged != nil || w.keepsFault(n) }
	if !w.profile.raft.NoPreVote || len(confs) == 0 || !slices.ContainsFunc(w.nodes, missing) {
		return false
	}
	newest := confs[len(confs)-1]
	isBehind := func(n *node) bool {
		return newest.IsVoter(n.id) && n.model.durable.at(newest.index) != w.check.committed[newest.index-1].entryID
	}
	promotes := func(c raft.Configuration) bool {
		return slices.ContainsFunc(c.Members, func(m raft.Member) bool { return m.Role == raft.Voter && !newest.IsVoter(m.ID) })
	}
	return slices.ContainsFunc(w.nodes, func(n *node) bool {
		return !n.wiped && !missing(n) && (isBehind(n) || w.hasUncommitted(n, promotes))
	})
}

// longest is the longest election timeout.
const longest = 2 * electionTicks * tickPeriod

// recoveryTime is ten election timeouts, the time until old calls are given up, the time to send
// the log in the smallest batches, and a second for each server that has to come or go.
func (w *world) recoveryTime() int64 {
	servers := int64(len(w.nodes))
	for _, n := range w.nodes {
		if n.damaged != nil && !n.wiped {
			servers++ // its replacement
		}
	}
	return 10*longest + 4*second + int64(len(w.check.variants))*10*millisecond + servers*second
}

// waitUntil lets time pass until the goal is reached.
func (w *world) waitUntil(limit int64, goal string, reached func() bool) {
	for !reached() {
		if w.now >= limit {
			fail(liveness, "without faults, this takes too long: %s; %s", goal, w.describe())
		}
		w.runUntil(w.now + tickPeriod)
	}
}

func (w *world) describe() string {
	s := ""
	for _, n := range w.nodes {
		v := &n.view
		if n.wiped {
			continue
		}
		if !n.wanted {
			s += "removed "
		}
		s += fmt.Sprintf("%s %v %d@%d of %d voters, commit %d@%d", n.id, v.State, v.LastIndex, v.Term, v.Configuration.Voters(), v.CommitIndex, v.log.at(v.CommitIndex).term)
		if n.operatorRequests > 0 {
			s += fmt.Sprintf(", %d requests of the operator", n.operatorRequests)
		}
		if v.State == raft.Leader {
			s += fmt.Sprintf(", %d peers", len(v.Peers))
		}
		s += "; "
	}
	return s
}

// leads returns the leader if all members are in its term.
func (w *world) leads() *node {
	leader := w.leader()
	if leader != nil && w.keepsFault(leader) {
		return nil
	}
	for _, n := range w.members() {
		if leader == nil || !n.up || n.view.Term != leader.view.Term || n != leader && n.view.State == raft.Leader {
			return nil
		}
	}
	return leader
}

// hasWantedMembers reports whether exactly the wanted servers are voters, all of them know that,
// and each server with a damaged disk is replaced.
func (w *world) hasWantedMembers() bool {
	if w.survivors != nil {
		return true
	}
	if slices.ContainsFunc(w.nodes, func(n *node) bool { return n.dead && !n.wiped }) {
		return false
	}
	wanted := w.wanted()
	for _, n := range wanted {
		c := n.view.Configuration
		if len(c.Members) != len(wanted) || slices.ContainsFunc(wanted, func(o *node) bool { return !c.IsVoter(o.id) }) {
			return false
		}
	}
	return true
}

// allAnswered reports whether removed servers know that they are removed, the leader no longer
// sends to them, and no request waits for an answer.
func (w *world) allAnswered() bool {
	if slices.ContainsFunc(w.members(), w.clients.waits) {
		return false
	}
	leader := w.leads()
	if leader == nil || len(leader.view.Peers) != len(leader.view.Configuration.Members)-1 {
		return false
	}
	if w.survivors != nil {
		return !slices.ContainsFunc(w.survivors, func(n *node) bool { return n.operatorRequests > 0 })
	}
	return !slices.ContainsFunc(w.nodes, func(n *node) bool {
		return !n.wiped && (n.operatorRequests > 0 || !n.wanted && w.canBeTold(n) && n.view.RemovedAt == 0)
	})
}

// canBeTold reports whether a removed server knows a member that it can ask. If all its peers were
// replaced while it was away, it knows none, and disturbs no member.
func (w *world) canBeTold(n *node) bool {
	return slices.ContainsFunc(w.wanted(), func(m *node) bool { return n.view.Configuration.IsVoter(m.id) })
}

func (w *world) converged() bool {
	leader := w.leads()
	return leader != nil && !slices.ContainsFunc(w.members(), func(n *node) bool {
		v := &n.view
		return v.LastApplied != leader.view.LastIndex || v.LastIndex != leader.view.LastIndex || n.model.durable.last() != v.LastIndex
	})
}

// mustSucceed repeats an operation until it succeeds.
func (w *world) mustSucceed(limit int64, kind operationKind, n *node) {
	succeeded := false
	var try func()
	try = func() {
		op := &operation{kind: kind, key: w.clients.drawKey(), node: n}
		if leader := w.leads(); kind == opSet && leader != nil {
			op.node = leader
		}
		w.clients.ask(op, func(op *operation) {
			if succeeded = op.outcome == done; !succeeded {
				w.at(tickPeriod, try)
			}
		})
	}
	try()
	goal := "a write succeeds"
	if kind == opGet {
		goal = "a read succeeds on " + string(n.id)
	}
	w.waitUntil(limit, goal, func() bool { return succeeded })
}

// checkQuiet checks that the cluster stays quiet, and once more after an old message disturbed it:
// a request from the time of the faults that reaches a server of a later term only now has a reply
// that ends the leader's term. No rule of Raft can know how old a message is. Few are in flight,
// so this ends.
func (w *world) checkQuiet() {
	for !w.quiet() {
		w.waitUntil(w.now+w.recoveryTime(), "one leads again after an old message, and all have applied the same", w.converged)
	}
}

// quiet checks that a healthy cluster elects no leader and sends little, and that removed servers
// send nothing. It returns false if an old message ended the leader's term. An old message of a
// leader may wake up a removed server, which then asks that leader for read indexes, and looks for
// another one when it hears no more.
func (w *world) quiet() bool {
	term, asked := w.leads().view.Term, w.network.readIndexCalls
	before, members := make([]int, len(w.nodes)), w.members()
	for k, n := range w.nodes {
		before[k] = n.calls
		if n.snapshots != nil { // chunks that are being read will be sent
			before[k] += n.snapshots.outgoing.unfinished()
		}
	}
	began := w.now
	span := 5 * electionTicks * tickPeriod
	w.runUntil(w.now + span)
	if leader := w.leads(); leader == nil || leader.view.Term != term {
		if w.network.lateAt >= began-2*tickPeriod {
			return false
		}
		fail(liveness, "without faults, the leader changes: %s", w.describe())
	}
	// The leader calls each other server every five ticks, and once for each read index.
	rounds, sent, peers := int(span/tickPeriod)/5+1+w.network.readIndexCalls-asked, 0, len(w.leads().view.Peers)
	for k, n := range w.nodes {
		switch calls := n.calls - before[k]; {
		case w.keepsFault(n):
		case slices.Contains(members, n):
			sent += calls
		case !n.wiped && calls > 0 && w.canBeTold(n) && n.leaderHeardAt < began-longest:
			fail(liveness, "%v, which was removed, makes %d calls", n, calls)
		}
	}
	if sent > 2*rounds*peers {
		fail(liveness, "without faults, %d servers make %d calls in %d ms", peers+1, sent, span/millisecond)
	}
	if !w.converged() {
		fail(liveness, "without faults, servers diverge: %s", w.describe())
	}
	return true
}

// checkTransfer: in a healthy cluster, a leadership transfer takes at most an election timeout
// (thesis §3.10). All servers hear from the leader, so they vote only because the candidate says
// that the leader wants the election.
func (w *world) checkTransfer() {
	members, leader := w.members(), w.leads()
	to := members[w.rand.IntN(len(members))]
	if to == leader {
		return
	}
	w.note("operator transfers from", leader, uint64(to.place+1))
	w.ask(leader, func(done func(error)) { leader.replica.TransferLeadership(to.id, done) }, func(err error) {
		if err != nil {
			fail(liveness, "%v does not transfer its leadership to %v: %v", leader, to, err)
		}
	})
	w.waitUntil(w.now+electionTicks*tickPeriod, "the chosen server leads", func() bool { return w.leads() == to && leader.operatorRequests == 0 })
	w.waitUntil(w.now+second, "all members have applied the new leader's first entry", w.converged)
}
