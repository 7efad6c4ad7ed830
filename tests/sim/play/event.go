package play

import "dbdb/tests/sim"

// Event is one thing that has happened, with the reason for it. It is the JSON form of a sim.StageEvent.
type Event struct {
	Kind string `json:"k"`            // a sim.StageEventKind, such as "sent" or "crashed"
	At   int    `json:"at,omitempty"` // the number of the server at which the event happened

	// These fields are set if the event concerns a message.
	Peer      int    `json:"to,omitempty"`    // the number of the server at the other end of the message
	ID        int    `json:"id,omitempty"`    // the ID of the message
	RequestID int    `json:"about,omitempty"` // the ID of the request, if the message is a reply
	Label     string `json:"label,omitempty"` // the type of the message, such as "RequestVote"

	Text string `json:"text"` // the event in words

	// These fields are set if the server has followed one of Raft's rules. A message also sets Term.
	Rule   string `json:"rule,omitempty"`  // the raft.Rule
	State  string `json:"state,omitempty"` // the server's role
	Term   int    `json:"term,omitempty"`  // the term of the server, or of the message
	Index  int    `json:"index,omitempty"` // the log index that the rule concerns, if any
	Source string `json:"src,omitempty"`   // the file and line that reported the rule

	Response *sim.Response `json:"response,omitempty"` // the result that a client or the operator got, if any
	Decision *Decision     `json:"decision,omitempty"` // the comparisons behind the rule (see decisions.go)
	Account  Account       `json:"account,omitzero"`   // what the server did and why, in words (see accounts.go)
}

// eventOf returns the JSON form of an event. The Witness adds the Decision and the Account.
func eventOf(e sim.StageEvent) Event {
	event := Event{
		Kind:      string(e.Kind),
		At:        e.At.Number,
		Peer:      e.Peer.Number,
		ID:        e.Message,
		RequestID: e.Request,
		Label:     e.Label,
		Text:      e.Text,
		Term:      int(e.Term),
		Response:  e.Response,
	}
	if e.Kind == sim.Transition { // The server has followed one of Raft's rules, which e.Event describes.
		event.Rule = string(e.Event.Rule)
		event.State = e.Event.State.String()
		event.Term = int(e.Event.Term)
		event.Index = int(e.Event.Index)
		event.Source = e.Source
	}
	return event
}
