package sim

import (
	"slices"

	"dbdb/raft"
)

// This file lets a script send the requests of clients to the servers of a Stage. Each method returns
// without waiting for the result, which is reported as a Told event when the server responds. Methods
// identify a server by its number, starting at 1.

// Set sends a server a request to set a key.
func (s *Stage) Set(number int, key, value string) {
	s.SetAs(number, Request{}, key, value)
}

// Request holds the optional parts of a write.
type Request struct {
	TTL int // in seconds

	// Session, Slot and Seq identify a write within a client session: the write is number Seq in one
	// of the session's slots. Such a write takes effect only once, however often it is sent.
	Session raft.Index
	Slot    int
	Seq     uint64
}

// SetAs is like Set, with the options in r.
func (s *Stage) SetAs(number int, r Request, key, value string) {
	op := &operation{
		kind: opSet, key: key, value: value, ttl: r.TTL, node: s.node(number),
		session: sessionTag{id: r.Session, slot: r.Slot, seq: r.Seq},
	}
	s.sendClientRequest(op)
}

// Get sends a server a request to read a key.
func (s *Stage) Get(number int, key string) {
	s.sendClientRequest(&operation{kind: opGet, key: key, node: s.node(number)})
}

// Del sends a server a request to delete a key.
func (s *Stage) Del(number int, key string) {
	s.sendClientRequest(&operation{kind: opDel, key: key, node: s.node(number)})
}

// Renew sends a server a request to renew a key's TTL.
func (s *Stage) Renew(number int, key string) {
	s.sendClientRequest(&operation{kind: opRenew, key: key, node: s.node(number)})
}

// Open sends a server a request to open a client session. The session's ID is the log index at which
// the request is committed.
func (s *Stage) Open(number int) {
	s.sendClientRequest(&operation{kind: opOpenSession, node: s.node(number)})
}

// sendClientRequest sends an operation to its server, and reports the result when it arrives. Each
// request counts as a new client. The client is recorded even if the server is down, so that the
// playground can show its rejection.
func (s *Stage) sendClientRequest(op *operation) {
	n := op.node
	client := stageClient{op: op, generation: n.generation, wasDown: !n.up}
	client.wasLeader = n.up && n.replica.Raft().Status().State == raft.Leader
	isRetry := slices.ContainsFunc(s.clients, client.hasSameRequest)
	s.clients = append(s.clients, client)

	response := Response{Client: len(s.clients), Request: client.request(isRetry)}
	report := func(op *operation) {
		response.Result = op.resultText()
		s.reportResponse(n, "client: "+op.withResult(), response)
	}
	s.doIfUp(n.number(), func(*node) { s.w.clients.submit(op, report) })
}
