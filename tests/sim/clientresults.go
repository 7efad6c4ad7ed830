package sim

import (
	"errors"
	"slices"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file handles the results that servers return for the clients' reads and writes. Every result
// is checked, even if its client has given up. A client learns the outcome only if it still waits.

// onWriteResult checks the result of a write. If the client is still waiting, onWriteResult tells it
// the outcome and calls then.
func (c *clients) onWriteResult(op *operation, res replica.Result, err error, then func(*operation)) {
	switch {
	case err == nil && c.w.check.isStopped: // The checks are off, but the client still needs its result.
		op.result, err = kvstore.DecodeResult(res.Index, res.Value)
	case err == nil:
		c.checkDone(op, res)
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrBusy), errors.Is(err, raft.ErrStopped):
		c.recordRejection(op)
	case errors.Is(err, raft.ErrOutcomeUnknown):
		op.unknown = true
		c.w.marks.hit(markOutcomeUnknown)
	default:
		fail(trueResults, "a write ends in %v", err)
	}
	waiting := c.recordReturn(op)
	if !waiting {
		return // The client has given up, so it never learns the outcome.
	}
	switch {
	case err == nil:
		c.recordAcknowledgedWrite(op, res)
		op.node.mayCrash(crashAfterAck)
	case !op.unknown:
		op.outcome = outcomeRejected
		c.leaderHints[op.client] = c.guessLeader(op.node)
	}
	c.finish(op, then)
}

// recordAcknowledgedWrite records what a waiting client learns from the acknowledgement of its write.
func (c *clients) recordAcknowledgedWrite(op *operation, res replica.Result) {
	op.rawResult = &res
	c.learnFromResult(op)
	// A TTL counts from the first attempt, because a retry may only replay that attempt's result.
	firstSentAt := c.commands[op.sum].op.sentAt
	if op.keyed != nil {
		op.keyed.recordResult(op)
		firstSentAt = op.keyed.sentAt
	}
	if op.ttl > 0 && op.result.Outcome == kvstore.Done {
		c.recordTTLPromise(op.result.Index, firstSentAt, op.ttl)
	}
	c.writes++
	c.recordKnown(op, res.Index)
	c.leaderHints[op.client] = op.node.place
}

// checkDone checks the acknowledgement of a write, and stores its result in op. The command must
// have been committed at the reported index and term, after the request was sent. No other write
// may be acknowledged at that index, and the result must be the state machine's.
func (c *clients) checkDone(op *operation, res replica.Result) {
	committed := c.w.check.committed
	if res.Index == 0 || res.Index > raft.Index(len(committed)) {
		fail(trueResults, "%v says that a write is done at %d, which is not committed", op.node, res.Index)
	}
	entry := committed[res.Index-1]
	if entry.sum != op.sum || entry.term != res.Term || entry.kind != raft.EntryCommand {
		fail(trueResults,
			"%v tells a client that its write is done at %d@%d, but the committed entry %d@%d holds another request",
			op.node, res.Index, res.Term, res.Index, entry.term)
	}
	commit := c.effectAt(res.Index)
	if commit == nil || commit.at < op.calledAt {
		fail(trueResults, "%v says that a write is done at %d, which was committed before the request",
			op.node, res.Index)
	}
	if c.doneAt[res.Index] != nil {
		fail(trueResults, "%v says of two writes that they are done at %d", op.node, res.Index)
	}
	c.doneAt[res.Index] = op
	result, err := kvstore.DecodeResult(res.Index, res.Value)
	applied, known := c.results[res.Index]
	if err != nil || !known || result != applied {
		fail(trueResults, "%v answers a write at %d with %q; the result was %v",
			op.node, res.Index, res.Value, applied)
	}
	op.result = result
}

// guessLeader returns the place of the server to try after n has rejected a write. That is the
// leader that n knows, or a random server if n knows no leader.
func (c *clients) guessLeader(n *node) int {
	if leader := n.replica.Raft().Status().Leader; leader != "" {
		return c.w.find(leader).place
	}
	return c.w.anyNode().place
}

// onReadResult runs when the replica allows or rejects a read. It reads the key from the server's
// store at that moment, and checks that the store is not stale.
func (c *clients) onReadResult(op *operation, err error, then func(*operation)) {
	var index raft.Index // This is the index of the write that set the key, or 0 if the key is absent.
	switch {
	case err == nil:
		n := op.node
		var value string
		value, index, _ = n.store.Get(op.key)
		if index > 0 {
			op.value = value
		}
		if n.replica.LastApplied() < op.minIndex && !c.w.check.isStopped {
			op.outcome = outcomeDone // The playground then shows the client with its stale value.
			fail(noStaleRead, "%v serves %q at index %d, but %q had returned index %d before that read began",
				n, op, n.replica.LastApplied(), op.minIndexBy, op.minIndex)
		}
		if n.view.State != raft.Leader {
			c.w.marks.hit(markFollowerRead)
		}
		c.keyIndex[op.key] = index
	case errors.Is(err, raft.ErrNoLeader), errors.Is(err, raft.ErrBusy), errors.Is(err, raft.ErrStopped):
		op.outcome = outcomeRejected
	default:
		fail(trueResults, "a read ends in %v", err)
	}
	waiting := c.recordReturn(op)
	if !waiting {
		return
	}
	if err == nil {
		op.outcome = outcomeDone
		c.recordKnown(op, index)
		c.reads++
	}
	c.finish(op, then)
}

// recordReturn records that the server has completed op, and reports whether the client is still
// waiting. A server must complete an operation only once.
func (c *clients) recordReturn(op *operation) bool {
	if op.answered {
		fail(respondsOnce, "%v answers an operation twice", op.node)
	}
	op.answered = true
	if !op.finished {
		c.clock++
		op.returnedAt = c.clock
	}
	return !op.finished
}

// recordKnown records that the result of op has shown index i to a client. A read that begins later
// is stale if its server has not applied that index.
func (c *clients) recordKnown(op *operation, i raft.Index) {
	if i > c.lastKnown {
		c.lastKnown, c.lastKnownBy = i, op
	}
}

// disconnect forgets the operations that are waiting at n, because n's process has ended.
func (c *clients) disconnect(n *node) { c.open[n.place] = nil }

// isWaitingFor reports whether any operation is waiting for a result from n.
func (c *clients) isWaitingFor(n *node) bool {
	return slices.ContainsFunc(c.open[n.place], func(op *operation) bool { return !op.answered })
}

// checkAllAnswered checks that a server that stops in an orderly way leaves no operation waiting.
func (c *clients) checkAllAnswered(n *node) {
	if c.isWaitingFor(n) {
		failProgress(resultsAtStop, "%v stops and does not answer a client", n)
	}
}
