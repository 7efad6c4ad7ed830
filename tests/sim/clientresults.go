package sim

import (
	"errors"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file handles the results that servers return for the clients' reads and writes. Every result
// is checked, even if its client has given up. A client learns the outcome only if it still waits.
// The argument then is what the client does next (see submit).

// onWriteResult checks the result of a write. If the client is still waiting, onWriteResult tells it
// the outcome and calls then.
func (cs *clients) onWriteResult(op *operation, res replica.Result, err error, then func(*operation)) {
	switch {
	case err == nil && cs.w.checker.isStopped: // The checks are off, but the client still needs its result.
		op.result, err = kvstore.DecodeResult(res.Index, res.Value)
	case err == nil:
		cs.trackAcknowledgement(op, res)
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrBusy), errors.Is(err, raft.ErrStopped):
		cs.recordRejection(op)
	case errors.Is(err, raft.ErrOutcomeUnknown):
		op.serverSaidUnknown = true
		cs.w.marks.hit(markOutcomeUnknown)
	default:
		fail(trueResults, "a write ends in %v", err)
	}
	waiting := cs.recordResponse(op)
	if !waiting {
		return // The client has given up, so it never learns the outcome.
	}
	switch {
	case err == nil:
		cs.recordAcknowledgedWrite(op, res)
		op.node.mayCrash(crashAfterAck)
	case !op.serverSaidUnknown: // The server has rejected the write.
		op.outcome = outcomeRejected
		cs.presumedLeader[op.client] = cs.guessLeader(op.node)
	}
	cs.endWait(op, then)
}

// recordAcknowledgedWrite records what a waiting client learns from the acknowledgement of its write.
func (cs *clients) recordAcknowledgedWrite(op *operation, res replica.Result) {
	op.rawResult = &res
	cs.learnFromResult(op)
	// A TTL counts from the first attempt, because a retry may only replay that attempt's result.
	firstSentAt := cs.ledger.commands[op.sum].op.sentAt
	if op.keyed != nil {
		op.keyed.recordResult(op)
		firstSentAt = op.keyed.sentAt
	}
	if op.ttl > 0 && op.result.Outcome == kvstore.Done {
		cs.recordTTLPromise(op.result.Index, firstSentAt, op.ttl)
	}
	cs.writes++
	cs.recordSeen(op, res.Index)
	cs.presumedLeader[op.client] = op.node.place
}

// trackAcknowledgement checks and records the acknowledgement of a write, and stores its result in op.
// The command must have been committed at the reported index and term, after the request was sent. No
// other write may be acknowledged at that index, and the result must be the state machine's.
func (cs *clients) trackAcknowledgement(op *operation, res replica.Result) {
	committed := cs.w.checker.committed
	if res.Index == 0 || res.Index > raft.Index(len(committed)) {
		fail(trueResults, "%v says that a write is done at %d, which is not committed", op.node, res.Index)
	}
	entry := committed[res.Index-1]
	if entry.sum != op.sum || entry.term != res.Term || entry.kind != raft.EntryCommand {
		fail(trueResults,
			"%v tells a client that its write is done at %d@%d, but the committed entry %d@%d holds another request",
			op.node, res.Index, res.Term, res.Index, entry.term)
	}
	commit := cs.commitAt(res.Index)
	if commit == nil || commit.at < op.calledAt {
		fail(trueResults, "%v says that a write is done at %d, which was committed before the request",
			op.node, res.Index)
	}
	if cs.ledger.acknowledged[res.Index] != nil {
		fail(trueResults, "%v says of two writes that they are done at %d", op.node, res.Index)
	}
	cs.ledger.acknowledged[res.Index] = op
	result, err := kvstore.DecodeResult(res.Index, res.Value)
	applied, known := cs.ledger.results[res.Index]
	if err != nil || !known || result != applied {
		fail(trueResults, "%v answers a write at %d with %q; the result was %v",
			op.node, res.Index, res.Value, applied)
	}
	op.result = result
}

// guessLeader chooses the server to try after n has rejected a write, and returns its index in
// world.nodes. That server is the leader that n knows, or a random server if n knows no leader.
func (cs *clients) guessLeader(n *node) int {
	if leader := n.replica.Raft().Status().Leader; leader != "" {
		return cs.w.find(leader).place
	}
	return cs.w.anyNode().place
}

// onReadResult runs when the replica allows or rejects a read. If the client is still waiting,
// onReadResult tells it the outcome and calls then.
func (cs *clients) onReadResult(op *operation, err error, then func(*operation)) {
	var index raft.Index
	switch {
	case err == nil:
		index = cs.readFromStore(op)
	case errors.Is(err, raft.ErrNoLeader), errors.Is(err, raft.ErrBusy), errors.Is(err, raft.ErrStopped):
		op.outcome = outcomeRejected
	default:
		fail(trueResults, "a read ends in %v", err)
	}
	waiting := cs.recordResponse(op)
	if !waiting {
		return
	}
	if err == nil {
		op.outcome = outcomeDone
		cs.recordSeen(op, index)
		cs.reads++
	}
	cs.endWait(op, then)
}

// readFromStore reads the key of op from its server's store into op.value, and checks that the store is
// not stale. It returns the index of the write that set the key, or 0 if the key is absent.
func (cs *clients) readFromStore(op *operation) raft.Index {
	n := op.node
	value, index, _ := n.store.Get(op.key)
	if index > 0 {
		op.value = value
	}
	isStale := n.replica.LastApplied() < op.read.minIndex
	if isStale && !cs.w.checker.isStopped {
		op.outcome = outcomeDone // The playground then shows the client with its stale value.
		fail(noStaleRead, "%v serves %q at index %d, but %q had returned index %d before that read began",
			n, op, n.replica.LastApplied(), op.read.minIndexBy, op.read.minIndex)
	}
	if n.view.State != raft.Leader {
		cs.w.marks.hit(markFollowerRead)
	}
	cs.seenKeyIndex[op.key] = index
	return index
}

// recordResponse records that the server has responded to op, and reports whether the client is still
// waiting. A server must respond only once.
func (cs *clients) recordResponse(op *operation) bool {
	if op.serverResponded {
		fail(respondsOnce, "%v answers an operation twice", op.node)
	}
	op.serverResponded = true
	if !op.waitEnded {
		cs.clock++
		op.returnedAt = cs.clock
	}
	return !op.waitEnded
}

// recordSeen records that the result of op has shown index i to a client. A read that begins later
// is stale if its server has not applied that index.
func (cs *clients) recordSeen(op *operation, i raft.Index) {
	if i > cs.highestSeen {
		cs.highestSeen, cs.highestSeenBy = i, op
	}
}
