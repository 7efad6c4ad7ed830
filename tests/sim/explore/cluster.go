package explore

import (
	"slices"

	"dbdb/raft"
)

const maxInFlight = 2

// cluster is a state of the whole cluster. Servers, messages and the history are numbers in the
// explorer's tables.
type cluster struct {
	servers          [maxServers]uint32
	messages         [maxInFlight]uint32 // sorted; 0 is none
	history          uint32
	crashes, changes uint8
}

// transition is an event, and a state that can follow it.
type transition struct {
	event
	cluster
	violation error // the property that the state breaks
}

// next returns everything that can happen in a state. The result is valid until the next call.
func (x *explorer) next(c cluster) []transition {
	x.transitions = x.transitions[:0]
	for place := range x.level.servers() {
		at, s := uint8(place), x.servers.all[c.servers[place]]
		if s.State == raft.Leader {
			x.tryLeader(c, at, s)
		} else {
			x.try(c, event{kind: timeout, place: at})
		}
		if len(s.unsynced) > 0 {
			x.try(c, event{kind: synced, place: at})
		}
		if int(c.crashes) < x.level.Crashes {
			x.try(c, event{kind: crash, place: at})
		}
	}
	for _, n := range c.messages {
		m := x.messages.all[n]
		if n != 0 && !m.held {
			x.try(c, event{deliver, uint8(m.to), n})
		}
		if n != 0 && m.isAwaited() {
			x.try(c, event{expire, uint8(m.caller()), n})
		}
	}
	if x.level.Reads {
		x.tryRead(c)
	}
	return x.transitions
}

func (x *explorer) tryLeader(c cluster, at uint8, s *server) {
	x.try(c, event{kind: heartbeat, place: at})
	commands := 0
	for _, e := range s.log {
		if e.Kind == raft.EntryCommand {
			commands++
		}
	}
	if commands < x.level.Commands {
		x.try(c, event{kind: propose, place: at})
	}
	if int(c.changes) == x.level.Changes || x.level.OnlyLearner && s.Term > 2 {
		return
	}
	for other := range x.level.servers() {
		if _, isMember := s.Configuration.Member(ids[other]); !isMember {
			x.try(c, event{add, at, uint32(other)})
		} else if !x.level.OnlyLearner {
			x.try(c, event{remove, at, uint32(other)})
		}
	}
}

// try adds the transitions of an event, if it is possible.
func (x *explorer) try(c cluster, e event) {
	sent, violation, possible := x.happen(&c, e)
	switch {
	case violation != nil:
		x.transitions = append(x.transitions, transition{e, c, violation})
	case possible:
		x.send(c, e, sent)
	}
}

// send adds a transition for each choice of the messages that will arrive. The others are lost.
func (x *explorer) send(c cluster, e event, sent []uint32) {
	if len(sent) == 0 {
		x.transitions = append(x.transitions, transition{event: e, cluster: c})
		return
	}
	m := x.messages.all[sent[0]]
	if hasRoom := c.messages[maxInFlight-x.level.InFlight] == 0; hasRoom && !(m.isReply && m.abandoned) {
		arrives := c
		arrives.replace(0, sent[0])
		x.send(arrives, e, sent[1:])
	}
	if m.isAwaited() {
		if _, violation, _ := x.happen(&c, event{expire, uint8(m.caller()), sent[0]}); violation != nil {
			x.transitions = append(x.transitions, transition{e, c, violation})
			return
		}
	}
	x.send(c, e, sent[1:])
}

// replace puts one message in the place of another.
func (c *cluster) replace(old, new uint32) {
	if k := slices.Index(c.messages[:], old); k >= 0 {
		c.messages[k] = new
		slices.Sort(c.messages[:])
	}
}

// happen changes the server to which an event happens, and returns what it sends.
func (x *explorer) happen(c *cluster, e event) (sent []uint32, violation error, possible bool) {
	old := c.servers[e.place]
	o, known := x.outcomes[input{old, e}]
	if !known {
		o = x.after(x.servers.all[old], e)
		x.outcomes[input{old, e}] = o
	}
	if o.next == 0 || x.level.excludes(x.servers.all[o.next]) {
		return nil, o.violation, false
	}
	c.servers[e.place] = o.next
	switch e.kind {
	case deliver:
		c.replace(e.about, 0)
	case crash:
		c.crashes++
	case add, remove:
		c.changes++
	}
	if o.restarted != 0 || e.kind == synced || e.kind == crash {
		x.updateMessages(c, e, o.restarted)
	}
	if o.violation == nil && o.next != old {
		o.violation = x.check(c, x.servers.all[old], x.servers.all[o.next])
	}
	return o.sent, o.violation, true
}

// updateMessages releases the messages that a sync was to precede, drops those that a crash destroys,
// and abandons requests whose caller has crashed or replicates anew.
func (x *explorer) updateMessages(c *cluster, e event, restarted uint8) {
	for _, n := range c.messages {
		if n == 0 {
			continue
		}
		m := *x.messages.all[n]
		held := m.held && m.from == int(e.place)
		abandoned := m.caller() == int(e.place) && (e.kind == crash || m.call.AppendEntries != nil && restarted>>m.peer()&1 == 1)
		if held && e.kind == crash || abandoned && m.isReply {
			c.replace(n, 0)
			continue
		}
		m.held = m.held && !(held && e.kind == synced)
		m.abandoned = m.abandoned || abandoned
		c.replace(n, x.messageNumber(&m))
	}
}
