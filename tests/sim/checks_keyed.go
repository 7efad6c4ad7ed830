package sim

import (
	"dbdb/kvstore"
	"dbdb/raft"
)

// This file checks the results of keyed writes, which are writes with an idempotency key.
//
// The store replays the result of a write that it remembers. It remembers only the latest executions,
// and evicts the others. The floor is the index of the newest execution that it has evicted. A write
// may carry a position, which is an index that was committed before its first attempt. If the position
// is below the floor, the store may have executed and forgotten the write, so it must reject the write.
// Without a position, the store cannot tell a forgotten write from a new write, and executes it again.
//
// A write's ordinal is the number of its latest execution among all keyed executions, from 1. The
// ordinal is 0 if the write was never executed.

// trackKeyedResult checks the result of the keyed write at index i, and records the write's execution
// if there was one. The argument before is the state of the write's key before index i.
//
// It runs once per entry, in log order, except for entries that a session has already rejected or
// deduplicated.
func (cs *clients) trackKeyedResult(op *operation, i raft.Index, before keyState, result kvstore.Result) {
	write := op.keyed
	executed := !result.Replayed && result.Outcome != kvstore.StalePosition
	if executed && write.wasExecuted() && write.request.HasPosition {
		fail(oncePerKey, "%s is executed at %d with %v, and again at %d with %v",
			write.name, write.index, write.executedResult, i, result)
	}
	want := cs.expectedKeyedResult(op, i, before)
	if result != want {
		fail(keyedResult, "%s has the result %v at %d instead of %v; the floor is %d",
			write.name, result, i, want, cs.keyedFloor())
	}
	if executed {
		cs.keyed.executions = append(cs.keyed.executions, i)
		write.index = i
		write.ordinal = len(cs.keyed.executions)
		write.executedResult = result
	}
}

func (write *keyedWrite) wasExecuted() bool { return write.ordinal > 0 }

// expectedKeyedResult returns the result that the store must give the keyed write at index i. It derives
// the result from the simulator's own list of executions, and shares no code with the store.
func (cs *clients) expectedKeyedResult(op *operation, i raft.Index, before keyState) kvstore.Result {
	write := op.keyed
	marks := cs.w.marks // The marks only count which cases a run has reached.
	remembered := write.ordinal > cs.evictedExecutions()
	switch {
	case remembered:
		replay := write.executedResult
		replay.Replayed = true
		marks.hit(markReplayed)
		if replay.Outcome == kvstore.ConditionFailed {
			marks.hit(markReplayedFailure)
		}
		return replay
	case write.request.HasPosition && write.request.Position < cs.keyedFloor():
		if write.wasExecuted() {
			marks.hit(markStaleAfterEviction)
		}
		return kvstore.Result{Outcome: kvstore.StalePosition}
	case !op.conditionHolds(before):
		return kvstore.Result{Outcome: kvstore.ConditionFailed, Index: before.index}
	default:
		return kvstore.Result{Outcome: kvstore.Done, Index: i}
	}
}

// evictedExecutions returns how many executions the store must have evicted. It evicts the oldest first.
func (cs *clients) evictedExecutions() int {
	return max(0, len(cs.keyed.executions)-cs.w.profile.rememberedKeyed)
}

// keyedFloor returns the index of the newest evicted execution, or 0 if there is none.
func (cs *clients) keyedFloor() raft.Index {
	evicted := cs.evictedExecutions()
	if evicted == 0 {
		return 0
	}
	return cs.keyed.executions[evicted-1]
}

// checkKeyedLinearizable checks that all attempts of a write with a position act as one linearizable
// operation. The write's only execution must lie between the first attempt and the final result,
// and must have produced that result. A write with an unknown outcome is not checked, because it
// may be executed at any later time, or never.
func (cs *clients) checkKeyedLinearizable() {
	for _, write := range cs.keyed.writes {
		// StalePosition rejects only one attempt. An earlier attempt may have taken effect.
		outcomeUnknown := write.returnedAt == 0 || write.clientResult.Outcome == kvstore.StalePosition
		if !write.request.HasPosition || outcomeUnknown {
			continue
		}
		commit := cs.commitAt(write.index)
		executedInTime := commit != nil && write.calledAt <= commit.at && commit.at <= write.returnedAt
		if !executedInTime || write.clientResult != write.executedResult {
			fail(linearizability, "%s ends in %v, which its execution at %d with %v does not explain",
				write.name, write.clientResult, write.index, write.executedResult)
		}
	}
}

// countKeyedResult records the coverage marks that depend on which server applies a keyed write.
func (n *node) countKeyedResult(write *keyedWrite, result kvstore.Result) {
	if result.Replayed {
		switch {
		case write.index <= n.process.loadedIndex:
			n.w.marks.hit(markReplayedAfterRestart)
		case write.index <= n.process.installedIndex:
			n.w.marks.hit(markReplayedAfterInstall)
		}
	}
	// In a run with mixed versions, clients send keyed writes only after the upgrade.
	if n.w.profile.hasMixedVersions() {
		n.w.marks.hit(markKeyedAfterUpgrade)
	}
}
