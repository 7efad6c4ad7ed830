package sim

import (
	"dbdb/kvstore"
	"dbdb/raft"
)

// This file checks that the key-value store executes each command correctly. Comparing servers is
// not enough, because all of them may have the same wrong state.

// keyState is what a state machine stores for one key.
type keyState struct {
	value string
	index raft.Index // the entry that last set the key
	ttl   int
	found bool
}

// stateOfKey returns what the server's state machine stores for a key.
func (n *node) stateOfKey(key string) keyState {
	e, found := n.store.Entry(key)
	return keyState{value: e.Value, index: e.Index, ttl: e.TTL, found: found}
}

// checkCommandResult checks the effect and the result of the command that server n has just applied at
// index i, and records both in the clients' ledger. The argument before is the state of the command's
// key before the command was applied.
func (c *checker) checkCommandResult(n *node, i raft.Index, cmd *command, before keyState, result kvstore.Result) {
	clients := c.w.clients
	op := cmd.op
	earlier, appliedElsewhere := clients.ledger.results[i]
	if appliedElsewhere && earlier != result {
		fail(stateMachineSafety, "%v applies %q at %d: %s; on another server: %s",
			n, op, i, outcomeText(result), outcomeText(earlier))
	}
	clients.ledger.results[i] = result

	// A retry of an executed write gets the result of that execution, and so an earlier index than i.
	executedHere := kvstore.Result{Outcome: kvstore.Done, Index: i}
	changesKey := op.kind != opOpenSession && result == executedHere
	want := before
	if changesKey {
		want = keyStateAfter(op, i)
	}
	if got := n.stateOfKey(op.key); got != want {
		fail(commandEffect, "%v applies %q at %d (%s); its store then holds %+v, but should hold %+v",
			n, op, i, outcomeText(result), got, want)
	}
	if changesKey && !op.conditionHolds(before) {
		fail(commandEffect, "%v executes %q at %d, although the key had index %d", n, op, i, before.index)
	}

	if op.keyed != nil {
		// The store looks at the idempotency key only if the write's session lets the write through.
		rejectedBySession := result.Outcome == kvstore.UnknownSession || result.Outcome == kvstore.Superseded
		isNewInSession := cmd.result == nil && !rejectedBySession
		passesSession := op.session.id == 0 || isNewInSession
		if !appliedElsewhere && passesSession {
			clients.trackKeyedResult(op, i, before, result)
		}
		n.countKeyedResult(op.keyed, result)
	}
	checkOutcomePossible(op, i, result)
	if op.session.id != 0 {
		c.checkOnceInSession(cmd, i, before, result)
	}

	// Every server applies the entry, but only the first may set the time at which the key expired.
	if op.isExpiry && !clients.commitAt(i).changedStore {
		clients.recordExpiry(op, changesKey)
	}
	if changesKey {
		clients.commitAt(i).changedStore = true
	}
}

// keyStateAfter returns the state in which a set or a delete leaves its key, if it takes effect at
// index i.
func keyStateAfter(op *operation, i raft.Index) keyState {
	if op.kind == opSet {
		return keyState{value: op.value, index: i, ttl: op.ttl, found: true}
	}
	return keyState{}
}

// conditionHolds reports whether a write may change a key in this state. A write without a condition
// always may.
func (op *operation) conditionHolds(key keyState) bool {
	return !op.conditional || key.index == op.ifIndex
}

// checkOutcomePossible checks that this kind of command can have this kind of result.
func checkOutcomePossible(op *operation, i raft.Index, result kvstore.Result) {
	// Only the writes of sessions, keyed writes and expiries can have a condition, or be rejected.
	mustSucceed := op.session.id == 0 && !op.isExpiry && op.keyed == nil
	needsIdempotencyKey := result.Replayed || result.Outcome == kvstore.StalePosition
	switch {
	case result.Outcome == kvstore.Refused:
		fail(commandEffect, "the command at %d was refused", i)
	case op.kind == opOpenSession && result.Index != i:
		fail(commandEffect, "the session of %d has the id %d", i, result.Index)
	case needsIdempotencyKey && op.keyed == nil:
		fail(commandEffect, "the command at %d has no idempotency key, but the result %v", i, outcomeText(result))
	case mustSucceed && result.Outcome != kvstore.Done:
		fail(commandEffect, "the command at %d has the result %v", i, outcomeText(result))
	}
}

// checkOnceInSession checks that a write in a session takes effect at most once. If the log holds
// several copies of the write, each later copy must get the result of the first (§8, thesis §6.3). That
// first result is recorded in cmd.
func (c *checker) checkOnceInSession(cmd *command, i raft.Index, before keyState, result kvstore.Result) {
	op := cmd.op
	// A script, unlike a random client, may name a session that was never opened.
	if c.w.stage != nil && !c.w.clients.openedBefore(op.session.id, i) {
		if result.Outcome != kvstore.UnknownSession {
			fail(onceInSession, "session %d was not opened before %d, but its write has the result %v",
				op.session.id, i, outcomeText(result))
		}
		return
	}
	if result.Outcome == kvstore.Superseded {
		return // The client has gone on to a later write, so the store no longer has this result.
	}
	if result.Outcome == kvstore.UnknownSession {
		// The store evicts a session only when it has too many.
		if c.w.clients.ledger.sessionsOpened <= kvstore.MaxSessions {
			fail(onceInSession, "session %d is unknown at %d, after %d openings",
				op.session.id, i, c.w.clients.ledger.sessionsOpened)
		}
		return
	}

	if cmd.result == nil {
		checkFirstInSession(cmd, i, before, result)
		cmd.result = &result
		return
	}
	if result != *cmd.result {
		fail(onceInSession, "%q is applied again at %d: %s; the first time: %s",
			op, i, outcomeText(result), outcomeText(*cmd.result))
	}
	if result.Index != i {
		c.w.marks.hit(markAnsweredAgain)
	}
}

// checkFirstInSession checks the first result of a write in a session. A failed condition must report
// the key's true index, and a write must not take effect after its client was told that it would not.
func checkFirstInSession(cmd *command, i raft.Index, before keyState, result kvstore.Result) {
	op := cmd.op
	reportsFailedCondition := !result.Replayed && result.Outcome == kvstore.ConditionFailed
	reportIsTrue := !op.conditionHolds(before) && result.Index == before.index
	if reportsFailedCondition && !reportIsTrue {
		fail(commandEffect, "a condition on index %d fails at %d with %v; the key had index %d",
			op.ifIndex, i, outcomeText(result), before.index)
	}
	if cmd.reportedNoEffect && result.Outcome == kvstore.Done {
		fail(trueResults, "a write takes effect at %d, and its client was told that it never will", i)
	}
}
