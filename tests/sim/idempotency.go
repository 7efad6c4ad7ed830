package sim

import (
	"fmt"
	"sync"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file simulates keyed writes, which are writes with an idempotency key. A client retries such a
// write under the same key, and checks_keyed.go checks the results.
//
// The store remembers the results of the most recent keyed writes, and replays a result when it sees a
// retry. A write may also carry a position, which is an index that was committed before the first
// attempt. The position lets the store reject a retry that comes after it has forgotten the result.

// keyedWrites records all keyed writes of a run.
type keyedWrites struct {
	writes     []*keyedWrite
	executions []raft.Index // the indexes at which a keyed write took effect, or failed its condition
}

// keyedWrite is a write with an idempotency key. Each attempt is a separate operation.
type keyedWrite struct {
	name    string // the idempotency key, which also names the write in failures
	request kvstore.Idempotency
	sentAt  int64 // the virtual time of the first attempt

	// calledAt and returnedAt are the times of the first attempt and of the final result, on the
	// clients' logical clock. While the client has no final result, returnedAt is 0.
	calledAt, returnedAt int64
	clientResult         kvstore.Result // the final result

	// The remaining fields describe the write's latest execution. Only a write without a position
	// may be executed more than once.
	index          raft.Index
	ordinal        int // the execution's number among all keyed executions, from 1; 0 if never executed
	executedResult kvstore.Result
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
func (cs *clients) drawHasIdempotencyKey() bool {
	p := &cs.w.profile
	raised := newestConfiguration(cs.w.checker.configurations).Version >= kvstore.IdempotencyVersion
	if p.hasMixedVersions() && !raised {
		return false
	}
	return cs.w.rand.perMille(p.keyedShare)
}

// beginKeyed chooses the key, value, condition and position that all attempts of a write share. It
// then sends the first attempt.
func (cs *clients) beginKeyed(op *operation) {
	w := cs.w
	write := op.keyed
	cs.clock++
	write.name = fmt.Sprintf("i%d", cs.clock)
	write.calledAt = cs.clock
	write.sentAt = w.now
	if op.kind == opSet {
		op.value = write.name
	}
	if w.rand.oneIn(keyedConditionOneIn) {
		op.conditional, op.ifIndex = true, cs.seenKeyIndex[op.key]
	}
	write.request.ID = kvstore.NewRequestID(write.name, op.operations())
	write.request.Window = uint32(w.profile.rememberedKeyed)
	hasPosition := !w.rand.oneIn(noPositionOneIn)
	if hasPosition {
		write.request.Position, write.request.HasPosition = cs.highestSeen, true
	}
	cs.keyed.writes = append(cs.keyed.writes, write)
	cs.attemptKeyed(op, maxKeyedAttempts)
}

// attemptKeyed sends attempts until the write has a final result or no attempts are left. An attempt
// that times out is not cancelled, and some attempts are duplicated. Copies of the write therefore
// keep arriving after the client has begun its next operation.
func (cs *clients) attemptKeyed(op *operation, attemptsLeft int) {
	w := cs.w
	// The client goes on when the attempt ends or times out, whichever happens first.
	next := sync.OnceFunc(func() {
		hasFinalResult := op.keyed.returnedAt > 0
		if hasFinalResult || attemptsLeft == 1 {
			cs.scheduleOperation(op.client)
			return
		}
		w.schedule(w.rand.exponential(keyedRetryDelay), func() { cs.attemptKeyed(op, attemptsLeft-1) })
	})
	cs.sendKeyed(*op, next)
	w.schedule(w.profile.clientTimeout, next)
	if w.rand.oneIn(keyedCopyOneIn) {
		sendCopy := func() { cs.sendKeyed(*op, func() {}) } // No client waits for the copy.
		w.schedule(w.rand.exponential(w.profile.keyedCopyDelay), sendCopy)
	}
}

// sendKeyed sends one attempt, either straight to a server or through a server's retry loop (see
// serverretries.go). It takes op by value, because each attempt needs an operation of its own.
func (cs *clients) sendKeyed(op operation, then func()) {
	w := cs.w
	if w.faultsEnded {
		return
	}
	op.node = cs.drawServerForWrite(op.client)
	send := cs.submit
	if w.rand.perMille(w.profile.serverRetryShare) {
		op.serverRetried = &serverRetriedWrite{}
		send = cs.submitWithServerRetries
	}
	send(&op, func(*operation) { then() })
}

// recordResult records the first result that reaches the client as the final result, which ends the
// retries. Even StalePosition is final, because a retry would get it again. UnknownSession is not: it
// says only that the store has evicted the session of a server that retried this attempt.
func (write *keyedWrite) recordResult(op *operation) {
	if write.returnedAt == 0 && op.result.Outcome != kvstore.UnknownSession {
		write.returnedAt = op.returnedAt
		write.clientResult = op.result
		write.clientResult.Replayed = false // A replay must equal the original result in all else.
	}
}
