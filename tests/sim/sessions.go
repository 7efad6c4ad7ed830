package sim

import (
	"slices"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file lets the simulated clients use sessions (§8). A client numbers the writes in its session,
// so that the state machine can recognize a retry and execute each write only once.

// session is a client's view of a session that it has opened. A session has slots, so that several
// writes can be in flight. The client numbers its writes separately in each slot.
type session struct {
	id   raft.Index              // the index of the entry that opened the session
	seqs [slotsPerSession]uint64 // the last sequence number used in each slot
}

const (
	slotsPerSession = 2

	// One in this many writes uses the client's oldest session, or has a condition.
	oldestSessionOneIn    = 8
	sessionConditionOneIn = 4
)

// assignSession gives a write a session, a slot and a sequence number, and sometimes a condition. It
// usually picks the client's newest session, but sometimes the oldest, which the state machine may
// have evicted. Sometimes it turns the write into a request to open a new session instead.
func (c *clients) assignSession(op *operation) {
	r := c.w.rand
	opened := c.sessions[op.client]
	if len(opened) == 0 || r.perMille(c.w.profile.newSessions) {
		op.kind = opOpen
		op.key = ""
		return
	}
	s := opened[len(opened)-1]
	if r.oneIn(oldestSessionOneIn) {
		s = opened[0]
	}
	op.session = s.id
	op.slot = r.IntN(len(s.seqs))
	s.seqs[op.slot]++
	op.seq = s.seqs[op.slot]
	if r.oneIn(sessionConditionOneIn) {
		op.conditional, op.ifIndex = true, c.keyIndex[op.key]
	}
}

// openedBefore reports whether a committed entry before index i opened the session id.
func (c *clients) openedBefore(id, i raft.Index) bool {
	e := c.effectAt(id)
	return id < i && e != nil && e.op.kind == opOpen
}

// learnFromResult updates what the client knows from the result of its write.
func (c *clients) learnFromResult(op *operation) {
	op.outcome = outcomeDone
	switch op.result.Outcome {
	case kvstore.Done:
		switch {
		case op.kind != opOpen:
			c.keyIndex[op.key] = op.result.Index
		case op.accepted == nil: // Otherwise the session belongs to a node (see noderetries.go).
			c.sessions[op.client] = append(c.sessions[op.client], &session{id: op.result.Index})
		}
	case kvstore.ConditionFailed:
		c.w.marks.hit(markConditionFailed)
		c.commands[op.sum].reportedNoEffect = true
		c.keyIndex[op.key] = op.result.Index
	case kvstore.UnknownSession:
		c.learnSessionEvicted(op)
	case kvstore.StalePosition:
		// The store cannot tell whether it has executed an earlier attempt (see idempotency.go).
		op.outcome = outcomePending
	case kvstore.Superseded:
		// A random client sends its next write only after it has stopped waiting for this result. A
		// script may use sequence numbers in any order.
		if !c.w.isScripted() {
			fail(trueResults, "%v tells a client that waits that its write is superseded", op.node)
		}
	}
}

// learnSessionEvicted makes a client forget the session of op, which the state machine does not know.
// This attempt had no effect, but the outcome stays unknown if the command was sent more than once.
func (c *clients) learnSessionEvicted(op *operation) {
	c.w.marks.hit(markUnknownSession)
	isEvicted := func(s *session) bool { return s.id == op.session }
	c.sessions[op.client] = slices.DeleteFunc(c.sessions[op.client], isEvicted)

	cmd := c.commands[op.sum]
	if cmd.sent == 1 {
		op.outcome = outcomeRejected
		cmd.reportedNoEffect = true
	} else {
		op.outcome = outcomePending
	}
}
