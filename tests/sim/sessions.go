package sim

import (
	"slices"

	"dbdb/kvstore"
	"dbdb/raft"
)

// session is one that a client has opened. It numbers its writes in two slots.
type session struct {
	id   raft.Index
	seqs [2]uint64 // the last ones
}

// number gives a write its number in a session, and sometimes a condition. Now and then the client
// opens another session instead, or uses its oldest one, which the state machines may have forgotten.
func (c *clients) number(op *operation) {
	r, all := c.w.rand, c.sessions[op.client]
	if len(all) == 0 || r.perMille(c.w.profile.newSessions) {
		op.kind, op.key = opOpen, ""
		return
	}
	s := all[len(all)-1]
	if r.IntN(8) == 0 {
		s = all[0]
	}
	op.session, op.slot = s.id, r.IntN(len(s.seqs))
	s.seqs[op.slot]++
	op.seq = s.seqs[op.slot]
	if r.IntN(4) == 0 {
		op.conditional, op.ifIndex = true, c.keyIndex[op.key]
	}
}

// openedBefore reports whether a committed entry before index i opened the session id.
func (c *clients) openedBefore(id, i raft.Index) bool {
	e := c.effectAt(id)
	return id < i && e != nil && e.op.kind == opOpen
}

// learn notes what a client learns from the result of its write.
func (c *clients) learn(op *operation) {
	op.outcome = done
	switch op.result.Outcome {
	case kvstore.Done:
		switch {
		case op.kind != opOpen:
			c.keyIndex[op.key] = op.result.Index
		case op.accepted == nil: // else the session is that of a node
			c.sessions[op.client] = append(c.sessions[op.client], &session{id: op.result.Index})
		}
	case kvstore.ConditionFailed:
		c.w.marks.hit(markConditionFailed)
		c.commands[op.sum].never = true
		c.keyIndex[op.key] = op.result.Index
	case kvstore.UnknownSession:
		c.w.marks.hit(markUnknownSession)
		c.sessions[op.client] = slices.DeleteFunc(c.sessions[op.client], func(s *session) bool { return s.id == op.session })
		op.outcome = pending
		if cmd := c.commands[op.sum]; cmd.sent == 1 { // and that entry changed nothing
			op.outcome, cmd.never = refused, true
		}
	case kvstore.StalePosition:
		op.outcome = pending
	case kvstore.Superseded:
		if !c.w.played() {
			fail(trueAnswers, "%v tells a client that waits that its write is superseded", op.node)
		}
	}
}
