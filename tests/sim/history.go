package sim

import (
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"
)

// This file checks at the end of a run that the clients' history is linearizable.

// historyTimeout limits the check of one key's history. Exceeding it fails the run. The limit is in
// real time, so it is far longer than a check takes even on an overloaded machine.
const historyTimeout = 5 * time.Minute

// registerModel is the sequential model of one key. Its state is the key's value, or "" for no
// value.
var registerModel = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(*operation)
		switch op.kind {
		case opSet:
			return true, op.value
		case opDel:
			return true, ""
		default:
			return state.(string) == op.value, state
		}
	},
}

// checkHistory checks linearizability for each key. The results must be those of a single map that
// executes each operation at some moment between its request and its result.
//
// Each write is pinned to the moment of its commit. That is stricter than linearizability, but it
// leaves only the reads for the search to place. Otherwise a write with an unknown outcome would
// overlap all later operations.
//
// A keyed write with a position (see idempotency.go) appears once, at its only execution.
// checkKeyedLinearizable checks that this execution lies between the first attempt and the final result.
func (c *clients) checkHistory() {
	c.checkKeyedLinearizable()
	var keys []string
	byKey := map[string][]porcupine.Operation{} // iterated through keys, for a deterministic order
	add := func(op *operation, from, to int64) {
		if byKey[op.key] == nil {
			keys = append(keys, op.key)
		}
		byKey[op.key] = append(byKey[op.key], porcupine.Operation{ClientId: op.client, Input: op, Call: from, Return: to})
	}
	for _, e := range c.effects {
		if e.changed {
			add(e.op, e.at, e.at)
		}
	}
	for _, op := range c.history {
		switch {
		case op.kind == opGet && op.outcome == outcomeDone:
			add(op, op.calledAt, op.returnedAt)
		case op.kind == opSet && op.unknown && c.commands[op.sum].committed == 0:
			c.w.marks.hit(markWriteLost)
		}
	}
	for _, key := range keys {
		switch porcupine.CheckOperationsTimeout(registerModel, byKey[key], historyTimeout) {
		case porcupine.Illegal:
			fail(linearizability, "no order of the operations on %s explains what its clients were told%s", key, contradiction(byKey[key]))
		case porcupine.Unknown:
			failProgress(linearizability, "the history of %s could not be checked in %v", key, historyTimeout)
		}
	}
}

// contradiction describes the first read of a value that its key did not have at any moment during the
// read. The history lists the key's writes in the order of their commits, and then its reads.
func contradiction(history []porcupine.Operation) string {
	var writes []porcupine.Operation
	for _, o := range history {
		op := o.Input.(*operation)
		if op.kind != opGet {
			writes = append(writes, o)
			continue
		}
		if porcupine.CheckOperations(registerModel, append(writes, o)) {
			continue
		}
		before := "no write had changed the key"
		for _, write := range writes {
			if write.Return < o.Call {
				before = fmt.Sprintf("the latest committed write was %q", write.Input)
			}
		}
		return fmt.Sprintf("; when %q began, %s", op.withResult(), before)
	}
	return ""
}
