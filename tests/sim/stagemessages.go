package sim

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
)

// This file is the network of a Stage. It holds the messages in flight, lets a script select,
// deliver and lose them, and describes them for the transcript.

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

func newMessage(from, to *node, label string, term raft.Term, index raft.Index, text string) Message {
	which := Select{Label: label, From: from.place + 1, To: to.place + 1, Term: term, Index: index}
	return Message{Select: which, Text: text, from: from, to: to}
}

// Select is a filter for messages. A field with its zero value matches every message.
type Select struct {
	Label    string // the message's type, such as AppendEntries, Heartbeat or PreVoteReply
	From, To int    // the numbers of the sender and the receiver
	Term     raft.Term
	// Index has a different meaning for each type of message:
	//
	//	RequestVote, PreVote            the last index of the candidate's log
	//	AppendEntries                   the index of the first entry
	//	Heartbeat                       PrevLogIndex
	//	AppendEntriesReply              the last index acknowledged, or the index of the conflict
	//	HeartbeatReply                  the same as for AppendEntriesReply
	//	InstallSnapshot and its reply   the last index that the snapshot covers
	Index raft.Index
	With  string // a substring of the message's Text
	// Nth narrows the selection to the n-th matching message, starting at 1.
	Nth int
}

// matches reports whether a message passes the filter. It ignores Nth.
func (s Select) matches(m *Message) bool {
	return (s.Label == "" || s.Label == m.Label) &&
		(s.From == 0 || s.From == m.From) && (s.To == 0 || s.To == m.To) &&
		(s.Term == 0 || s.Term == m.Term) && (s.Index == 0 || s.Index == m.Index) &&
		strings.Contains(m.Text, s.With)
}

// filter returns the selected messages in a new slice.
func (s Select) filter(messages []*Message) []*Message {
	selected := slices.DeleteFunc(slices.Clone(messages), func(m *Message) bool { return !s.matches(m) })
	switch {
	case s.Nth == 0:
		return selected
	case s.Nth > len(selected):
		return nil
	}
	return selected[s.Nth-1 : s.Nth]
}

// Among returns a Select that picks only m out of all. It uses Nth only if another message has the
// same fields. The Select thus keeps picking m when a script is shortened and other messages vanish.
func (m *Message) Among(all []*Message) Select {
	which := m.Select
	if same := which.filter(all); len(same) > 1 {
		which.Nth = slices.Index(same, m) + 1
	}
	return which
}

// String formats the Select in the syntax of a script.
func (s Select) String() string {
	var words []string
	add := func(isSet bool, format string, args ...any) {
		if isSet {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	server := func(n int) string { return choose(n == 0, "", fmt.Sprintf("n%d", n)) }
	add(s.Label != "", "%s", s.Label)
	add(s.From != 0 || s.To != 0, "%s->%s", server(s.From), server(s.To))
	add(s.Term != 0, "term=%d", s.Term)
	add(s.Index != 0, "index=%d", s.Index)
	add(s.With != "", "with=(%s)", s.With)
	add(s.Nth != 0, "nth=%d", s.Nth)
	return strings.Join(words, " ")
}

// InFlight returns the messages in flight, the oldest first.
func (s *Stage) InFlight() []*Message { return s.inFlight }

// Unanswered returns the requests that Expire can select, the oldest first. A request stays in the
// list until Expire, Drop, Reconnect or Run ends it, even if its reply has arrived.
func (s *Stage) Unanswered() []*Message { return s.requests }

// send puts a message in flight, or loses it at once if its link is cut. The Stage calls arrive when
// it delivers the message.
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

func (s *Stage) deliver(m *Message) {
	if s.Arriving != nil {
		s.Arriving(m.Among(s.inFlight))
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

// Drop is like Lose, but the requests fail at once, as they do when a connection breaks.
func (s *Stage) Drop(which Select) int {
	selected := which.filter(s.inFlight)
	for _, m := range selected {
		s.removeInFlight(m)
		s.lose(m)
		s.expireRequest(m.originalRequest())
	}
	return len(selected)
}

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

// Hold makes Settle skip the selected messages until Release is called. The hold also covers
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
	for range maxDeliveries {
		k := slices.IndexFunc(s.inFlight, func(m *Message) bool { return !s.isHeld(m) })
		if k < 0 || s.failure != nil {
			return
		}
		s.deliver(s.inFlight[k])
	}
	s.do(func() { failProgress(liveness, "the servers still send after %d messages", maxDeliveries) })
}

// Cut blocks all messages from one server to another. The opposite direction is not affected.
func (s *Stage) Cut(from, to int) { s.w.network.cut[from-1][to-1] = true }

// Heal ends all cuts. Lost messages stay lost. A leader resends the entries of a lost request only
// after Expire has made that request time out.
func (s *Stage) Heal() { s.w.network.endPartitions() }

// Reconnect ends the cut from one server to another. It also expires every request between the two
// servers, in either direction, that was lost or whose reply was lost.
func (s *Stage) Reconnect(from, to int) {
	s.w.network.cut[from-1][to-1] = false
	for _, request := range slices.Clone(s.requests) {
		forward := request.From == from && request.To == to
		backward := request.From == to && request.To == from
		if request.isLost && (forward || backward) {
			s.expireRequest(request)
		}
	}
}

// describeRequest returns the Message for a request. Its Text shows the request's main fields.
func describeRequest(from, to *node, args any) Message {
	m := summarizeRequest(from, to, args)
	m.body = args
	return m
}

func summarizeRequest(from, to *node, args any) Message {
	label := labelOf(args)
	switch a := args.(type) {
	case raft.RequestVoteArgs:
		text := fmt.Sprintf("term %d, last %s", a.Term, indexAtTerm(a.LastLogIndex, a.LastLogTerm))
		if a.LeadershipTransfer {
			text += ", the leader asks for it"
		}
		return newMessage(from, to, label, a.Term, a.LastLogIndex, text)
	case raft.AppendEntriesArgs:
		text := fmt.Sprintf("term %d, prev %s", a.Term, indexAtTerm(a.PrevLogIndex, a.PrevLogTerm))
		index := a.PrevLogIndex
		if len(a.Entries) > 0 {
			text += ", entries " + entriesText(a.Entries)
			index++
		}
		text += fmt.Sprintf(", commit %d", a.LeaderCommit)
		if a.ReadRound > 0 {
			text += fmt.Sprintf(", read round %d", a.ReadRound)
		}
		return newMessage(from, to, label, a.Term, index, text)
	case raft.InstallSnapshotArgs:
		text := fmt.Sprintf("term %d, through %s, offset %d", a.Term, indexAtTerm(a.LastIncludedIndex, a.LastIncludedTerm), a.Offset)
		if a.Done {
			text += ", done"
		}
		return newMessage(from, to, label, a.Term, a.LastIncludedIndex, text)
	case raft.TimeoutNowArgs:
		return newMessage(from, to, label, a.Term, 0, fmt.Sprintf("term %d", a.Term))
	}
	return newMessage(from, to, label, 0, 0, "requests a read index")
}

// labelOf returns the Select.Label of a request.
func labelOf(args any) string {
	switch a := args.(type) {
	case raft.RequestVoteArgs:
		return choose(a.PreVote, "PreVote", "RequestVote")
	case raft.AppendEntriesArgs:
		return choose(len(a.Entries) == 0, "Heartbeat", "AppendEntries")
	}
	typeName := strings.TrimPrefix(fmt.Sprintf("%T", args), "raft.")
	return strings.TrimSuffix(typeName, "Args")
}

// describeReply returns the Message for a reply. It needs the request too, because a reply does not
// say which entries or which snapshot it acknowledges.
func describeReply(from, to *node, args, reply any) Message {
	m := newMessage(from, to, labelOf(args)+"Reply", 0, 0, "")
	m.body = reply
	switch r := reply.(type) {
	case raft.RequestVoteReply:
		m.Term = r.Term
		m.Text = fmt.Sprintf("term %d, %s", r.Term, choose(r.VoteGranted, "granted", "refused"))
		if r.RemovedAt > 0 {
			m.Text += fmt.Sprintf(", removed at %d, committed in term %d", r.RemovedAt, r.CommitTerm)
		}
	case raft.AppendEntriesReply:
		a := args.(raft.AppendEntriesArgs)
		m.Term = r.Term
		m.Text = fmt.Sprintf("term %d, refused", r.Term)
		switch {
		case r.Success:
			m.Index = a.PrevLogIndex + raft.Index(len(a.Entries))
			m.Text = fmt.Sprintf("term %d, success up to %d", r.Term, m.Index)
		case r.Term == a.Term:
			m.Index = r.ConflictIndex
			m.Text += ": conflict " + indexAtTerm(r.ConflictIndex, r.ConflictTerm)
		}
	case raft.InstallSnapshotReply:
		a := args.(raft.InstallSnapshotArgs)
		text := fmt.Sprintf("wants offset %d", r.Offset)
		switch {
		case r.Installed:
			text = "installed"
		case r.Term > a.Term:
			text = "refused"
		case a.Size > 0 && r.Offset == a.Size:
			text = fmt.Sprintf("has all of its %d bytes", a.Size)
		}
		m.Term = r.Term
		m.Index = a.LastIncludedIndex
		m.Text = fmt.Sprintf("term %d, %s", r.Term, text)
	case raft.TimeoutNowReply:
		m.Term = r.Term
		m.Text = fmt.Sprintf("term %d", r.Term)
	case raft.ReadIndexReply:
		m.Text = choose(r.Success, fmt.Sprintf("from %d", r.Index), "I do not lead")
	}
	return m
}

// entriesText formats an entry as index@term, such as 3@1. It abbreviates consecutive entries of
// one term, such as 3..7@1.
func entriesText(entries []raft.Entry) string {
	var runs []string
	for k := 0; k < len(entries); {
		end := k
		for end+1 < len(entries) && entries[end+1].Term == entries[k].Term {
			end++
		}
		run := entries[end].String()
		if end > k {
			run = fmt.Sprintf("%d..%s", entries[k].Index, run)
		}
		runs = append(runs, run)
		k = end + 1
	}
	return strings.Join(runs, " ")
}

// indexAtTerm formats an index and a term as index@term.
func indexAtTerm(i raft.Index, t raft.Term) string { return raft.Entry{Index: i, Term: t}.String() }

func choose(condition bool, ifTrue, ifFalse string) string {
	if condition {
		return ifTrue
	}
	return ifFalse
}
