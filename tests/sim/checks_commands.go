package sim

import (
	"dbdb/kvstore"
	"dbdb/raft"
)

// kept is what a state machine has for a key.
type kept struct {
	value string
	at    raft.Index
	ttl   int
	found bool
}

func (n *node) kept(key string) (is kept) {
	e, found := n.store.Entry(key)
	return kept{e.Value, e.Index, e.TTL, found}
}

// carriedOut checks what a state machine did with the command at an index, and its result. States
// that are equal on all servers may still be wrong. before is what it had for the key.
func (c *checker) carriedOut(n *node, i raft.Index, cmd *command, before kept, result kvstore.Result) {
	clients, op := c.w.clients, cmd.op
	is, known := clients.results[i]
	if known && is != result {
		fail(stateMachineSafety, "%v's result for %d is %v; on another server it was %v", n, i, result, is)
	}
	clients.results[i] = result
	changes := op.kind != opOpen && result == kvstore.Result{Outcome: kvstore.Done, Index: i}
	goal := before
	switch {
	case changes && op.kind == opSet:
		goal = kept{op.value, i, op.ttl, true}
	case changes:
		goal = kept{}
	}
	if is := n.kept(op.key); is != goal {
		fail(commandEffect, "%v holds %v under %s after %d, with the result %v; it should be %v", n, is, op.key, i, result, goal)
	}
	if changes && op.conditional && before.at != op.ifIndex {
		fail(commandEffect, "%v changes %s at %d, which had index %d instead of %d", n, op.key, i, before.at, op.ifIndex)
	}
	if op.keyed != nil {
		passesSession := op.session == 0 || cmd.result == nil && result.Outcome != kvstore.UnknownSession && result.Outcome != kvstore.Superseded
		if !known && passesSession {
			clients.checkKeyed(op, i, before, result)
		}
		n.markKeyed(op.keyed, result)
	}
	c.carriedOutOnce(cmd, i, before, result)
	if op.expiry && !clients.effectAt(i).changed {
		clients.deleted(op, changes)
	}
	if changes {
		clients.effectAt(i).changed = true
	}
}

// carriedOutOnce: a write of a session takes effect at most once, and each further entry has the
// result of the first (§8, thesis §6.3).
func (c *checker) carriedOutOnce(cmd *command, i raft.Index, before kept, result kvstore.Result) {
	op := cmd.op
	first := cmd.result == nil
	switch {
	case result.Outcome == kvstore.Refused:
		fail(commandEffect, "the command at %d was refused", i)
	case op.kind == opOpen && result.Index != i:
		fail(commandEffect, "the session of %d has the id %d", i, result.Index)
	case op.keyed == nil && (result.Replayed || result.Outcome == kvstore.StalePosition):
		fail(commandEffect, "the command at %d has no idempotency key, but the result %v", i, result)
	case op.session == 0 && result.Outcome != kvstore.Done && !op.expiry && op.keyed == nil:
		fail(commandEffect, "the command at %d has the result %v", i, result)
	case op.session == 0:
		return
	case c.w.stage != nil && !c.w.clients.openedBefore(op.session, i): // a script may name any session
		if result.Outcome != kvstore.UnknownSession {
			fail(onceInSession, "session %d was not opened before %d, but its write has the result %v", op.session, i, result)
		}
		return
	case result.Outcome == kvstore.Superseded:
		return
	case result.Outcome == kvstore.UnknownSession:
		if c.w.clients.openings <= kvstore.MaxSessions {
			fail(onceInSession, "session %d is unknown at %d, after %d openings", op.session, i, c.w.clients.openings)
		}
		return
	case !first && *cmd.result != result:
		fail(onceInSession, "a write has the result %v at %d, after %v", result, i, *cmd.result)
	case first && !result.Replayed && result.Outcome == kvstore.ConditionFailed && (!op.conditional || before.at == op.ifIndex || before.at != result.Index):
		fail(commandEffect, "a condition on index %d fails at %d with %v; the key had index %d", op.ifIndex, i, result, before.at)
	case first && cmd.never && result.Outcome == kvstore.Done:
		fail(trueAnswers, "a write takes effect at %d, and its client was told that it never will", i)
	case !first && result.Index != i:
		c.w.marks.hit(markAnsweredAgain)
	}
	cmd.result = &result
}
