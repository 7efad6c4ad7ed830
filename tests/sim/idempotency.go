package sim

import (
	"fmt"
	"sync"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file simulates and checks keyed writes, which are writes with an idempotency key.
//
// The store remembers the results of the most recent keyed writes, and replays a result when it
// sees a retry. Older results are evicted, and the floor is the index of the newest evicted result.
// A write may also carry a position, which is an index that was committed before the first attempt.
// The store rejects a write that it does not remember if the position is below the floor, because
// that write may already have been executed.

// keyedWrite is a write with an idempotency key. Each attempt is a separate operation.
type keyedWrite struct {
	name    string // the idempotency key, which also names the write in failures
	request kvstore.Idempotency
	sentAt  int64 // the virtual time of the first attempt

	// calledAt and returnedAt are the times of the first attempt and of the final result, on the
	// clients' logical clock. While the client has no final result, returnedAt is 0.
	calledAt, returnedAt int64
	final                kvstore.Result

	// The remaining fields describe the write's latest execution. Only a write without a position
	// may be executed more than once.
	index   raft.Index
	ordinal int // the execution's number among all keyed executions, from 1; 0 if never executed
	result  kvstore.Result
}

const (
	maxKeyedAttempts = 6
	keyedRetryDelay  = 50 * millisecond // the mean delay before a retry

	keyedConditionOneIn = 3 // One in this many keyed writes has a condition.
	noPositionOneIn     = 5 // One in this many keyed writes has no position.
	keyedCopyOneIn      = 3 // One in this many attempts is sent twice.
)

// drawHasIdempotencyKey decides whether a write gets an idempotency key. In a run with mixed
// versions, clients use no keys until a cluster version that supports them is committed.
func (c *clients) drawHasIdempotencyKey() bool {
	p := &c.w.profile
	mixedVersions := p.raiseEvery != 0
	raised := newestConfiguration(c.w.check.configurations).Version >= kvstore.IdempotencyVersion
	if mixedVersions && !raised {
		return false
	}
	return c.w.rand.perMille(p.keyed)
}

// beginKeyed chooses the key, value, condition and position that all attempts of a write share. It
// then sends the first attempt.
func (c *clients) beginKeyed(op *operation) {
	w := c.w
	write := op.keyed
	c.clock++
	write.name = fmt.Sprintf("i%d", c.clock)
	write.calledAt = c.clock
	write.sentAt = w.now
	if op.kind == opSet {
		op.value = write.name
	}
	if w.rand.oneIn(keyedConditionOneIn) {
		op.conditional, op.ifIndex = true, c.keyIndex[op.key]
	}
	write.request.ID = kvstore.NewRequestID(write.name, op.operations())
	write.request.Window = uint32(w.profile.window)
	if !w.rand.oneIn(noPositionOneIn) {
		write.request.Position, write.request.HasPosition = c.lastKnown, true
	}
	c.keyed = append(c.keyed, write)
	c.retryKeyed(op, maxKeyedAttempts)
}

// retryKeyed sends attempts until the write has a final result or no attempts are left. An attempt
// that times out is not cancelled, and some attempts are duplicated. Copies of the write therefore
// keep arriving after the client has begun its next operation.
func (c *clients) retryKeyed(op *operation, attemptsLeft int) {
	w := c.w
	// The client goes on when the attempt ends or times out, whichever happens first.
	next := sync.OnceFunc(func() {
		if op.keyed.returnedAt > 0 || attemptsLeft == 1 {
			c.scheduleOperation(op.client)
			return
		}
		w.schedule(w.rand.exponential(keyedRetryDelay), func() { c.retryKeyed(op, attemptsLeft-1) })
	})
	c.sendKeyed(*op, next)
	w.schedule(w.profile.clientTimeout, next)
	if w.rand.oneIn(keyedCopyOneIn) {
		sendCopy := func() { c.sendKeyed(*op, func() {}) } // No client waits for the copy.
		w.schedule(w.rand.exponential(w.profile.copyDelay), sendCopy)
	}
}

// sendKeyed sends one attempt, either straight to a server or through a node that retries it (see
// noderetries.go). It takes op by value, because each attempt needs an operation of its own.
func (c *clients) sendKeyed(op operation, then func()) {
	w := c.w
	if w.faultFree {
		return
	}
	op.node = w.nodes[c.leaderHints[op.client]]
	if w.rand.oneIn(strayAttemptOneIn) || !op.node.up {
		op.node = w.anyNode()
	}
	send := c.submit
	if w.rand.perMille(w.profile.accepted) {
		op.accepted = new(acceptedWrite)
		send = c.accept
	}
	send(&op, func(*operation) { then() })
}

// recordResult records the first result that reaches the client as the final result, which ends the
// retries. Every outcome except UnknownSession is final, even StalePosition.
func (write *keyedWrite) recordResult(op *operation) {
	if write.returnedAt == 0 && op.result.Outcome != kvstore.UnknownSession {
		write.returnedAt = op.returnedAt
		write.final = op.result
		write.final.Replayed = false // A replay must equal the original result in all else.
	}
}

// checkKeyed checks the result of the keyed write at index i. It runs once per entry, in log order,
// except for entries that a session has already rejected or deduplicated. It derives the expected
// result from its own list of executions, and shares no code with the store.
func (c *clients) checkKeyed(op *operation, i raft.Index, before keyState, result kvstore.Result) {
	write := op.keyed
	marks := c.w.marks
	// The store remembers only the latest executions, as many as fit in its window.
	evicted := max(0, len(c.executions)-c.w.profile.window)
	var floor raft.Index
	if evicted > 0 {
		floor = c.executions[evicted-1]
	}
	executed := !result.Replayed && result.Outcome != kvstore.StalePosition
	executedBefore := write.ordinal > 0
	if executed && executedBefore && write.request.HasPosition {
		fail(oncePerKey, "%s is executed at %d with %v, and again at %d with %v",
			write.name, write.index, write.result, i, result)
	}

	want := kvstore.Result{Outcome: kvstore.Done, Index: i}
	remembered := write.ordinal > evicted
	switch {
	case remembered:
		want = write.result
		want.Replayed = true
		marks.hit(markReplayed)
		if want.Outcome == kvstore.ConditionFailed {
			marks.hit(markReplayedFailure)
		}
	case write.request.HasPosition && write.request.Position < floor:
		want = kvstore.Result{Outcome: kvstore.StalePosition}
		if executedBefore {
			marks.hit(markStaleAfterEviction)
		}
	case !op.conditionHolds(before):
		want = kvstore.Result{Outcome: kvstore.ConditionFailed, Index: before.index}
	}
	if result != want {
		fail(keyedResult, "%s has the result %v at %d instead of %v; the floor is %d",
			write.name, result, i, want, floor)
	}

	if executed {
		c.executions = append(c.executions, i)
		write.index = i
		write.ordinal = len(c.executions)
		write.result = result
	}
}

// markKeyed records the coverage marks that depend on which server applies a keyed write.
func (n *node) markKeyed(write *keyedWrite, result kvstore.Result) {
	if result.Replayed {
		switch {
		case write.index <= n.loadedIndex:
			n.w.marks.hit(markReplayedAfterRestart)
		case write.index <= n.installedIndex:
			n.w.marks.hit(markReplayedAfterInstall)
		}
	}
	if n.w.profile.raiseEvery > 0 {
		n.w.marks.hit(markKeyedAfterUpgrade)
	}
}

// checkKeyedLinearizable checks that all attempts of a write with a position act as one linearizable
// operation. The write's only execution must lie between the first attempt and the final result,
// and must have produced that result. A write with an unknown outcome is not checked, because it
// may be executed at any later time, or never.
func (c *clients) checkKeyedLinearizable() {
	for _, write := range c.keyed {
		outcomeUnknown := write.returnedAt == 0 || write.final.Outcome == kvstore.StalePosition
		if !write.request.HasPosition || outcomeUnknown {
			continue
		}
		e := c.effectAt(write.index)
		executedInTime := e != nil && write.calledAt <= e.at && e.at <= write.returnedAt
		if !executedInTime || write.final != write.result {
			fail(linearizability, "%s ends in %v, which its execution at %d with %v does not explain",
				write.name, write.final, write.index, write.result)
		}
	}
}
