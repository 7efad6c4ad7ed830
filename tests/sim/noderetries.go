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

// This file simulates accepted writes. A dbdb node accepts a write from its client, and retries the
// write in the node's own session until the result is known. The simulator runs the production
// retry loop of package kvstore/session for this.

// acceptedWrite is a write that a node retries for its client. Each attempt is a separate operation.
type acceptedWrite struct {
	name     string // identifies the write in failures, and is the value of a set
	keyed    bool   // whether this write is itself one attempt of a keyedWrite
	attempts int    // how often the node has tried the write, not counting requests to open a session
	evicted  bool   // whether the latest result said that the node's session had been evicted
	// backoff is the timeout for the latest attempt. It grows with each attempt after the faults
	// have ended.
	backoff int64

	// finished is set once the client has been given either err or result.
	finished bool
	err      error
	result   kvstore.Result

	effects []raft.Index // the log indexes at which the write changed the store
}

const (
	// acceptingNodes is how many nodes accept writes. Each has one session, which its clients share.
	acceptingNodes = 2
	// acceptDeadline is how long a node keeps retrying a write while faults are being injected.
	acceptDeadline = 5 * second
	// acceptPause is how long a node waits before a retry.
	acceptPause = 10 * millisecond

	// Before one in this many writes, the accepting node restarts and so loses its session.
	acceptingRestartOneIn = 50
	// One in this many accepted writes has a condition.
	acceptedConditionOneIn = 4
	// One in this many attempts goes to a random server instead of the presumed leader.
	strayAttemptOneIn = 5
)

// accept has a node accept a write and retry it. It calls then when the node returns a result or
// an error to the client.
func (c *clients) accept(op *operation, then func(*operation)) {
	sessionClient := c.drawAcceptingNode(op)
	cmd := c.encodeAccepted(op)
	c.w.runTask(acceptDeadline, func(t *task) {
		propose := func(_ context.Context, cmd []byte) (replica.Result, error) {
			return c.sendAccepted(t, op, cmd)
		}
		result, err := sessionClient.Write(t, cmd, propose)
		if t.stopped {
			return
		}
		c.finishAccepted(op, result, err)
		then(op)
	})
}

// drawAcceptingNode chooses the node that accepts a write. The simulator models such a node only by
// its session client, which is returned.
func (c *clients) drawAcceptingNode(op *operation) *nodesession.Client {
	k := op.client % acceptingNodes
	if op.keyed != nil { // With an idempotency key, a client may send each attempt to another node.
		k = c.w.rand.IntN(acceptingNodes)
	}
	starts := c.accepting[k] == nil || c.w.rand.oneIn(acceptingRestartOneIn)
	if starts {
		c.accepting[k] = nodesession.NewClient()
		c.accepting[k].Pause = func(ctx context.Context) bool { return ctx.(*task).pause() }
	}
	return c.accepting[k]
}

// finishAccepted records what the retry loop has returned. After the faults have ended, the loop may
// fail only because the store has evicted the session, and the write's result with it.
func (c *clients) finishAccepted(op *operation, result replica.Result, err error) {
	w := c.w
	write := op.accepted
	write.finished = true
	write.err = err
	if err == nil {
		// checkDone has already checked that the result decodes.
		write.result, _ = kvstore.DecodeResult(result.Index, result.Value)
	}
	if w.faultFree {
		w.marks.hit(markAnsweredInTheEnd)
		lostWithSession := err == raft.ErrOutcomeUnknown && write.evicted
		if err != nil && !lostWithSession {
			failProgress(acceptedGetsResult, "without faults, %s ends in %v", write.name, err)
		}
	}
	w.hashEvent("client is told", op.node, uint64(write.result.Outcome), uint64(write.result.Index))
	w.printf("  client: %v: the retries end %s", op, choose(err == nil, "with a result", "in an error"))
}

// encodeAccepted records a new accepted write, chooses its value and condition, and returns its
// command.
func (c *clients) encodeAccepted(op *operation) []byte {
	op.accepted.name = fmt.Sprintf("a%d", len(c.accepted))
	c.accepted = append(c.accepted, op.accepted)
	if op.keyed != nil { // All attempts of a keyed write must keep the same value and condition.
		op.accepted.keyed = true
		return op.command()
	}
	if op.kind == opSet {
		op.value = op.accepted.name
	}
	if c.w.rand.oneIn(acceptedConditionOneIn) {
		op.conditional, op.ifIndex = true, c.keyIndex[op.key]
	}
	return op.command()
}

// sendAccepted sends a command for the retry loop. After the faults have ended, it also waits for
// a leader, as a real node does.
func (c *clients) sendAccepted(t *task, op *operation, cmd []byte) (replica.Result, error) {
	for {
		res, err := c.attemptAccepted(t, op, cmd)
		if err != raft.ErrNotLeader || !c.w.faultFree {
			return res, err
		}
		mayRetry := t.pause()
		if !mayRetry {
			return res, err
		}
	}
}

// attemptAccepted sends a command once, usually to the presumed leader, and waits for the result.
func (c *clients) attemptAccepted(t *task, op *operation, cmd []byte) (replica.Result, error) {
	if t.Err() != nil {
		return replica.Result{}, t.Err()
	}
	attempt := newAcceptedAttempt(op, cmd)
	if attempt.kind != opOpen {
		op.accepted.attempts++
	}

	attempt.node = c.w.nodes[c.leaderHints[op.client]]
	leader := c.w.establishedLeader()
	switch {
	case c.w.faultFree && leader == nil:
		return replica.Result{}, raft.ErrNotLeader
	case c.w.faultFree:
		attempt.node = leader
	case c.w.rand.oneIn(strayAttemptOneIn) || !attempt.node.up:
		attempt.node = c.w.anyNode()
	}
	c.register(&attempt, cmd)
	t.await(func(resume func()) {
		c.submit(&attempt, func(*operation) { resume() })
	})

	neverSent := attempt.calledAt == 0 // The server was down.
	switch {
	case attempt.rawResult != nil:
		op.accepted.evicted = attempt.result.Outcome == kvstore.UnknownSession
		return *attempt.rawResult, nil
	case neverSent, attempt.outcome == outcomeRejected:
		return replica.Result{}, raft.ErrNotLeader
	}
	return replica.Result{}, raft.ErrOutcomeUnknown
}

// newAcceptedAttempt returns the operation for a command that the retry loop sends on behalf of op. The
// command either opens the node's session, or is the write with its place in that session.
func newAcceptedAttempt(op *operation, cmd []byte) operation {
	if slices.Equal(cmd, kvstore.OpenSession()) {
		return operation{client: op.client, kind: opOpen, accepted: op.accepted}
	}
	decoded, _ := kvstore.Decode(cmd) // The retry loop has just encoded cmd, so it decodes.
	attempt := *op
	attempt.session, attempt.slot, attempt.seq = decoded.Session, decoded.Slot, decoded.Seq
	return attempt
}

// allAcceptedFinished reports whether every accepted write has returned to its client.
func (c *clients) allAcceptedFinished() bool {
	return !slices.ContainsFunc(c.accepted, func(write *acceptedWrite) bool { return !write.finished })
}

// checkAccepted checks that each accepted write took effect at most once, and that its result
// agrees with what happened.
func (c *clients) checkAccepted() {
	for _, e := range c.effects {
		write := e.op.accepted
		if write != nil && e.changed {
			write.effects = append(write.effects, e.index)
		}
	}
	for _, write := range c.accepted {
		if len(write.effects) > 1 {
			fail(onceInSession, "%s takes effect at %v", write.name, write.effects)
		}
		if write.attempts > 1 {
			c.w.marks.hit(markAcceptedAgain)
		}
		if !write.resultMatchesEffects() {
			fail(trueResults, "%s takes effect at %v, and its answer is %v %v",
				write.name, write.effects, write.result, write.err)
		}
	}
}

// resultMatchesEffects reports whether the write changed the store exactly where its result says so.
// A client without a definite result was promised nothing. A replayed or stale result says that this
// attempt of a keyed write changed nothing.
func (write *acceptedWrite) resultMatchesEffects() bool {
	switch {
	case !write.finished, write.err == raft.ErrOutcomeUnknown:
		return true
	case write.result.Replayed, write.result.Outcome == kvstore.StalePosition:
		return write.keyed && len(write.effects) == 0
	case write.err != nil, write.result.Outcome == kvstore.ConditionFailed:
		return len(write.effects) == 0
	}
	return write.result.Outcome == kvstore.Done && slices.Equal(write.effects, []raft.Index{write.result.Index})
}
