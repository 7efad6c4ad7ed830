package explore

// This file lists the events that can happen to a server in the model.

// event is one input to one server. Only some kinds use peer or message, and the others leave these fields
// zero. An event has no pointers, so that equal events are equal map keys.
type event struct {
	kind    eventKind
	at      uint8  // the index in ids of the server to which the event happens
	peer    uint8  // the index of the server to add or remove, or of the follower whose read is answered
	message handle // the message to deliver, or the message whose request expires
}

// eventKind says what happens. transitions.go decides when each kind is possible.
type eventKind uint8

const (
	timeout    eventKind = iota // The election timer fires.
	heartbeat                   // A leader's heartbeat timer fires.
	propose                     // A client sends a command to a leader.
	add                         // An operator asks a leader to add a server.
	remove                      // An operator asks a leader to remove a server.
	synced                      // The disk syncs all pending writes.
	crash                       // The server crashes and restarts.
	deliver                     // A message arrives.
	expire                      // A leader stops waiting for the reply to a request.
	askRead                     // A follower sends a request for a read index.
	answerRead                  // The request for a read index arrives at a leader.
)
