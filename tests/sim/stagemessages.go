package sim

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
)

// Message is a message on a Stage.
type Message struct {
	Select // names it: its label, sender, receiver, term and index
	Text   string
	ID     int // its number on this stage, from 1 on

	from, to *node
	arrive   func()
	request  *Message // of a reply
	expire   func()   // of a request: its caller gives up
	isLost   bool     // of a request: it or its reply is lost, and its caller does not know
}

func newMessage(from, to *node, label string, term raft.Term, index raft.Index, text string) Message {
	which := Select{Label: label, From: from.place + 1, To: to.place + 1, Term: term, Index: index}
	return Message{Select: which, Text: text, from: from, to: to}
}

// Select selects messages. Zero fields match any.
type Select struct {
	Label    string // AppendEntries, AppendEntriesReply, Heartbeat, RequestVote, PreVote, …
	From, To int    // numbers of servers
	Term     raft.Term
	// Index is the last index of a candidate's log, of a snapshot or of a success; the first entry
	// of AppendEntries; the entry before a heartbeat; or a conflict.
	Index raft.Index
	With  string // is part of the text
	Nth   int    // only the n-th of them, from 1 on
}

func (s Select) matches(m *Message) bool {
	return (s.Label == "" || s.Label == m.Label) &&
		(s.From == 0 || s.From == m.From) && (s.To == 0 || s.To == m.To) &&
		(s.Term == 0 || s.Term == m.Term) && (s.Index == 0 || s.Index == m.Index) &&
		strings.Contains(m.Text, s.With)
}

func (s Select) in(messages []*Message) []*Message {
	selected := slices.DeleteFunc(slices.Clone(messages), func(m *Message) bool { return !s.matches(m) })
	switch {
	case s.Nth == 0:
		return selected
	case s.Nth > len(selected):
		return nil
	}
	return selected[s.Nth-1 : s.Nth]
}

// Among selects one message by its name, so that the words still select it when other messages are
// missing.
func (m *Message) Among(all []*Message) Select {
	which := m.Select
	if same := which.in(all); len(same) > 1 {
		which.Nth = slices.Index(same, m) + 1
	}
	return which
}

// String is the selection in a script.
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

// InFlight returns the messages that have not arrived, the oldest first.
func (s *Stage) InFlight() []*Message { return s.inFlight }

// Unanswered returns the requests whose callers still wait, the oldest first.
func (s *Stage) Unanswered() []*Message { return s.calls }

// put takes a message that a server sends.
func (s *Stage) put(m Message, arrive func()) *Message {
	m.arrive = arrive
	s.sent++
	m.ID = s.sent
	if s.IsCut(m.From, m.To) {
		s.lose(&m)
		return &m
	}
	s.reportMessage(Sent, &m)
	s.inFlight = append(s.inFlight, &m)
	return &m
}

// call is put for a request.
func (s *Stage) call(m Message, arrive, expire func()) *Message {
	request := s.put(m, arrive)
	request.expire = expire
	s.calls = append(s.calls, request)
	return request
}

func (s *Stage) take(m *Message) {
	if k := slices.Index(s.inFlight, m); k >= 0 {
		s.inFlight = slices.Delete(s.inFlight, k, k+1)
	}
}

func (s *Stage) deliver(m *Message) {
	if s.Arriving != nil {
		s.Arriving(m.Among(s.inFlight))
	}
	s.take(m)
	s.arrive(m)
}

func (s *Stage) arrive(m *Message) {
	if !m.to.up || s.IsCut(m.From, m.To) {
		s.lose(m)
		return
	}
	s.reportMessage(Received, m)
	s.do(m.arrive)
}

// Deliver delivers the selected messages, not those that follow from them. It returns their number.
func (s *Stage) Deliver(which Select) int {
	selected := which.in(s.inFlight)
	for _, m := range selected {
		if s.failure == nil {
			s.deliver(m)
		}
	}
	return len(selected)
}

// Repeat delivers them and leaves them in flight, so they will arrive again.
func (s *Stage) Repeat(which Select) int {
	selected := which.in(s.inFlight)
	for _, m := range selected {
		s.arrive(m)
	}
	return len(selected)
}

// Lose loses them. Their senders wait until Expire.
func (s *Stage) Lose(which Select) int {
	selected := which.in(s.inFlight)
	for _, m := range selected {
		s.take(m)
		s.lose(m)
	}
	return len(selected)
}

func (s *Stage) lose(m *Message) {
	m.call().isLost = true
	s.reportMessage(Lost, m)
}

// call returns the request to which a message belongs.
func (m *Message) call() *Message {
	if m.request != nil {
		return m.request
	}
	return m
}

// Drop loses them, and their callers give up at once, as when a connection breaks.
func (s *Stage) Drop(which Select) int {
	selected := which.in(s.inFlight)
	for _, m := range selected {
		s.take(m)
		s.lose(m)
		s.giveUp(m.call())
	}
	return len(selected)
}

func (s *Stage) giveUp(request *Message) {
	s.calls = slices.DeleteFunc(s.calls, func(o *Message) bool { return o == request })
	s.do(request.expire)
}

// Expire lets callers give up the selected requests, whether they have arrived or not.
func (s *Stage) Expire(which Select) int {
	selected := which.in(s.calls)
	for _, m := range selected {
		s.giveUp(m)
	}
	return len(selected)
}

// Hold makes Settle leave messages in flight, also those that are sent later, until Release.
func (s *Stage) Hold(which Select) { s.held = append(s.held, which) }

// Release ends all holds.
func (s *Stage) Release() { s.held = nil }

// Settle delivers all messages, and what follows from them.
func (s *Stage) Settle() {
	const enough = 10_000 // for any script
	for range enough {
		k := slices.IndexFunc(s.inFlight, func(m *Message) bool {
			return !slices.ContainsFunc(s.held, func(h Select) bool { return h.matches(m) })
		})
		if k < 0 || s.failure != nil {
			return
		}
		s.deliver(s.inFlight[k])
	}
	s.do(func() { fail(liveness, "the servers still send after %d messages", enough) })
}

// Cut lets nothing pass from one server to another. The other direction stays open.
func (s *Stage) Cut(from, to int) { s.w.network.cut[from-1][to-1] = true }

// Heal ends all cuts. Lost messages stay lost: a leader does not send the entries in them again
// until Expire ends its wait for the reply.
func (s *Stage) Heal() { s.w.network.mend() }

// Reconnect ends a cut, and the callers of requests that were lost between the two servers give up.
func (s *Stage) Reconnect(from, to int) {
	s.w.network.cut[from-1][to-1] = false
	for _, request := range slices.Clone(s.calls) {
		if request.isLost && (request.From == from && request.To == to || request.From == to && request.To == from) {
			s.giveUp(request)
		}
	}
}

// describe describes a request by its kind and the fields of Figure 2.
func describe(from, to *node, args any) Message {
	label := labelOf(args)
	switch a := args.(type) {
	case raft.RequestVoteArgs:
		wanted := choose(a.LeadershipTransfer, ", the leader asks for it", "")
		return newMessage(from, to, label, a.Term, a.LastLogIndex, fmt.Sprintf("term %d, last %s%s", a.Term, at(a.LastLogIndex, a.LastLogTerm), wanted))
	case raft.AppendEntriesArgs:
		text, index := fmt.Sprintf("term %d, prev %s", a.Term, at(a.PrevLogIndex, a.PrevLogTerm)), a.PrevLogIndex
		if len(a.Entries) > 0 {
			text, index = text+", entries "+entriesText(a.Entries), index+1
		}
		text += fmt.Sprintf(", commit %d", a.LeaderCommit)
		if a.ReadRound > 0 {
			text += fmt.Sprintf(", read round %d", a.ReadRound)
		}
		return newMessage(from, to, label, a.Term, index, text)
	case raft.InstallSnapshotArgs:
		text := fmt.Sprintf("term %d, through %s, offset %d%s", a.Term, at(a.LastIncludedIndex, a.LastIncludedTerm), a.Offset, choose(a.Done, ", done", ""))
		return newMessage(from, to, label, a.Term, a.LastIncludedIndex, text)
	case raft.TimeoutNowArgs:
		return newMessage(from, to, label, a.Term, 0, fmt.Sprintf("term %d", a.Term))
	}
	return newMessage(from, to, label, 0, 0, "requests a read index")
}

func labelOf(args any) string {
	switch a := args.(type) {
	case raft.RequestVoteArgs:
		return choose(a.PreVote, "PreVote", "RequestVote")
	case raft.AppendEntriesArgs:
		return choose(len(a.Entries) == 0, "Heartbeat", "AppendEntries")
	}
	return strings.TrimSuffix(strings.TrimPrefix(fmt.Sprintf("%T", args), "raft."), "Args")
}

// describeReply describes a reply and, as the reply itself says only yes or no, what it is about.
func describeReply(from, to *node, args, reply any) Message {
	m := newMessage(from, to, labelOf(args)+"Reply", 0, 0, "")
	switch r := reply.(type) {
	case raft.RequestVoteReply:
		m.Term, m.Text = r.Term, fmt.Sprintf("term %d, %s", r.Term, choose(r.VoteGranted, "granted", "refused"))
		if r.RemovedAt > 0 {
			m.Text += fmt.Sprintf(", removed at %d, committed in term %d", r.RemovedAt, r.CommitTerm)
		}
	case raft.AppendEntriesReply:
		a := args.(raft.AppendEntriesArgs)
		m.Term, m.Text = r.Term, fmt.Sprintf("term %d, refused", r.Term)
		switch {
		case r.Success:
			m.Index = a.PrevLogIndex + raft.Index(len(a.Entries))
			m.Text = fmt.Sprintf("term %d, success up to %d", r.Term, m.Index)
		case r.Term == a.Term:
			m.Index = r.ConflictIndex
			m.Text += ": conflict " + at(r.ConflictIndex, r.ConflictTerm)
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
		m.Term, m.Index, m.Text = r.Term, a.LastIncludedIndex, fmt.Sprintf("term %d, %s", r.Term, text)
	case raft.TimeoutNowReply:
		m.Term, m.Text = r.Term, fmt.Sprintf("term %d", r.Term)
	case raft.ReadIndexReply:
		m.Text = choose(r.Success, fmt.Sprintf("from %d", r.Index), "I do not lead")
	}
	return m
}

// entriesText writes entries as 3@1, and several of one term as 3..7@1.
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

func at(i raft.Index, t raft.Term) string { return raft.Entry{Index: i, Term: t}.String() }

func choose(yes bool, a, b string) string {
	if yes {
		return a
	}
	return b
}
