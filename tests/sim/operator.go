package sim

import "slices"

// This file simulates the operator, who adds, removes and replaces servers and transfers the
// leadership at random times. By the end of a run, the members must be the servers that the
// operator wants.
//
// The operator first changes what it wants (node.wanted), and then sends a request. That request may
// fail, so reconcileMembers keeps sending requests until the cluster agrees. The argument at is the
// server that receives a request.

// The operator sometimes sends a needless or misdirected request. The odds are just choices.
const (
	addMemberAgainOneIn = 20 // reconcileMembers has nothing to do, and adds a member again
	askAnyServerOneIn   = 10 // a request goes to a random server instead of the leader
	removeSelfOneIn     = 3  // a server is asked to remove itself
	removeTwiceOneIn    = 4  // a removal is requested twice
)

// wantedNodes returns the servers that the operator wants as members.
func (w *world) wantedNodes() []*node {
	return w.nodesWhere(func(n *node) bool { return n.wanted })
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
		return // If only a quorum recovers, a change could leave the cluster without a quorum.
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
		w.requestAdd(leader, w.nodes[missing])
	case unwanted >= 0:
		w.requestRemoval(leader, w.nodes[unwanted])
	case !w.faultsEnded && w.rand.oneIn(addMemberAgainOneIn):
		// Adding a server that is already a member must be harmless.
		w.requestAdd(leader, drawFrom(w.rand, w.wantedNodes()...))
	}
}

// replaceUnrecoverable replaces each server that can never start again, once its removal is
// committed.
func (w *world) replaceUnrecoverable() {
	for _, n := range w.nodes {
		if n.unrecoverable && !n.wiped && !w.checker.isMember(n.id) {
			w.marks.hit(markCorruptedReplaced)
			w.wipe(n)
		}
	}
}

// changeMembers sends up to three random requests at once to one server, usually the leader.
func (w *world) changeMembers() {
	n := w.leader()
	if n == nil || w.rand.oneIn(askAnyServerOneIn) {
		n = w.anyNode()
	}
	requests := drawFrom(w.rand, 1, 1, 1, 2, 3) // A single request is the most likely.
	for range requests {
		if n.up {
			w.changeOnce(n)
		}
	}
}

// changeOnce sends one random request to the server at.
func (w *world) changeOnce(at *node) {
	// One server must remain, and a run with corruption needs all its healthy servers (see mayCorrupt).
	mayRemove := len(w.wantedNodes()) > 1 && w.profile.maxCorrupted == 0
	hasSpare := len(w.nodes) < w.profile.maxNodes()
	percentile := w.rand.IntN(100)
	switch {
	case percentile < 20:
		w.requestTransfer(at)
	case percentile < 25:
		w.removeUnknownServer(at)
	case percentile < 50:
		w.addRemovedServer(at)
	case percentile < 65:
		if mayRemove && hasSpare {
			w.replaceRandomMember(at)
		}
	case mayRemove:
		w.removeRandomMember(at)
	}
}

// removeUnknownServer asks for the removal of a server that never existed, which must fail.
func (w *world) removeUnknownServer(at *node) {
	request := func(done func(error)) { at.replica.RemoveServer("unknown.1", done) }
	w.sendOperatorRequest(at, request, func(err error) {
		if err == nil {
			fail(trueResults, "%v has removed a server that does not exist", at)
		}
	})
}

// addRemovedServer lets a removed server rejoin with its old disk, if there is such a server.
func (w *world) addRemovedServer(at *node) {
	removed := w.nodesWhere(func(n *node) bool { return !n.wanted && !n.wiped && !n.toBeReplaced })
	if len(removed) == 0 {
		return
	}
	n := drawFrom(w.rand, removed...)
	n.wanted = true
	w.requestAdd(at, n)
}

// replaceRandomMember removes a member, whose machine onRemovalResult will then give to a new server.
func (w *world) replaceRandomMember(at *node) {
	n := drawFrom(w.rand, w.wantedNodes()...)
	n.wanted = false
	n.toBeReplaced = true
	w.requestRemoval(at, n)
}

// removeRandomMember removes a member. It favors two hard cases: a server that is asked to remove
// itself, and a request that is sent twice.
func (w *world) removeRandomMember(at *node) {
	n := drawFrom(w.rand, w.wantedNodes()...)
	if at.wanted && w.rand.oneIn(removeSelfOneIn) {
		n = at
	}
	n.wanted = false
	w.requestRemoval(at, n)
	if w.rand.oneIn(removeTwiceOneIn) && at.up {
		w.requestRemoval(at, n)
	}
}

// wipe erases the disk of a removed server, and starts a new server on its machine. The removal
// must be committed first, because the cluster would otherwise lose a voter.
func (w *world) wipe(n *node) {
	// In the recovery phase, the operator replaces only servers that cannot start, and only if all
	// servers are meant to recover.
	allowed := !w.faultsEnded || (n.unrecoverable && w.survivors == nil)
	hasSpare := len(w.nodes) != w.profile.maxNodes()
	if n.wiped || !allowed || !hasSpare {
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
	n.generation++ // This cancels any scheduled restart.
	n.wiped = true
	replacement := newNode(w, len(w.nodes), n.name)
	replacement.wanted = true
	w.nodes = append(w.nodes, replacement)
	w.clients.pending = append(w.clients.pending, nil) // No operation is pending at the new server.
	w.marks.hit(markWiped)
	replacement.start()
}
