package sim

import (
	"fmt"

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
	return keyState{e.Value, e.Index, e.TTL, found}
}

// checkCommandResult checks the effect and the result of the command that server n has just applied at
// index i. The argument before is the state of the command's key before the command was applied.
func (c *checker) checkCommandResult(n *node, i raft.Index, cmd *command, before keyState, result kvstore.Result) {
	clients := c.w.clients
	op := cmd.op
	earlier, appliedElsewhere := clients.results[i]
	if appliedElsewhere && earlier != result {
		fail(stateMachineSafety, "%v applies %q at %d: %s; on another server: %s", n, op, i, outcomeText(result), outcomeText(earlier))
	}
	clients.results[i] = result

	changesKey := op.kind != opOpen && result == kvstore.Result{Outcome: kvstore.Done, Index: i}
	want := before
	switch {
	case changesKey && op.kind == opSet:
		want = keyState{op.value, i, op.ttl, true}
	case changesKey:
		want = keyState{}
	}
	if got := n.stateOfKey(op.key); got != want {
		fail(commandEffect, "%v applies %q at %d (%s); its store then holds %+v, but should hold %+v", n, op, i, outcomeText(result), got, want)
	}
	if changesKey && op.conditional && before.index != op.ifIndex {
		fail(commandEffect, "%v executes %q at %d, although the key had index %d", n, op, i, before.index)
	}

	if op.keyed != nil {
		rejectedBySession := result.Outcome == kvstore.UnknownSession || result.Outcome == kvstore.Superseded
		passesSession := op.session == 0 || (cmd.result == nil && !rejectedBySession)
		if !appliedElsewhere && passesSession {
			clients.checkKeyed(op, i, before, result)
		}
		n.markKeyed(op.keyed, result)
	}
	checkOutcomePossible(op, i, result)
	if op.session != 0 {
		c.checkOnceInSession(cmd, i, before, result)
	}
	if op.expiry && !clients.effectAt(i).changed {
		clients.recordExpiry(op, changesKey)
	}
	if changesKey {
		clients.effectAt(i).changed = true
	}
}

// checkOutcomePossible checks that this kind of command can have this kind of result.
func checkOutcomePossible(op *operation, i raft.Index, result kvstore.Result) {
	mustSucceed := op.session == 0 && !op.expiry && op.keyed == nil
	switch {
	case result.Outcome == kvstore.Refused:
		fail(commandEffect, "the command at %d was refused", i)
	case op.kind == opOpen && result.Index != i:
		fail(commandEffect, "the session of %d has the id %d", i, result.Index)
	case op.keyed == nil && (result.Replayed || result.Outcome == kvstore.StalePosition):
		fail(commandEffect, "the command at %d has no idempotency key, but the result %v", i, outcomeText(result))
	case mustSucceed && result.Outcome != kvstore.Done:
		fail(commandEffect, "the command at %d has the result %v", i, outcomeText(result))
	}
}

// checkOnceInSession checks that a write in a session takes effect at most once. If the log holds
// several copies of the write, each later copy must get the result of the first (§8, thesis §6.3).
func (c *checker) checkOnceInSession(cmd *command, i raft.Index, before keyState, result kvstore.Result) {
	op := cmd.op
	// A script may name a session that was never opened.
	if c.w.stage != nil && !c.w.clients.openedBefore(op.session, i) {
		if result.Outcome != kvstore.UnknownSession {
			fail(onceInSession, "session %d was not opened before %d, but its write has the result %v", op.session, i, outcomeText(result))
		}
		return
	}
	if result.Outcome == kvstore.Superseded {
		return
	}
	if result.Outcome == kvstore.UnknownSession {
		// The store evicts a session only when it has too many.
		if c.w.clients.openings <= kvstore.MaxSessions {
			fail(onceInSession, "session %d is unknown at %d, after %d openings", op.session, i, c.w.clients.openings)
		}
		return
	}

	first := cmd.result == nil
	reportsFailedCondition := !result.Replayed && result.Outcome == kvstore.ConditionFailed
	conditionFails := op.conditional && before.index != op.ifIndex
	switch {
	case !first && *cmd.result != result:
		fail(onceInSession, "%q is applied again at %d: %s; the first time: %s", op, i, outcomeText(result), outcomeText(*cmd.result))
	case first && reportsFailedCondition && (!conditionFails || result.Index != before.index):
		fail(commandEffect, "a condition on index %d fails at %d with %v; the key had index %d", op.ifIndex, i, outcomeText(result), before.index)
	case first && cmd.reportedNoEffect && result.Outcome == kvstore.Done:
		fail(trueResults, "a write takes effect at %d, and its client was told that it never will", i)
	case !first && result.Index != i:
		c.w.marks.hit(markAnsweredAgain)
	}
	cmd.result = &result
}

var outcomeNames = map[kvstore.Outcome]string{
	kvstore.Done: "done", kvstore.ConditionFailed: "condition failed", kvstore.UnknownSession: "unknown session",
	kvstore.Superseded: "superseded", kvstore.Refused: "refused", kvstore.StalePosition: "stale position",
}

// outcomeText describes a result of the state machine.
func outcomeText(r kvstore.Result) string {
	return fmt.Sprintf("%s with index %d%s", outcomeNames[r.Outcome], r.Index, choose(r.Replayed, ", replayed", ""))
}
