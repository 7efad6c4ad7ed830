package sim

import (
	"time"

	"github.com/anishathalye/porcupine"
)

// historyTimeout ends a check of a history that would never finish, and fails the run. It is real time, so it
// is far longer than a check takes even on a starved machine.
const historyTimeout = 5 * time.Minute

// register is the model of one key. Its state is the value, "" for none.
var register = porcupine.Model{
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

// checkHistory checks linearizability, key by key: the answers must be those of one map that
// carries out each operation at some moment between its call and its answer.
//
// A write takes effect when it is committed. That is stricter than linearizability, but the
// checker then only has to find the place of each read. Otherwise a write of unknown outcome
// would overlap all that follow. A keyed write with a position appears once, at its only
// execution, which checkKeyedAnswers places between its first attempt and its final result.
func (c *clients) checkHistory() {
	c.checkKeyedAnswers()
	var keys []string
	byKey := map[string][]porcupine.Operation{} // ranged over in the order of keys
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
		case op.kind == opGet && op.outcome == done:
			add(op, op.call, op.ret)
		case op.kind == opSet && op.unknown && c.commands[op.sum].committed == 0:
			c.w.marks.hit(markWriteLost)
		}
	}
	for _, key := range keys {
		switch porcupine.CheckOperationsTimeout(register, byKey[key], historyTimeout) {
		case porcupine.Illegal:
			fail(linearizability, "no order of the operations on %s explains what its clients were told", key)
		case porcupine.Unknown:
			fail(linearizability, "the history of %s could not be checked in %v", key, historyTimeout)
		}
	}
}
