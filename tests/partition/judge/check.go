package judge

// This file decides whether the clients' operations are linearizable, with the checker Porcupine. The checker in
// package model cannot do that for another store, because it orders writes by the log indexes in dbdb's responses.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"

	"github.com/anishathalye/porcupine"
)

const (
	// minOperations is how many writes, and how many reads, must succeed. With fewer, a pass would mean little.
	minOperations = 50
	// searchTimeout bounds one search by Porcupine, which can take exponential time.
	searchTimeout = 20 * time.Second
)

// registerModel tells Porcupine how one key must behave: a read returns the value of the latest write. The state is the
// key's value. Porcupine's interface is untyped, and its input is always an operation.
var registerModel = porcupine.Model{
	Init: func() any { return noValue },
	Step: func(state, input, _ any) (isLegal bool, next any) {
		op := input.(operation)
		isLegal = op.isWrite || op.value == state
		return isLegal, op.value // A write sets the value, and a legal read has the value that was there.
	},
}

// checkHistory checks each key alone, because a history is linearizable if the history of each key is.
func (j *judge) checkHistory() {
	byKey := map[string][]operation{}
	for _, op := range j.ops {
		byKey[op.key] = append(byKey[op.key], op)
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		j.checkKey(key, relevantOperations(byKey[key]))
	}
	if len(j.result.Violations) == 0 {
		j.checkEnoughSucceeded()
	}
}

// checkEnoughSucceeded keeps a store from passing by refusing most requests. The final reads of the write-once keys
// do not count, because no fault and no write overlapped them.
func (j *judge) checkEnoughSucceeded() {
	var writes, reads int
	for _, op := range j.ops {
		if !op.succeeded() {
			continue
		}
		if op.isWrite {
			writes++
		} else if !isWriteOnceKey(op.key) {
			reads++
		}
	}
	if min(writes, reads) < minOperations {
		summary := fmt.Sprintf("only %d writes and %d reads have succeeded, but a verdict needs %d of each",
			writes, reads, minOperations)
		j.reportViolation(verdict.NoProgress, history.Progress, summary)
	}
}

// checkKey judges the operations on one key, and records either a violation or the number of checked operations. A
// write-once key (see clients.go) is read only after all faults, so a wrong read of it means that a write is lost.
func (j *judge) checkKey(key string, ops []operation) {
	guarantee, problem := history.Linearizability, "no order of these operations explains the reads of %s"
	if isWriteOnceKey(key) {
		guarantee, problem = history.Durability, "an acknowledged write of %s is lost"
	}
	result := runPorcupine(ops)
	switch result {
	case porcupine.Ok:
		j.result.Checked[guarantee] += len(ops)
	case porcupine.Unknown:
		summary := fmt.Sprintf("the check of %s has timed out after %v, so there is no verdict on its reads",
			key, searchTimeout)
		j.reportViolation(verdict.NoProgress, history.Progress, summary)
	case porcupine.Illegal:
		j.reportViolation(verdict.WrongResult, guarantee, fmt.Sprintf(problem, key), shrink(ops)...)
	}
}

// relevantOperations returns the operations that can affect the verdict, in the order of their calls. It leaves out
// failed reads, and writes with an unknown outcome whose value nobody has read. Such a write may never have taken
// effect, so it cannot make a history wrong, but it would double the orders that Porcupine must try.
func relevantOperations(ops []operation) []operation {
	wasRead := map[string]bool{}
	for _, op := range ops {
		if !op.isWrite && op.succeeded() {
			wasRead[op.value] = true
		}
	}
	ops = slices.DeleteFunc(slices.Clone(ops), func(op operation) bool {
		isObservedWrite := op.isWrite && wasRead[op.value]
		return !op.succeeded() && !isObservedWrite
	})
	slices.SortFunc(ops, func(a, b operation) int { return cmp.Compare(a.Call, b.Call) })
	return ops
}

// runPorcupine asks Porcupine whether the operations on one key are linearizable.
func runPorcupine(ops []operation) porcupine.CheckResult {
	calls := make([]porcupine.Operation, len(ops))
	for k, op := range ops {
		calls[k] = porcupine.Operation{Input: op, Call: int64(op.Call), Return: int64(op.Return)}
		if op.Outcome == history.Unknown {
			calls[k].Return = int64(history.Never) // The write may take effect at any later time.
		}
	}
	return porcupine.CheckOperationsTimeout(registerModel, calls, searchTimeout)
}

// shrink returns a few operations of a wrong history that are still wrong. It tries to drop ever smaller blocks of
// operations. It begins at the end, so that the earliest violation remains.
func shrink(ops []operation) []operation {
	for size := len(ops); size > 0; size /= 2 {
		end := len(ops)
		for end > 0 {
			begin := max(end-size, 0)
			rest := withoutBlock(ops, begin, end)
			if runPorcupine(rest) == porcupine.Illegal {
				ops = rest
			}
			end = min(begin, len(ops)) // Dropped reads may have come from before the block.
		}
	}
	return ops
}

// withoutBlock drops ops[from:to]. It also drops the reads of the values that the block has written. Without their
// writes, those reads would be violations for which the store is not to blame.
func withoutBlock(ops []operation, from, to int) []operation {
	isDroppedValue := map[string]bool{}
	for _, op := range ops[from:to] {
		if op.isWrite {
			isDroppedValue[op.value] = true
		}
	}
	rest := slices.Concat(ops[:from], ops[to:])
	return slices.DeleteFunc(rest, func(op operation) bool { return !op.isWrite && isDroppedValue[op.value] })
}
