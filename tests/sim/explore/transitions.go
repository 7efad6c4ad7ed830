package explore

import "dbdb/raft"

// This file lists the transitions from a state of the cluster. It tries each event that the level allows,
// and then each choice of which of the resulting messages get lost.
//
// Each method whose name begins with "try" appends to x.transitions. It gets its own copy of the state, which it
// may change.

// transition is an event, and one state that can follow the event.
type transition struct {
	event
	cluster
	violation error // the property that the transition breaks, or nil
}

// next returns all transitions from a state. The next call overwrites the result.
func (x *explorer) next(c cluster) []transition {
	x.transitions = x.transitions[:0]
	for index := range x.level.servers() {
		x.tryServerEvents(c, uint8(index))
	}
	for _, h := range c.messages {
		if h == none {
			continue
		}
		m := x.messages.get(h)
		if !m.held { // A held message still waits for its sender's disk.
			x.try(c, event{kind: deliver, at: uint8(m.to), message: h})
		}
		if m.isAwaited() {
			x.try(c, event{kind: expire, at: uint8(m.caller()), message: h})
		}
	}
	if x.level.Reads {
		x.tryRead(c)
	}
	return x.transitions
}

// tryServerEvents tries the events of one server that need no message.
func (x *explorer) tryServerEvents(c cluster, at uint8) {
	s := x.servers.get(c.servers[at])
	if s.State == raft.Leader {
		x.tryLeaderEvents(c, at, s)
	} else {
		x.try(c, event{kind: timeout, at: at})
	}
	if len(s.unsynced) > 0 {
		x.try(c, event{kind: synced, at: at})
	}
	if int(c.crashes) < x.level.Crashes {
		x.try(c, event{kind: crash, at: at})
	}
}

// tryLeaderEvents tries a heartbeat, a client's command, and each membership change.
func (x *explorer) tryLeaderEvents(c cluster, at uint8, leader *server) {
	x.try(c, event{kind: heartbeat, at: at})
	if leader.countCommands() < x.level.Commands {
		x.try(c, event{kind: propose, at: at})
	}
	// A level with OnlyLearner allows one kind of change: the leader of the first elected term adds a server.
	const firstLeaderTerm = 2
	isTooLateForLearner := x.level.OnlyLearner && leader.Term > firstLeaderTerm
	areChangesUsedUp := int(c.changes) == x.level.Changes
	if areChangesUsedUp || isTooLateForLearner {
		return
	}
	for peer := range x.level.servers() {
		_, isMember := leader.Configuration.Member(ids[peer])
		if !isMember {
			x.try(c, event{kind: add, at: at, peer: uint8(peer)})
		} else if !x.level.OnlyLearner {
			x.try(c, event{kind: remove, at: at, peer: uint8(peer)})
		}
	}
}

// try adds the transitions of an event to x.transitions, if the event is possible.
func (x *explorer) try(c cluster, e event) {
	sent, possible, violation := x.apply(&c, e)
	switch {
	case violation != nil:
		x.transitions = append(x.transitions, transition{event: e, cluster: c, violation: violation})
	case possible:
		x.sendOrLose(c, e, sent)
	}
}

// sendOrLose adds a transition for each subset of the sent messages that can be in flight. The other
// messages are lost. Each call decides on the first message, and leaves the rest to a recursive call.
func (x *explorer) sendOrLose(c cluster, e event, sent []handle) {
	if len(sent) == 0 {
		x.transitions = append(x.transitions, transition{event: e, cluster: c})
		return
	}
	first, rest := sent[0], sent[1:]
	m := x.messages.get(first)

	// In the first branch, the message will arrive. The model delivers no reply to a caller that has given up.
	isLateReply := m.isReply && m.abandoned
	if c.hasRoom(x.level.InFlight) && !isLateReply {
		withMessage := c
		withMessage.addMessage(first)
		x.sendOrLose(withMessage, e, rest)
	}

	// In the second branch, the message is lost. A leader that waits for the reply gives up at once.
	if m.isAwaited() {
		_, _, violation := x.apply(&c, event{kind: expire, at: uint8(m.caller()), message: first})
		if violation != nil {
			x.transitions = append(x.transitions, transition{event: e, cluster: c, violation: violation})
			return
		}
	}
	x.sendOrLose(c, e, rest)
}

// apply updates c with the effect of an event, and checks the properties. It returns the messages that
// the server sends, without putting them in flight. An event is not possible if the core rejects it, or if
// it takes the server beyond the level's bounds.
func (x *explorer) apply(c *cluster, e event) (sent []handle, possible bool, violation error) {
	before := c.servers[e.at]
	o := x.outcomeOf(before, e)
	isRejected := o.next == none
	if isRejected || x.level.excludes(x.servers.get(o.next)) {
		return nil, false, o.violation
	}
	c.servers[e.at] = o.next
	switch e.kind {
	case deliver:
		c.removeMessage(e.message)
	case crash:
		c.crashes++
	case add, remove:
		c.changes++
	}
	affectsMessages := o.endedEpochs != 0 || e.kind == synced || e.kind == crash
	if affectsMessages {
		x.updateMessages(c, e, o.endedEpochs)
	}
	violation = o.violation
	hasChanged := o.next != before
	if violation == nil && hasChanged {
		violation = x.recordAndCheck(c, x.servers.get(before), x.servers.get(o.next))
	}
	return o.sent, true, violation
}

// updateMessages applies an event at a server to the messages that are already in flight:
//
//   - A sync releases the messages that were waiting for the server's disk, and a crash destroys them.
//   - The server abandons its requests if it crashes. It also abandons its AppendEntries to a peer whose
//     epoch has ended (see server.epoch). An abandoned request may still arrive, but its reply is dropped.
func (x *explorer) updateMessages(c *cluster, e event, endedEpochs serverSet) {
	for _, h := range c.messages {
		if h == none {
			continue
		}
		m := *x.messages.get(h)
		waitsForDisk := m.held && m.from == int(e.at)
		isOfEndedEpoch := m.call.AppendEntries != nil && endedEpochs.has(m.callee())
		isAbandoned := m.caller() == int(e.at) && (e.kind == crash || isOfEndedEpoch)
		isLostInCrash := waitsForDisk && e.kind == crash
		isUnwantedReply := isAbandoned && m.isReply
		if isLostInCrash || isUnwantedReply {
			c.removeMessage(h)
			continue
		}
		if waitsForDisk && e.kind == synced {
			m.held = false
		}
		if isAbandoned {
			m.abandoned = true
		}
		c.replaceMessage(h, x.internMessage(&m))
	}
}
