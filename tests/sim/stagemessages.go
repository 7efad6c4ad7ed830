package sim

import "slices"

// This file is the network of a Stage. It holds the messages in flight, and lets a script deliver,
// repeat, hold and lose them. A script picks messages with a Select (see stageselect.go), and names
// servers by their numbers, starting at 1.
//
// Losing a request and timing it out are separate commands, so that a script can put either first.

// Message is a request or a reply on a Stage.
type Message struct {
	Select        // the message's label, sender, receiver, term and index
	Text   string // the message's content, as a transcript shows it
	ID     int    // the message's number in the order of sending, starting at 1

	from, to *node
	body     any // the arguments or the reply, as package raft defines them
	sentAt   int // the Stage's clock when the message was sent
	// arrive hands the message to its receiver.
	arrive func()
	// request is the request to which this message replies. It is nil if this message is a request.
	request *Message
	// expire makes the sender of a request stop waiting for the reply. It does nothing if the
	// sender has already stopped.
	expire func()
	// isLost is set on a request when the request or its reply has been lost.
	isLost bool
	// isAnswered is set on a request when its reply has arrived.
	isAnswered bool
}

// InFlight returns the messages in flight, the oldest first.
func (s *Stage) InFlight() []*Message { return s.inFlight }

// Unanswered returns the requests that Expire can select, the oldest first. A request stays in the
// list until Expire, Drop, Reconnect or Run ends it, even if its reply has arrived.
func (s *Stage) Unanswered() []*Message { return s.requests }

// send puts a message in flight, or loses it at once if Cut blocks its way. The Stage calls arrive
// when it delivers the message.
func (s *Stage) send(m Message, arrive func()) *Message {
	m.arrive = arrive
	s.sent++
	m.ID = s.sent
	m.sentAt = s.clock
	if s.IsCut(m.From, m.To) {
		s.lose(&m)
		return &m
	}
	s.reportMessage(Sent, &m)
	s.inFlight = append(s.inFlight, &m)
	return &m
}

// sendRequest sends a request. The Stage calls arrive when it delivers the request, and expire when the
// sender is to stop waiting for the reply.
func (s *Stage) sendRequest(m Message, arrive, expire func()) *Message {
	request := s.send(m, arrive)
	request.expire = expire
	s.requests = append(s.requests, request)
	return request
}

func (s *Stage) removeInFlight(m *Message) {
	if k := slices.Index(s.inFlight, m); k >= 0 {
		s.inFlight = slices.Delete(s.inFlight, k, k+1)
	}
}

// deliver ends a message's flight, and hands it to its receiver.
func (s *Stage) deliver(m *Message) {
	if s.Arriving != nil {
		s.Arriving(m)
	}
	s.removeInFlight(m)
	s.arrive(m)
}

// arrive hands a message to its receiver. The message is lost if the receiver is down or the link
// is cut.
func (s *Stage) arrive(m *Message) {
	if !m.to.up || s.IsCut(m.From, m.To) {
		s.lose(m)
		return
	}
	if m.request != nil {
		m.request.isAnswered = true
	}
	s.reportMessage(Received, m)
	s.do(m.arrive)
}

// Deliver delivers the selected messages, and returns how many were selected. Any messages that the
// receivers send in response stay in flight.
func (s *Stage) Deliver(which Select) int {
	selected := which.filter(s.inFlight)
	for _, m := range selected {
		if s.failure == nil {
			s.deliver(m)
		}
	}
	return len(selected)
}

// Repeat delivers the selected messages but also leaves them in flight, so that they can arrive
// again. It returns how many were selected.
func (s *Stage) Repeat(which Select) int {
	selected := which.filter(s.inFlight)
	for _, m := range selected {
		s.arrive(m)
	}
	return len(selected)
}

// Lose discards the selected messages, and returns how many were selected. The servers that made
// the requests keep waiting for replies until Expire.
func (s *Stage) Lose(which Select) int {
	selected := which.filter(s.inFlight)
	for _, m := range selected {
		s.removeInFlight(m)
		s.lose(m)
	}
	return len(selected)
}

// lose reports the loss of a message. Whether a request or its reply is lost, the request is
// marked, so that Reconnect can expire it.
func (s *Stage) lose(m *Message) {
	m.originalRequest().isLost = true
	s.reportMessage(Lost, m)
}

// originalRequest returns the request to which m replies, or m itself if m is a request.
func (m *Message) originalRequest() *Message {
	if m.request != nil {
		return m.request
	}
	return m
}

// Drop is like Lose, but the requests fail at once, as they do when a connection breaks. If a reply is
// dropped, the request that it answers fails.
func (s *Stage) Drop(which Select) int {
	selected := which.filter(s.inFlight)
	for _, m := range selected {
		s.removeInFlight(m)
		s.lose(m)
		s.expireRequest(m.originalRequest())
	}
	return len(selected)
}

// expireRequest makes the sender of a request stop waiting for the reply.
func (s *Stage) expireRequest(request *Message) {
	s.requests = slices.DeleteFunc(s.requests, func(m *Message) bool { return m == request })
	s.do(request.expire)
}

// Expire makes the selected requests time out at their senders, whether or not the requests have
// arrived. It returns how many were selected.
func (s *Stage) Expire(which Select) int {
	selected := which.filter(s.requests)
	for _, m := range selected {
		s.expireRequest(m)
	}
	return len(selected)
}

// Hold makes Settle and Run skip the selected messages until Release is called. The hold also covers
// matching messages that are sent later.
func (s *Stage) Hold(which Select) { s.held = append(s.held, which) }

// Release ends all holds.
func (s *Stage) Release() { s.held = nil }

func (s *Stage) isHeld(m *Message) bool {
	return slices.ContainsFunc(s.held, func(hold Select) bool { return hold.matches(m) })
}

// Settle keeps delivering messages, the oldest first, until only held messages are in flight.
func (s *Stage) Settle() {
	const maxDeliveries = 10_000 // No script needs this many, unless the servers never stop sending.
	isFree := func(m *Message) bool { return !s.isHeld(m) }
	for range maxDeliveries {
		oldest := slices.IndexFunc(s.inFlight, isFree)
		if oldest < 0 || s.failure != nil {
			return
		}
		s.deliver(s.inFlight[oldest])
	}
	s.do(func() { failProgress(liveness, "the servers still send after %d messages", maxDeliveries) })
}

// Cut blocks all messages from one server to another. The opposite direction is not affected.
func (s *Stage) Cut(from, to int) { s.w.network.cut[from-1][to-1] = true }

// IsCut reports whether messages from one server to another are blocked.
func (s *Stage) IsCut(from, to int) bool { return s.w.network.cut[from-1][to-1] }

// Heal ends all cuts. Lost messages stay lost. A leader resends the entries of a lost request only
// after Expire has made that request time out.
func (s *Stage) Heal() { s.w.network.endPartitions() }

// Reconnect ends the cut from one server to another. It also expires every request between the two
// servers, in either direction, that was lost or whose reply was lost.
func (s *Stage) Reconnect(from, to int) {
	s.w.network.cut[from-1][to-1] = false
	requests := slices.Clone(s.requests) // expireRequest changes s.requests.
	for _, request := range requests {
		forward := request.From == from && request.To == to
		backward := request.From == to && request.To == from
		if request.isLost && (forward || backward) {
			s.expireRequest(request)
		}
	}
}
