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

// trackKeyedResult checks the result of the keyed write at index i, and records the write's execution
// if there was one. The argument before is the state of the write's key before index i.
//
// It runs once per entry, in log order, except for entries that a session has already rejected or
// deduplicated. It derives the expected result from its own list of executions, and shares no code
// with the store.
func (cs *clients) trackKeyedResult(op *operation, i raft.Index, before keyState, result kvstore.Result) {
	write := op.keyed
	marks := cs.w.marks // The marks only count which cases a run has reached.
	evicted := max(0, len(cs.keyed.executions)-cs.w.profile.rememberedKeyed)
	var floor raft.Index
	if evicted > 0 {
		floor = cs.keyed.executions[evicted-1]
	}
	executed := !result.Replayed && result.Outcome != kvstore.StalePosition
	executedBefore := write.ordinal > 0
	if executed && executedBefore && write.request.HasPosition {
		fail(oncePerKey, "%s is executed at %d with %v, and again at %d with %v",
			write.name, write.index, write.result, i, result)
	}

	want := kvstore.Result{Outcome: kvstore.Done, Index: i}
	remembered := write.ordinal > evicted // The store evicts executions in their order.
	switch {
	case remembered:
		want = write.result
		want.Replayed = true
		marks.hit(markReplayed)
		if want.Outcome == kvstore.ConditionFailed {
			marks.hit(markReplayedFailure)
		}
	case write.request.HasPosition && write.request.Position < floor:
		want = kvstore.Result{Outcome: kvstore.StalePosition}
		if executedBefore {
			marks.hit(markStaleAfterEviction)
		}
	case !op.conditionHolds(before):
		want = kvstore.Result{Outcome: kvstore.ConditionFailed, Index: before.index}
	}
	if result != want {
		fail(keyedResult, "%s has the result %v at %d instead of %v; the floor is %d",
			write.name, result, i, want, floor)
	}

	if executed {
		cs.keyed.executions = append(cs.keyed.executions, i)
		write.index = i
		write.ordinal = len(cs.keyed.executions)
		write.result = result
	}
}

// checkKeyedLinearizable checks that all attempts of a write with a position act as one linearizable
// operation. The write's only execution must lie between the first attempt and the final result,
// and must have produced that result. A write with an unknown outcome is not checked, because it
// may be executed at any later time, or never.
func (cs *clients) checkKeyedLinearizable() {
	for _, write := range cs.keyed.writes {
		outcomeUnknown := write.returnedAt == 0 || write.final.Outcome == kvstore.StalePosition
		if !write.request.HasPosition || outcomeUnknown {
			continue
		}
		commit := cs.commitAt(write.index)
		executedInTime := commit != nil && write.calledAt <= commit.at && commit.at <= write.returnedAt
		if !executedInTime || write.final != write.result {
			fail(linearizability, "%s ends in %v, which its execution at %d with %v does not explain",
				write.name, write.final, write.index, write.result)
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
	if n.w.profile.raiseEvery > 0 {
		n.w.marks.hit(markKeyedAfterUpgrade)
	}
}
