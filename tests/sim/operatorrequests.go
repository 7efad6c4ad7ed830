package sim

import (
	"errors"
	"slices"

	"dbdb/raft"
)

// This file sends the operator's requests to a server, and checks their results. Each request must get
// one result, and the result must be true. operator.go decides which requests to send.

// sendOperatorRequest calls request as an input of server n, and passes the request's result to
// onResult. The request must get exactly one result, unless n crashes.
func (w *world) sendOperatorRequest(n *node, request func(done func(error)), onResult func(error)) {
	results := 0
	n.process.operatorRequests++
	n.handleInput(func() {
		request(func(err error) {
			results++
			if results > 1 {
				fail(respondsOnce, "%v answers the operator twice", n)
			}
			n.process.operatorRequests--
			onResult(err)
		})
	})
	if n.up && n.process.operatorRequests > 1 {
		w.marks.hit(markChangeWaits)
	}
}

// isExpectedError reports whether err is in others, or is an error that any request of the operator may
// return during faults.
func isExpectedError(err error, others ...error) bool {
	expected := append(others, raft.ErrNotLeader, raft.ErrConfigurationBusy, raft.ErrOutcomeUnknown, raft.ErrStopped)
	return slices.ContainsFunc(expected, func(target error) bool { return errors.Is(err, target) })
}

// requestAdd asks leader to add n as a learner. The leader promotes n by itself once n has caught up. The
// operator may be wrong about who leads, and the request is then rejected.
func (w *world) requestAdd(leader, n *node) {
	w.onAdd(n) // A scenario may want to delay the promotion.
	w.hashEvent("is asked to add", leader, uint64(n.number()))
	w.printf("operator asks: add %v at %v", n, leader)
	w.recorder.write("add %v at %v", n, leader)
	request := func(done func(error)) { leader.replica.AddLearner(n.member(), done) }
	w.sendOperatorRequest(leader, request, func(err error) {
		if err != nil && !isExpectedError(err) {
			fail(trueResults, "adding %v ends in %v", n, err)
		}
	})
}

// requestRemoval asks leader to remove n.
func (w *world) requestRemoval(leader, n *node) {
	w.hashEvent("is asked to remove", leader, uint64(n.number()))
	w.printf("operator asks: remove %v at %v", n, leader)
	w.recorder.write("remove %v at %v", n, leader)
	request := func(done func(error)) { leader.replica.RemoveServer(n.id, done) }
	w.sendOperatorRequest(leader, request, func(err error) { w.onRemovalResult(leader, n, err) })
}

// onRemovalResult checks the result of a request to remove n, and wipes n if it is to be replaced. An
// operator wipes a machine after success or ErrUnknownMember, so both results must reflect a
// committed configuration.
func (w *world) onRemovalResult(leader, n *node, err error) {
	switch {
	case err == nil, errors.Is(err, raft.ErrUnknownMember):
		w.checker.checkStep(leader) // The checker may not have seen the commit of the removal yet.
		commit := leader.replica.Raft().Status().CommitIndex
		latest := newestConfiguration(w.checker.configurationsUpTo(commit))
		if latest.has(n.id) {
			fail(trueResults, "%v says of the removal of %v: %v; the configuration at %d, which is committed, has it",
				leader, n, err, latest.index)
		}
		// A configuration that this leader does not know may have added n again.
		if n.toBeReplaced && !w.checker.isMember(n.id) {
			w.schedule(w.rand.between(0, 200)*millisecond, func() { w.wipeIfAllowed(n) })
		}
	case !isExpectedError(err, raft.ErrLastVoter):
		fail(trueResults, "removing %v ends in %v", n, err)
	}
}

// requestTransfer asks n to transfer its leadership. The target is either left to n, or is a random
// server, which may be unable to lead.
func (w *world) requestTransfer(n *node) {
	var to raft.NodeID // An empty ID lets n choose the target.
	if w.rand.twoInThree() {
		target := w.anyNode()
		to = target.id
		w.recorder.write("transfer to %v at %v", target, n)
	}
	w.traceEvent("is asked to transfer its leadership", n)
	requestedAt := n.process.ticks
	n.process.transferTicks = append(n.process.transferTicks, requestedAt)
	request := func(done func(error)) { n.replica.TransferLeadership(to, done) }
	w.sendOperatorRequest(n, request, func(err error) {
		k := slices.Index(n.process.transferTicks, requestedAt)
		n.process.transferTicks = slices.Delete(n.process.transferTicks, k, k+1)
		leads := n.replica.Raft().State() == raft.Leader
		switch {
		case err == nil && leads && to != n.id: // Only a transfer to n itself may leave n the leader.
			fail(trueResults, "%v says that it has transferred its leadership, and leads", n)
		case err == nil && !leads:
			w.marks.hit(markTransferDone)
		case err != nil && !isExpectedError(err, raft.ErrNoTransfer, raft.ErrUnknownMember):
			fail(trueResults, "a transfer ends in %v", err)
		}
	})
}

// transferElectionTimeouts is how many election timeouts the result of a leadership transfer may take.
const transferElectionTimeouts = 10

// checkTransferEnds checks that every leadership transfer succeeds or fails in time (thesis §3.10). A
// server in a large batch is exempt, because the simulator withholds its Flush.
func (n *node) checkTransferEnds() {
	if len(n.process.transferTicks) == 0 || n.inLargeBatch() {
		return
	}
	const ticksForDelayedFlush = 5
	limit := transferElectionTimeouts*n.w.profile.raft.ElectionTicks + ticksForDelayedFlush
	oldestRequestAt := n.process.transferTicks[0]
	waited := n.process.ticks - oldestRequestAt
	if waited > limit {
		failProgress(transferEnds, "%v has not answered after %d ticks", n, waited)
	}
}
