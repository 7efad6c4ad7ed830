package sim

import (
	"context"
	"fmt"
	"slices"

	"dbdb/kvstore"
	nodesession "dbdb/kvstore/session"
	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file simulates the writes that a server retries for its client. A dbdb server accepts a write,
// and keeps sending it to the leader until the result is known. It does so in a session of its own, so
// that the write takes effect at most once. The simulator runs the production retry loop of package
// kvstore/session for this. The loop stands for the whole retrying server, which is not in world.nodes.

// serverRetries holds the retry loops of a run, and the writes that were given to them.
type serverRetries struct {
	loops  [retryingServers]*nodesession.Client
	writes []*serverRetriedWrite
}

// serverRetriedWrite is a write that a server retries for its client. Each attempt is an operation.
type serverRetriedWrite struct {
	name     string // identifies the write in failures, and is the value of a set
	isKeyed  bool   // whether this write is itself one attempt of a write with an idempotency key
	attempts int    // how many times the loop has tried the write, not counting requests to open a session
	evicted  bool   // whether the latest result said that the store had evicted the loop's session
	timeout  int64  // the timeout for the latest attempt after the faults, which grows (see submit)

	// finished is set once the client has been given either err or result.
	finished bool
	err      error
	result   kvstore.Result

	changedAt []raft.Index // the log indexes at which the write changed the store
}

const (
	// retryingServers is how many servers retry writes. Each has one session, which its clients share.
	retryingServers = 2
	// serverRetryDeadline is how long a server keeps retrying a write while faults are being injected.
	serverRetryDeadline = 5 * second
	// serverRetryPause is how long a server waits before a retry.
	serverRetryPause = 10 * millisecond

	// Before one in this many writes, the retrying server restarts and so loses its session.
	retryLoopRestartOneIn = 50
	// One in this many writes requires that its key has not changed.
	serverRetryConditionOneIn = 4
)

// submitWithServerRetries gives a write to a retry loop. It calls then when the loop returns a result
// or an error to the client. The loop blocks between its attempts, so it runs as a task (see task.go).
func (cs *clients) submitWithServerRetries(op *operation, then func(*operation)) {
	loop := cs.drawRetryLoop(op)
	cmd := cs.beginServerRetried(op)
	cs.w.runTask(serverRetryDeadline, func(t *task) {
		propose := func(_ context.Context, cmd []byte) (replica.Result, error) {
			return cs.sendForRetryLoop(t, op, cmd)
		}
		result, err := loop.Write(t, cmd, propose)
		if t.stopped { // The run is over.
			return
		}
		cs.finishServerRetried(op, result, err)
		then(op)
	})
}

// drawRetryLoop chooses the server that retries a write, and returns its retry loop. Sometimes that
// server restarts first.
func (cs *clients) drawRetryLoop(op *operation) *nodesession.Client {
	k := op.client % retryingServers
	if op.keyed != nil { // With an idempotency key, a client may send each attempt to another server.
		k = cs.w.rand.IntN(retryingServers)
	}
	loops := &cs.serverRetries.loops
	starts := loops[k] == nil || cs.w.rand.oneIn(retryLoopRestartOneIn)
	if starts {
		loops[k] = nodesession.NewClient()
		loops[k].Pause = func(ctx context.Context) bool { return ctx.(*task).pause() } // It waits in virtual time.
	}
	return loops[k]
}

// finishServerRetried records what the retry loop has returned. After the faults have ended, the loop may
// fail only because the store has evicted the session, and the write's result with it.
func (cs *clients) finishServerRetried(op *operation, result replica.Result, err error) {
	w := cs.w
	write := op.serverRetried
	write.finished = true
	write.err = err
	if err == nil {
		// trackAcknowledgement has already checked that the result decodes.
		write.result, _ = kvstore.DecodeResult(result.Index, result.Value)
	}
	if w.faultsEnded {
		w.marks.hit(markAnsweredInTheEnd)
		lostWithSession := err == raft.ErrOutcomeUnknown && write.evicted
		if err != nil && !lostWithSession {
			failProgress(serverRetryGetsResult, "without faults, %s ends in %v", write.name, err)
		}
	}
	w.hashEvent("client is told", op.node, uint64(write.result.Outcome), uint64(write.result.Index))
	w.printf("  client: %v: the retries end %s", op, choose(err == nil, "with a result", "in an error"))
}

// beginServerRetried records a new write for a retry loop, chooses its value and condition, and returns
// its command.
func (cs *clients) beginServerRetried(op *operation) []byte {
	op.serverRetried.name = fmt.Sprintf("a%d", len(cs.serverRetries.writes))
	cs.serverRetries.writes = append(cs.serverRetries.writes, op.serverRetried)
	if op.keyed != nil { // All attempts of a keyed write must keep the same value and condition.
		op.serverRetried.isKeyed = true
		return op.command()
	}
	if op.kind == opSet {
		op.value = op.serverRetried.name
	}
	if cs.w.rand.oneIn(serverRetryConditionOneIn) {
		op.conditional, op.ifIndex = true, cs.seenKeyIndex[op.key]
	}
	return op.command()
}

// sendForRetryLoop sends a command for the retry loop. After the faults have ended, it also waits for
// a leader, as a real server does.
func (cs *clients) sendForRetryLoop(t *task, op *operation, cmd []byte) (replica.Result, error) {
	for {
		res, err := cs.attemptForRetryLoop(t, op, cmd)
		if err != raft.ErrNotLeader || !cs.w.faultsEnded {
			return res, err
		}
		mayRetry := t.pause()
		if !mayRetry {
			return res, err
		}
	}
}

// attemptForRetryLoop sends a command once, and waits for the result. During the faults, it guesses the
// leader as a client does. Afterwards, it sends only to a leader that the recovering servers follow.
func (cs *clients) attemptForRetryLoop(t *task, op *operation, cmd []byte) (replica.Result, error) {
	if t.Err() != nil {
		return replica.Result{}, t.Err()
	}
	attempt := newRetryLoopAttempt(op, cmd)
	if attempt.kind != opOpenSession {
		op.serverRetried.attempts++
	}

	if cs.w.faultsEnded {
		attempt.node = cs.w.establishedLeader()
	} else {
		attempt.node = cs.drawServerForWrite(op.client)
	}
	if attempt.node == nil {
		return replica.Result{}, raft.ErrNotLeader
	}
	cs.register(&attempt, cmd)
	t.await(func(resume func()) {
		cs.submit(&attempt, func(*operation) { resume() })
	})

	neverSent := attempt.calledAt == 0 // The server was down.
	switch {
	case attempt.rawResult != nil:
		op.serverRetried.evicted = attempt.result.Outcome == kvstore.UnknownSession
		return *attempt.rawResult, nil
	case neverSent, attempt.outcome == outcomeRejected: // The attempt certainly had no effect.
		return replica.Result{}, raft.ErrNotLeader
	}
	return replica.Result{}, raft.ErrOutcomeUnknown
}

// newRetryLoopAttempt returns the operation for a command that the retry loop sends on behalf of op. The
// command either opens the loop's session, or is the write with its sequence number in that session.
func newRetryLoopAttempt(op *operation, cmd []byte) operation {
	if slices.Equal(cmd, kvstore.OpenSession()) {
		return operation{client: op.client, kind: opOpenSession, serverRetried: op.serverRetried}
	}
	decoded, _ := kvstore.Decode(cmd) // The retry loop has just encoded cmd, so it decodes.
	attempt := *op
	attempt.session = sessionTag{id: decoded.Session, slot: decoded.Slot, seq: decoded.Seq}
	return attempt
}

// allServerRetriedFinished reports whether the retry loops have returned every write to its client.
func (cs *clients) allServerRetriedFinished() bool {
	isUnfinished := func(write *serverRetriedWrite) bool { return !write.finished }
	return !slices.ContainsFunc(cs.serverRetries.writes, isUnfinished)
}

// checkServerRetried runs at the end of a run. It collects the indexes at which each write changed the
// store. It then checks that the write took effect at most once, and that its result agrees.
func (cs *clients) checkServerRetried() {
	for _, committed := range cs.ledger.commits {
		write := committed.op.serverRetried
		if write != nil && committed.changedStore {
			write.changedAt = append(write.changedAt, committed.index)
		}
	}
	for _, write := range cs.serverRetries.writes {
		if len(write.changedAt) > 1 {
			fail(onceInSession, "%s takes effect at %v", write.name, write.changedAt)
		}
		if write.attempts > 1 {
			cs.w.marks.hit(markServerRetry)
		}
		if !write.resultMatchesEffects() {
			fail(trueResults, "%s takes effect at %v, and its answer is %v %v",
				write.name, write.changedAt, write.result, write.err)
		}
	}
}

// resultMatchesEffects reports whether the write changed the store exactly where its result says so.
// A client without a definite result was promised nothing. A replayed or stale result says that this
// attempt of a keyed write changed nothing.
func (write *serverRetriedWrite) resultMatchesEffects() bool {
	switch {
	case !write.finished, write.err == raft.ErrOutcomeUnknown:
		return true
	case write.result.Replayed, write.result.Outcome == kvstore.StalePosition:
		return write.isKeyed && len(write.changedAt) == 0
	case write.err != nil, write.result.Outcome == kvstore.ConditionFailed:
		return len(write.changedAt) == 0
	}
	reportedIndexes := []raft.Index{write.result.Index}
	return write.result.Outcome == kvstore.Done && slices.Equal(write.changedAt, reportedIndexes)
}
