package sim

import (
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"
)

// This file checks at the end of a run that the clients' history is linearizable. The history consists
// of all operations that the clients have sent, with their results.

// historyTimeout limits the check of one key's history. Exceeding it fails the run. The limit is in
// real time, so it is far longer than a check takes even on an overloaded machine.
const historyTimeout = 5 * time.Minute

// registerModel tells Porcupine, the linearizability checker, how one key behaves. The state is the
// key's value, or "" for no value. Step returns whether an operation is legal, and the next state.
var registerModel = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(*operation)
		switch op.kind {
		case opSet:
			return true, op.value
		case opDel:
			return true, ""
		default: // A read is legal if it found the current value.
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
// A write with an idempotency key appears wherever it changed the store. checkKeyedLinearizable checks
// how its attempts relate to that execution.
func (cs *clients) checkHistory() {
	cs.checkKeyedLinearizable()
	cs.countLostWrites()

	var keys []string // The keys of byKey, in a deterministic order.
	byKey := map[string][]porcupine.Operation{}
	add := func(op *operation, from, to int64) {
		if byKey[op.key] == nil {
			keys = append(keys, op.key)
		}
		interval := porcupine.Operation{ClientId: op.client, Input: op, Call: from, Return: to}
		byKey[op.key] = append(byKey[op.key], interval)
	}
	for _, write := range cs.ledger.commits {
		if write.changedStore {
			add(write.op, write.at, write.at)
		}
	}
	for _, op := range cs.history {
		if op.kind == opGet && op.outcome == outcomeDone {
			add(op, op.calledAt, op.returnedAt)
		}
	}
	for _, key := range keys {
		checkHistoryOfKey(key, byKey[key])
	}
}

// countLostWrites hits a coverage mark for each set that a server reported as having an unknown outcome,
// and that was never committed.
func (cs *clients) countLostWrites() {
	for _, op := range cs.history {
		if op.kind == opSet && op.serverSaidUnknown && cs.ledger.commands[op.sum].committed == 0 {
			cs.w.marks.hit(markWriteLost)
		}
	}
}

// checkHistoryOfKey has Porcupine search for an order of one key's operations that explains all reads.
func checkHistoryOfKey(key string, history []porcupine.Operation) {
	result := porcupine.CheckOperationsTimeout(registerModel, history, historyTimeout)
	switch result {
	case porcupine.Illegal:
		fail(linearizability, "no order of the operations on %s explains what its clients were told%s",
			key, contradiction(history))
	case porcupine.Unknown:
		failProgress(linearizability, "the history of %s could not be checked in %v", key, historyTimeout)
	}
}

// contradiction describes the first read of a value that its key did not have at any moment during the
// read. It returns a clause for the end of a failure, or "" if no single read is wrong by itself. The
// history must list the key's writes in the order of their commits, and then its reads.
func contradiction(history []porcupine.Operation) string {
	var writes []porcupine.Operation
	for _, o := range history {
		op := o.Input.(*operation)
		if op.kind != opGet {
			writes = append(writes, o)
			continue
		}
		isExplained := porcupine.CheckOperations(registerModel, append(writes, o))
		if isExplained {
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
