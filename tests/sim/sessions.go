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

	oldestSessionOneIn    = 8 // One in this many writes uses the client's oldest session.
	sessionConditionOneIn = 4 // One in this many writes requires that its key has not changed.
)

// assignSession gives a write a session, a slot and a sequence number, and sometimes a condition. It
// usually picks the client's newest session, but sometimes the oldest, which the state machine may
// have evicted. Sometimes it turns the write into a request to open a new session instead.
func (cs *clients) assignSession(op *operation) {
	r := cs.w.rand
	opened := cs.sessions[op.client]
	if len(opened) == 0 || r.perMille(cs.w.profile.newSessionShare) {
		op.kind = opOpenSession
		op.key = ""
		return
	}
	s := opened[len(opened)-1]
	if r.oneIn(oldestSessionOneIn) {
		s = opened[0]
	}
	slot := r.IntN(len(s.seqs))
	s.seqs[slot]++
	op.session = sessionTag{id: s.id, slot: slot, seq: s.seqs[slot]}
	if r.oneIn(sessionConditionOneIn) {
		op.conditional, op.ifIndex = true, cs.seenKeyIndex[op.key]
	}
}

// openedBefore reports whether a committed entry before index i opened the session id.
func (cs *clients) openedBefore(id, i raft.Index) bool {
	opening := cs.commitAt(id)
	return id < i && opening != nil && opening.op.kind == opOpenSession
}

// learnFromResult updates what the client knows from the result of its write.
func (cs *clients) learnFromResult(op *operation) {
	op.outcome = outcomeDone
	switch op.result.Outcome {
	case kvstore.Done:
		switch {
		case op.kind != opOpenSession:
			cs.seenKeyIndex[op.key] = op.result.Index
		case op.serverRetried == nil: // Otherwise the session belongs to a server (see serverretries.go).
			cs.sessions[op.client] = append(cs.sessions[op.client], &session{id: op.result.Index})
		}
	case kvstore.ConditionFailed:
		cs.w.marks.hit(markConditionFailed)
		cs.ledger.commands[op.sum].reportedNoEffect = true
		cs.seenKeyIndex[op.key] = op.result.Index
	case kvstore.UnknownSession:
		cs.learnSessionEvicted(op)
	case kvstore.StalePosition:
		// The store cannot tell whether it has executed an earlier attempt (see idempotency.go).
		op.outcome = outcomeUnknown
	case kvstore.Superseded:
		// The slot has seen a higher sequence number. That cannot happen to a random client that still
		// waits, because it has sent no later write. A script may use sequence numbers in any order.
		if !cs.w.isScripted() {
			fail(trueResults, "%v tells a client that waits that its write is superseded", op.node)
		}
	}
}

// learnSessionEvicted makes a client forget the session of op, which the state machine does not know.
// This attempt had no effect. If the command was sent more than once, the outcome stays unknown,
// because another attempt may have taken effect before the eviction.
func (cs *clients) learnSessionEvicted(op *operation) {
	cs.w.marks.hit(markUnknownSession)
	isEvicted := func(s *session) bool { return s.id == op.session.id }
	cs.sessions[op.client] = slices.DeleteFunc(cs.sessions[op.client], isEvicted)

	cmd := cs.ledger.commands[op.sum]
	if cmd.sent == 1 {
		op.outcome = outcomeRejected
		cmd.reportedNoEffect = true
	} else {
		op.outcome = outcomeUnknown
	}
}
