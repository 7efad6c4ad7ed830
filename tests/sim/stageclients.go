package sim

import (
	"fmt"
	"slices"
)

// This file exports what each client of a Stage knows about its request, which the playground's web UI
// draws. Every request of a script counts as a client of its own, and so does every retry.

// ClientOutcome is what a client knows about its request. The web UI uses the same strings.
type ClientOutcome string

// A request waits, and then ends in one of the other outcomes.
const (
	Waiting      ClientOutcome = "waiting"
	Acknowledged ClientOutcome = "acknowledged" // The write is committed, or the read has its value.
	Rejected     ClientOutcome = "rejected"     // The request certainly had no effect.
	Unknown      ClientOutcome = "unknown"      // The request may have taken effect, or may still do so.
)

// ClientState describes a client, which has sent one request.
type ClientState struct {
	Server  int           `json:"server"`  // the number of the server that received the request
	Request string        `json:"request"` // such as "write x=1" or "read x"
	Outcome ClientOutcome `json:"outcome"`
	Detail  string        `json:"detail,omitempty"` // the value that a read found, or the reason for the outcome
	// IsRetried is set once the client has sent the request again, and so no longer waits for this
	// answer.
	IsRetried bool `json:"retried,omitempty"`
	// Harm says how the client's result was wrong, if it was. Only JudgedClients and HarmedClients set it.
	Harm Harm `json:"harm,omitempty"`
}

// stageClient is a request that a script has sent.
type stageClient struct {
	op *operation
	// generation identifies the server's process, whose end breaks the client's connection.
	generation uint64
	// wasDown is set if the server was down, so that the client could not connect.
	wasDown bool
	// wasLeader is set if the server was a leader when the request arrived.
	wasLeader bool
}

// Clients returns the state of each client, in the order of their requests.
func (s *Stage) Clients() []ClientState {
	all := []ClientState{} // The web UI needs [] in JSON, and not null.
	for k, c := range s.clients {
		isRetry := slices.ContainsFunc(s.clients[:k], c.hasSameRequest)
		state := ClientState{Server: c.op.node.number(), Request: c.request(isRetry)}
		state.Outcome, state.Detail = c.outcome()
		state.IsRetried = slices.ContainsFunc(s.clients[k+1:], c.hasSameRequest)
		all = append(all, state)
	}
	return all
}

// hasSameRequest reports whether two clients have sent the same write. Only a session can show that:
// a retry repeats the session, the slot and the sequence number.
func (c stageClient) hasSameRequest(other stageClient) bool {
	tag := c.op.session
	return tag.id > 0 && tag == other.op.session
}

// request returns the text for ClientState.Request. A write in a session shows its sequence number,
// as in "retry x=1 #2".
func (c stageClient) request(isRetry bool) string {
	op := c.op
	switch op.kind {
	case opGet:
		return "read " + op.key
	case opDel:
		return "delete " + op.key
	case opRenew:
		return "renew " + op.key
	case opOpenSession:
		return "new session"
	}
	number := choose(op.session.id > 0, fmt.Sprintf(" #%d", op.session.seq), "")
	return choose(isRetry, "retry ", "write ") + op.key + "=" + op.value + number
}

// whyRejected says why the server has rejected a write or a renewal. Even a leader may reject such a
// request, for example while it transfers its leadership.
func (c stageClient) whyRejected() string {
	if c.wasLeader {
		return "could not accept it"
	}
	return "was not the leader"
}

// outcome returns what the client knows, and the text for ClientState.Detail.
func (c stageClient) outcome() (outcome ClientOutcome, detail string) {
	op := c.op
	server := string(op.node.id)
	switch {
	case c.wasDown:
		return Rejected, server + " was down"
	case op.outcome == outcomeRejected && op.kind == opGet:
		return Rejected, "no leader confirmed it"
	case op.outcome == outcomeRejected:
		return Rejected, server + " " + c.whyRejected()
	case op.outcome == outcomeDone && op.kind == opGet:
		return Acknowledged, choose(op.value == "", "no value", op.key+"="+op.value)
	case op.outcome == outcomeDone:
		return Acknowledged, ""
	case op.serverSaidUnknown:
		return Unknown, server + " stepped down"
	case op.node.generation != c.generation:
		return Unknown, server + " crashed"
	}
	return Waiting, ""
}
