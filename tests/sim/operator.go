package sim

import (
	"errors"
	"slices"

	"dbdb/raft"
)

// This file simulates the operator, who adds, removes and replaces servers and transfers the
// leadership at random times. By the end of a run, the members must be the servers that the
// operator wants.

// wantedNodes returns the servers that the operator wants as members.
func (w *world) wantedNodes() []*node {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return !n.wanted })
}

// beginReconciling starts reconcileMembers, unless it is already running.
func (w *world) beginReconciling() {
	if !w.reconciling {
		w.reconciling = true
		w.schedule(0, w.reconcileMembers)
	}
}

// reconcileMembers runs periodically. It compares the leader's configuration with the servers that
// the operator wants, and requests one missing change.
func (w *world) reconcileMembers() {
	if w.survivors != nil {
		return
	}
	w.schedule(w.rand.between(10, 100)*millisecond, w.reconcileMembers)
	w.replaceUnrecoverable()
	leader := w.leader()
	if leader == nil {
		return
	}
	isMember := func(n *node) bool {
		_, found := leader.view.Configuration.Member(n.id)
		return found
	}
	missing := slices.IndexFunc(w.nodes, func(n *node) bool { return n.wanted && !isMember(n) })
	unwanted := slices.IndexFunc(w.nodes, func(n *node) bool { return !n.wanted && isMember(n) })
	switch {
	case missing >= 0:
		w.add(leader, w.nodes[missing])
	case unwanted >= 0:
		w.remove(leader, w.nodes[unwanted])
	case !w.faultFree && w.rand.oneIn(20):
		// Adding a server that is already a member must be harmless.
		w.add(leader, drawFrom(w.rand, w.wantedNodes()...))
	}
}

// replaceUnrecoverable replaces each server that can never start again, once its removal is
// committed.
func (w *world) replaceUnrecoverable() {
	for _, n := range w.nodes {
		if n.unrecoverable && !n.wiped && !w.check.isMember(n.id) {
			w.marks.hit(markCorruptedReplaced)
			w.wipe(n)
		}
	}
}

// changeMembers sends up to three random requests at once to one server, usually the leader.
func (w *world) changeMembers() {
	n := w.leader()
	if n == nil || w.rand.oneIn(10) {
		n = w.anyNode()
	}
	for range drawFrom(w.rand, 1, 1, 1, 2, 3) {
		if n.up {
			w.changeOnce(n)
		}
	}
}

// changeOnce sends one random request to the server at. The request transfers the leadership,
// removes an unknown server, adds a removed server again, or removes a member. A removed member
// may be marked for replacement.
func (w *world) changeOnce(at *node) {
	members := w.wantedNodes()
	mayRemove := len(members) > 1 && w.profile.maxCorrupted == 0
	switch k := w.rand.IntN(100); {
	case k < 20:
		w.transfer(at)
	case k < 25:
		removeUnknown := func(done func(error)) { at.replica.RemoveServer("unknown.1", done) }
		w.sendOperatorRequest(at, removeUnknown, func(err error) {
			if err == nil {
				fail(trueResults, "%v has removed a server that does not exist", at)
			}
		})
	case k < 50:
		cannotRejoin := func(n *node) bool { return n.wanted || n.wiped || n.toBeReplaced }
		removed := slices.DeleteFunc(slices.Clone(w.nodes), cannotRejoin)
		if len(removed) > 0 {
			again := drawFrom(w.rand, removed...)
			again.wanted = true
			w.add(at, again)
		}
	case k < 65 && mayRemove && len(w.nodes) < w.profile.maxNodes():
		n := drawFrom(w.rand, members...)
		n.wanted = false
		n.toBeReplaced = true
		w.remove(at, n)
	case k >= 65 && mayRemove:
		n := drawFrom(w.rand, members...)
		if at.wanted && w.rand.oneIn(3) {
			n = at
		}
		n.wanted = false
		w.remove(at, n)
		if w.rand.oneIn(4) && at.up {
			w.remove(at, n)
		}
	}
}

// wipe erases the disk of a removed server, and starts a new server on its machine. The removal
// must be committed first, because the cluster would otherwise lose a voter.
func (w *world) wipe(n *node) {
	// In the recovery phase, the operator replaces only servers that cannot start, and only if all
	// servers are meant to recover.
	allowed := !w.faultFree || (n.unrecoverable && w.survivors == nil)
	if n.wiped || !allowed || len(w.nodes) == w.profile.maxNodes() {
		return
	}
	w.traceEvent("IS WIPED", n)
	if n.up {
		n.crash(crashAnytime)
	}
	w.replaceMachine(n)
}

// replaceMachine retires n, and starts a new server with an empty disk on n's machine.
func (w *world) replaceMachine(n *node) {
	n.generation++ // cancels any scheduled restart
	n.wiped = true
	replacement := newNode(w, len(w.nodes), n.name)
	replacement.wanted = true
	w.nodes = append(w.nodes, replacement)
	w.clients.open = append(w.clients.open, nil)
	w.marks.hit(markWiped)
	replacement.start()
}

// sendOperatorRequest sends an operator's request to n, and passes the result to onResult. The request must get
// exactly one result, unless n crashes.
func (w *world) sendOperatorRequest(n *node, request func(done func(error)), onResult func(error)) {
	results := 0
	n.operatorRequests++
	n.handleInput(func() {
		request(func(err error) {
			results++
			if results > 1 {
				fail(respondsOnce, "%v answers the operator twice", n)
			}
			n.operatorRequests--
			onResult(err)
		})
	})
	if n.up && n.operatorRequests > 1 {
		w.marks.hit(markChangeWaits)
	}
}

// isExpectedError reports whether err is an error that any operator request may return, or is in others.
func isExpectedError(err error, others ...error) bool {
	expected := append(others, raft.ErrNotLeader, raft.ErrConfigurationBusy, raft.ErrOutcomeUnknown, raft.ErrStopped)
	return slices.ContainsFunc(expected, func(target error) bool { return errors.Is(err, target) })
}

func (w *world) add(leader, n *node) {
	w.onAdd(n)
	w.hashEvent("is asked to add", leader, uint64(n.place+1))
	w.printf("operator asks: add %v at %v", n, leader)
	w.recorder.write("add %v at %v", n, leader)
	w.sendOperatorRequest(leader, func(done func(error)) { leader.replica.AddLearner(n.member(), done) }, func(err error) {
		if err != nil && !isExpectedError(err) {
			fail(trueResults, "adding %v ends in %v", n, err)
		}
	})
}

func (w *world) remove(leader, n *node) {
	w.hashEvent("is asked to remove", leader, uint64(n.place+1))
	w.printf("operator asks: remove %v at %v", n, leader)
	w.recorder.write("remove %v at %v", n, leader)
	w.sendOperatorRequest(leader, func(done func(error)) { leader.replica.RemoveServer(n.id, done) }, func(err error) {
		w.onRemovalResult(leader, n, err)
	})
}

// onRemovalResult checks the result of a request to remove n, and wipes n if it is to be replaced. An
// operator wipes a machine after success or ErrUnknownMember, so both results must reflect a
// committed configuration.
func (w *world) onRemovalResult(leader, n *node, err error) {
	switch {
	case err == nil, errors.Is(err, raft.ErrUnknownMember):
		w.check.checkStep(leader) // The checker may not have seen the commit of the removal yet.
		confs := w.check.configurationsUpTo(leader.replica.Raft().Status().CommitIndex)
		if len(confs) > 0 {
			latest := confs[len(confs)-1]
			if _, member := latest.Member(n.id); member {
				fail(trueResults, "%v says of the removal of %v: %v; the configuration at %d, which is committed, has it",
					leader, n, err, latest.index)
			}
		}
		if n.toBeReplaced && !w.check.isMember(n.id) {
			w.schedule(w.rand.between(0, 200)*millisecond, func() { w.wipe(n) })
		}
	case !isExpectedError(err, raft.ErrLastVoter):
		fail(trueResults, "removing %v ends in %v", n, err)
	}
}

// transfer asks n to transfer its leadership. The target is either left to n, or is a random
// server, which may be unable to lead.
func (w *world) transfer(n *node) {
	to := raft.NodeID("")
	if w.rand.IntN(3) > 0 {
		target := w.anyNode()
		to = target.id
		w.recorder.write("transfer to %v at %v", target, n)
	}
	w.traceEvent("is asked to transfer its leadership", n)
	requestedAt := n.ticks
	n.transferTicks = append(n.transferTicks, requestedAt)
	w.sendOperatorRequest(n, func(done func(error)) { n.replica.TransferLeadership(to, done) }, func(err error) {
		k := slices.Index(n.transferTicks, requestedAt)
		n.transferTicks = slices.Delete(n.transferTicks, k, k+1)
		switch leads := n.replica.Raft().State() == raft.Leader; {
		case err == nil && leads && to != n.id:
			fail(trueResults, "%v says that it has transferred its leadership, and leads", n)
		case err == nil && !leads:
			w.marks.hit(markTransferDone)
		case err != nil && !isExpectedError(err, raft.ErrNoTransfer, raft.ErrUnknownMember):
			fail(trueResults, "a transfer ends in %v", err)
		}
	})
}

// checkTransferEnds checks that every leadership transfer succeeds or fails in time (thesis §3.10).
func (n *node) checkTransferEnds() {
	if len(n.transferTicks) == 0 || n.inLargeBatch() {
		return
	}
	// The operator may have to wait for ten election timeouts, plus the delay of a batch.
	limit := 10*n.w.profile.raft.ElectionTicks + 5
	if waited := n.ticks - n.transferTicks[0]; waited > limit {
		failProgress(transferEnds, "%v has not answered after %d ticks", n, waited)
	}
}
