package sim

import "slices"

// This file controls time on a Stage. A script can fire one timer of one server, or advance that
// server's clock. It can also let time pass for the whole cluster, which the playground does while it
// plays. Methods identify a server by its number, starting at 1.

const (
	// TravelTicks is how long a message is in flight during Run.
	TravelTicks = 2
	// replyTicks is how long a server waits for a reply during Run.
	replyTicks = 10
)

// Run lets ticks pass for the whole cluster. In each tick, messages arrive, requests time out, and
// the servers' clocks advance. Run stops early if a check fails.
func (s *Stage) Run(ticks int) {
	for range ticks {
		if s.failure != nil {
			return
		}
		s.clock++
		s.deliverDueMessages()
		s.expireOldRequests()
		for _, n := range s.w.nodes {
			if n.up {
				s.Tick(n.number(), 1)
			}
		}
	}
}

// deliverDueMessages delivers the messages that have traveled for long enough, unless Hold holds them.
func (s *Stage) deliverDueMessages() {
	messages := slices.Clone(s.inFlight) // Each delivery changes s.inFlight.
	for _, m := range messages {
		if s.Age(m) >= TravelTicks && !s.isHeld(m) {
			s.deliver(m)
		}
	}
}

// expireOldRequests times out the requests that were sent replyTicks ago or earlier. That has no effect
// on a request whose reply has arrived.
func (s *Stage) expireOldRequests() {
	for len(s.requests) > 0 {
		oldest := s.requests[0]
		if s.Age(oldest) < replyTicks {
			return
		}
		s.expireRequest(oldest)
	}
}

// Clock returns the number of ticks that Run has let pass.
func (s *Stage) Clock() int { return s.clock }

// Age returns the number of ticks that Run has let pass since a message was sent.
func (s *Stage) Age(m *Message) int { return s.clock - m.sentAt }

// Timeout fires a server's election timer.
func (s *Stage) Timeout(number int) {
	s.doIfUp(number, func(n *node) { n.handleInput(n.replica.Raft().ElectionTimeout) })
}

// Heartbeat fires a leader's heartbeat timer.
func (s *Stage) Heartbeat(number int) {
	s.doIfUp(number, func(n *node) { n.handleInput(n.replica.Raft().HeartbeatTimeout) })
}

// Suspect gives a server the hint that a peer's process has ended, so that a follower need not wait
// for its election timeout. The hint may be false.
func (s *Stage) Suspect(number, peer int) {
	s.doIfUp(number, func(n *node) { n.suspect(s.node(peer)) })
}

// Tick advances one server's clock. A tick is 10 ms.
func (s *Stage) Tick(number, ticks int) {
	for range ticks {
		s.doIfUp(number, func(n *node) { n.tick() })
	}
}
