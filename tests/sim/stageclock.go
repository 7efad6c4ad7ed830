package sim

import "slices"

// This file lets time pass on a Stage, for the playground's Play.

const (
	// TravelTicks is how long a message is in flight while a Stage runs.
	TravelTicks = 2
	// replyTicks is how long a server waits for a reply while a Stage runs.
	replyTicks = 10
)

// Run lets ticks pass for the whole cluster: messages arrive, requests time out, and the servers' timers advance.
// Held messages stay in flight.
func (s *Stage) Run(ticks int) {
	for k := 0; k < ticks && s.failure == nil; k++ {
		s.clock++
		for _, m := range slices.Clone(s.inFlight) {
			if s.Age(m) >= TravelTicks && !s.isHeld(m) {
				s.deliver(m)
			}
		}
		for len(s.requests) > 0 && s.Age(s.requests[0]) >= replyTicks {
			s.expireRequest(s.requests[0])
		}
		for place, n := range s.w.nodes {
			if n.up {
				s.Tick(place+1, 1)
			}
		}
	}
}

// Clock returns the number of ticks for which the Stage has run.
func (s *Stage) Clock() int { return s.clock }

// Age returns the number of ticks for which the Stage has run since a message was sent.
func (s *Stage) Age(m *Message) int { return s.clock - m.sentAt }
