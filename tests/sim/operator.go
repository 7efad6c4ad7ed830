package sim

import "slices"

// This file simulates the operator, who adds, removes and replaces servers and transfers the
// leadership at random times. By the end of a run, the members must be the servers that the
// operator wants.
//
// The operator first changes what it wants (node.wanted), and then sends a request. That request may
// fail, so reconcileMembers keeps sending requests until the cluster agrees.

// The operator sometimes sends a needless or misdirected request. These constants say how rarely.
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
	if w.onlyQuorumRecovers() {
		return // A change could leave the cluster without a quorum.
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
		w.requestAdd(leader, w.rand.drawFrom(w.wantedNodes()...))
	}
}

// onlyQuorumRecovers reports whether the run is in a recovery phase in which only a chosen quorum of
// the servers is healthy (see survivors.go).
func (w *world) onlyQuorumRecovers() bool { return w.survivors != nil }

// replaceUnrecoverable replaces each server that can never start again, once its removal is
// committed.
func (w *world) replaceUnrecoverable() {
	for _, n := range w.nodes {
		if n.unrecoverable && !n.wiped && !w.checker.isMember(n.id) {
			w.marks.hit(markCorruptedReplaced)
			w.wipeIfAllowed(n)
		}
	}
}

// changeMembers takes up to three random actions at once. All their requests go to one server, which
// is usually the leader.
func (w *world) changeMembers() {
	n := w.leader()
	if n == nil || w.rand.oneIn(askAnyServerOneIn) {
		n = w.anyNode()
	}
	actions := w.rand.drawFrom(1, 1, 1, 2, 3) // A single action is the most likely.
	for range actions {
		if n.up {
			w.takeRandomAction(n)
		}
	}
}

// takeRandomAction draws one of the operator's actions, which sends its requests to receiver. An action
// that is not possible at the moment sends nothing.
func (w *world) takeRandomAction(receiver *node) {
	actions := []struct {
		percent int // The percentages add up to 100.
		take    func(receiver *node)
	}{
		{percent: 20, take: w.requestTransfer},
		{percent: 5, take: w.removeUnknownServer},
		{percent: 25, take: w.addRemovedServer},
		{percent: 15, take: w.replaceRandomMember},
		{percent: 35, take: w.removeRandomMember},
	}
	draw := w.rand.IntN(100)
	for _, action := range actions {
		if draw < action.percent {
			action.take(receiver)
			return
		}
		draw -= action.percent
	}
}

// canRemoveMember reports whether the operator may remove a member. One server must remain, and a run
// with corruption needs all its healthy servers (see mayCorrupt).
func (w *world) canRemoveMember() bool {
	return len(w.wantedNodes()) > 1 && w.profile.maxCorrupted == 0
}

// canCreateNode reports whether the run is still below its limit of servers. Wiped servers count too.
func (w *world) canCreateNode() bool { return len(w.nodes) < w.profile.maxNodes() }

// removeUnknownServer asks for the removal of a server that never existed, which must fail.
func (w *world) removeUnknownServer(receiver *node) {
	request := func(done func(error)) { receiver.replica.RemoveServer("unknown.1", done) }
	w.sendOperatorRequest(receiver, request, func(err error) {
		if err == nil {
			fail(trueResults, "%v has removed a server that does not exist", receiver)
		}
	})
}

// addRemovedServer lets a removed server rejoin with its old disk, if there is such a server.
func (w *world) addRemovedServer(receiver *node) {
	removed := w.nodesWhere(func(n *node) bool { return !n.wanted && !n.wiped && !n.toBeReplaced })
	if len(removed) == 0 {
		return
	}
	n := w.rand.drawFrom(removed...)
	n.wanted = true
	w.requestAdd(receiver, n)
}

// replaceRandomMember removes a member, and marks it for replacement. Once the removal is committed,
// onRemovalResult wipes the member's machine for a new server.
func (w *world) replaceRandomMember(receiver *node) {
	if !w.canRemoveMember() || !w.canCreateNode() {
		return
	}
	n := w.rand.drawFrom(w.wantedNodes()...)
	n.wanted = false
	n.toBeReplaced = true
	w.requestRemoval(receiver, n)
}

// removeRandomMember removes a member. It favors two hard cases: a server that is asked to remove
// itself, and a request that is sent twice.
func (w *world) removeRandomMember(receiver *node) {
	if !w.canRemoveMember() {
		return
	}
	n := w.rand.drawFrom(w.wantedNodes()...)
	if receiver.wanted && w.rand.oneIn(removeSelfOneIn) {
		n = receiver
	}
	n.wanted = false
	w.requestRemoval(receiver, n)
	if w.rand.oneIn(removeTwiceOneIn) && receiver.up {
		w.requestRemoval(receiver, n)
	}
}

// mayWipe reports whether the operator may replace the removed server n by a new server.
func (w *world) mayWipe(n *node) bool {
	switch {
	case n.wiped: // A removal that was requested twice can succeed twice.
		return false
	case !w.canCreateNode():
		return false
	case w.faultsEnded:
		// In the recovery phase, the operator replaces only servers that cannot start, and only if all
		// servers are meant to recover.
		return n.unrecoverable && !w.onlyQuorumRecovers()
	default:
		return true
	}
}

// wipeIfAllowed erases the disk of a removed server and starts a new server on its machine, if mayWipe
// allows it. The removal must be committed first, because the cluster would otherwise lose a voter.
func (w *world) wipeIfAllowed(n *node) {
	if !w.mayWipe(n) {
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
