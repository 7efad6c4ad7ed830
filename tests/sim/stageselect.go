package sim

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
)

// This file defines how a script names the messages that it wants to deliver or lose. In the command
// "deliver RequestVote n1->n2", for example, the words after "deliver" are a Select.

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

// String formats the Select in the syntax of a script, as in "AppendEntries n1->n2 term=2 nth=1". A
// side of the arrow is empty if it matches every server.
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

// matches reports whether a message passes the filter. It ignores Nth.
func (s Select) matches(m *Message) bool {
	return matchesField(s.Label, m.Label) &&
		matchesField(s.From, m.From) &&
		matchesField(s.To, m.To) &&
		matchesField(s.Term, m.Term) &&
		matchesField(s.Index, m.Index) &&
		strings.Contains(m.Text, s.With)
}

// matchesField reports whether a field of a Select is unset, or equals the message's field.
func matchesField[T comparable](want, got T) bool {
	var unset T
	return want == unset || want == got
}

// filter returns the selected messages in a new slice.
func (s Select) filter(messages []*Message) []*Message {
	var selected []*Message
	for _, m := range messages {
		if s.matches(m) {
			selected = append(selected, m)
		}
	}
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
	same := which.filter(all)
	if len(same) > 1 {
		which.Nth = slices.Index(same, m) + 1
	}
	return which
}
