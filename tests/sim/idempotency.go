package sim

import (
	"fmt"
	"sync"

	"dbdb/kvstore"
	"dbdb/raft"
)

// keyedWrite is a write with an idempotency key. Each attempt is an operation of its own.
type keyedWrite struct {
	name    string // also its idempotency key
	request kvstore.Idempotency
	sentAt  int64 // of the first attempt, in virtual time

	// What its client knows. Without a final result, ret is 0 and the outcome is unknown.
	call, ret int64
	final     kvstore.Result

	// Its latest execution in the log. Only a write without a position may have several.
	index   raft.Index
	ordinal int // among all keyed executions, from 1; 0 if there was none
	result  kvstore.Result
}

const (
	maxKeyedAttempts = 6
	keyedRetryDelay  = 50 * millisecond
)

// drawsKey decides whether a write gets an idempotency key. In a mixed-version run, clients wait
// until the raise is committed.
func (c *clients) drawsKey() bool {
	p, confs := &c.w.profile, c.w.check.configurations
	supported := p.raiseEvery == 0 || len(confs) > 0 && confs[len(confs)-1].Version >= kvstore.IdempotencyVersion
	return supported && c.w.rand.perMille(p.keyed)
}

// beginKeyed fixes what all attempts of a write have in common, and sends the first.
func (c *clients) beginKeyed(op *operation) {
	w, write := c.w, op.keyed
	c.clock++
	write.name, write.call, write.sentAt = fmt.Sprintf("i%d", c.clock), c.clock, w.now
	if op.kind == opSet {
		op.value = write.name
	}
	if w.rand.IntN(3) == 0 {
		op.conditional, op.ifIndex = true, c.keyIndex[op.key]
	}
	write.request.ID = kvstore.NewRequestID(write.name, op.operations())
	write.request.Window = uint32(w.profile.window)
	if w.rand.IntN(5) > 0 {
		write.request.Position, write.request.HasPosition = c.lastKnown, true
	}
	c.keyed = append(c.keyed, write)
	c.retryKeyed(op, maxKeyedAttempts)
}

// retryKeyed sends attempts until one has a result. An attempt that times out is not cancelled, and
// some are duplicated, so copies arrive after the client has moved on.
func (c *clients) retryKeyed(op *operation, attempts int) {
	w := c.w
	next := sync.OnceFunc(func() {
		if op.keyed.ret > 0 || attempts == 1 {
			c.think(op.client)
			return
		}
		w.at(w.rand.exponential(keyedRetryDelay), func() { c.retryKeyed(op, attempts-1) })
	})
	c.sendKeyed(*op, next)
	w.at(w.profile.clientTimeout, next)
	if w.rand.IntN(3) == 0 {
		w.at(w.rand.exponential(w.profile.copyDelay), func() { c.sendKeyed(*op, func() {}) })
	}
}

// sendKeyed sends one attempt, either straight to a server or through the session of any node.
func (c *clients) sendKeyed(op operation, then func()) {
	w := c.w
	if w.faultFree {
		return
	}
	if op.node = w.nodes[c.hints[op.client]]; w.rand.IntN(5) == 0 || !op.node.up {
		op.node = w.anyNode()
	}
	send := c.ask
	if w.rand.perMille(w.profile.accepted) {
		op.accepted, send = new(accepted), c.accept
	}
	send(&op, func(*operation) { then() })
}

// answered records the first result that reaches the client. StalePosition also ends its retries.
func (write *keyedWrite) answered(op *operation) {
	if write.ret == 0 && op.result.Outcome != kvstore.UnknownSession {
		write.ret, write.final = op.ret, op.result
		write.final.Replayed = false
	}
}

// checkKeyed checks the result of an entry that its session, if any, has not deduplicated. It runs
// once for each such entry, in log order. The expected table is derived from the list of executions,
// and shares no code with the store.
func (c *clients) checkKeyed(op *operation, i raft.Index, before kept, result kvstore.Result) {
	write, marks := op.keyed, c.w.marks
	evicted, floor := len(c.executions)-c.w.profile.window, raft.Index(0)
	if evicted > 0 {
		floor = c.executions[evicted-1]
	}
	executed := !result.Replayed && result.Outcome != kvstore.StalePosition
	if executed && write.ordinal > 0 && write.request.HasPosition {
		fail(oncePerKey, "%s is executed at %d with %v, and again at %d with %v", write.name, write.index, write.result, i, result)
	}
	want := kvstore.Result{Outcome: kvstore.Done, Index: i}
	switch {
	case write.ordinal > max(evicted, 0):
		want = write.result
		want.Replayed = true
		if marks.hit(markReplayed); want.Outcome == kvstore.ConditionFailed {
			marks.hit(markReplayedFailure)
		}
	case write.request.HasPosition && write.request.Position < floor:
		want = kvstore.Result{Outcome: kvstore.StalePosition}
		if write.ordinal > 0 {
			marks.hit(markStaleAfterEviction)
		}
	case op.conditional && before.at != op.ifIndex:
		want = kvstore.Result{Outcome: kvstore.ConditionFailed, Index: before.at}
	}
	if result != want {
		fail(keyedResult, "%s has the result %v at %d instead of %v; the floor is %d", write.name, result, i, want, floor)
	}
	if executed {
		c.executions = append(c.executions, i)
		write.index, write.ordinal, write.result = i, len(c.executions), result
	}
}

// markKeyed records the coverage points that depend on the server that applies a keyed write.
func (n *node) markKeyed(write *keyedWrite, result kvstore.Result) {
	switch {
	case !result.Replayed:
	case write.index <= n.loaded:
		n.w.marks.hit(markReplayedAfterRestart)
	case write.index <= n.installed:
		n.w.marks.hit(markReplayedAfterInstall)
	}
	if n.w.profile.raiseEvery > 0 {
		n.w.marks.hit(markKeyedAfterUpgrade)
	}
}

// checkKeyedAnswers: a write with a position is one operation. Its only execution lies between its
// first attempt and its final result, and has that result. If the outcome is unknown, it may be
// executed at any later time, or never.
func (c *clients) checkKeyedAnswers() {
	for _, write := range c.keyed {
		if !write.request.HasPosition || write.ret == 0 || write.final.Outcome == kvstore.StalePosition {
			continue
		}
		if e := c.effectAt(write.index); e == nil || e.at < write.call || e.at > write.ret || write.final != write.result {
			fail(linearizability, "%s ends in %v, which its execution at %d with %v does not explain", write.name, write.final, write.index, write.result)
		}
	}
}
