package sim

import (
	"slices"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file lets the simulated clients use sessions (§8).

// session is a client's view of a session that it has opened. The client numbers its writes
// separately in each of two slots.
type session struct {
	id   raft.Index
	seqs [2]uint64 // the last sequence number used in each slot
}

// assignSession gives a write a session, a slot and a sequence number, and sometimes a condition. It
// usually picks the client's newest session, but sometimes the oldest, which the state machine may
// have evicted. Sometimes it turns the write into a request to open a new session instead.
func (c *clients) assignSession(op *operation) {
	r := c.w.rand
	all := c.sessions[op.client]
	if len(all) == 0 || r.perMille(c.w.profile.newSessions) {
		op.kind, op.key = opOpen, ""
		return
	}
	s := all[len(all)-1]
	if r.oneIn(8) {
		s = all[0]
	}
	op.session = s.id
	op.slot = r.IntN(len(s.seqs))
	s.seqs[op.slot]++
	op.seq = s.seqs[op.slot]
	if r.oneIn(4) {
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
		case op.accepted == nil: // An accepted write opens a session for the node, not the client.
			c.sessions[op.client] = append(c.sessions[op.client], &session{id: op.result.Index})
		}
	case kvstore.ConditionFailed:
		c.w.marks.hit(markConditionFailed)
		c.commands[op.sum].reportedNoEffect = true
		c.keyIndex[op.key] = op.result.Index
	case kvstore.UnknownSession:
		c.w.marks.hit(markUnknownSession)
		isEvicted := func(s *session) bool { return s.id == op.session }
		c.sessions[op.client] = slices.DeleteFunc(c.sessions[op.client], isEvicted)
		// This attempt had no effect, but another attempt with the same command may have had.
		op.outcome = outcomePending
		if cmd := c.commands[op.sum]; cmd.sent == 1 {
			op.outcome = outcomeRejected
			cmd.reportedNoEffect = true
		}
	case kvstore.StalePosition:
		op.outcome = outcomePending
	case kvstore.Superseded:
		if !c.w.isScripted() {
			fail(trueResults, "%v tells a client that waits that its write is superseded", op.node)
		}
	}
}
