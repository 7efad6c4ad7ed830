package sim

import (
	"slices"

	"dbdb/raft"
)

// This file lets a script send the requests of clients to the servers of a Stage. Each method returns
// without waiting for the result, which is reported as a Told event when the server responds. Methods
// identify a server by its number, starting at 1.

// Set sends server n a request to set a key.
func (s *Stage) Set(n int, key, value string) {
	s.SetAs(n, Request{}, key, value)
}

// Request holds the optional parts of a write.
type Request struct {
	TTL int // in seconds

	// Session, Slot and Seq identify a write within a client session. Such a write takes effect
	// only once, however often it is sent.
	Session raft.Index
	Slot    int
	Seq     uint64
}

// SetAs is like Set, with the options in r.
func (s *Stage) SetAs(n int, r Request, key, value string) {
	op := &operation{
		kind: opSet, key: key, value: value, ttl: r.TTL, node: s.node(n),
		session: r.Session, slot: r.Slot, seq: r.Seq,
	}
	s.sendClientRequest(op)
}

// Get sends server n a request to read a key.
func (s *Stage) Get(n int, key string) {
	s.sendClientRequest(&operation{kind: opGet, key: key, node: s.node(n)})
}

// Del sends server n a request to delete a key.
func (s *Stage) Del(n int, key string) {
	s.sendClientRequest(&operation{kind: opDel, key: key, node: s.node(n)})
}

// Renew sends server n a request to renew a key's TTL.
func (s *Stage) Renew(n int, key string) {
	s.sendClientRequest(&operation{kind: opRenew, key: key, node: s.node(n)})
}

// Open sends server n a request to open a client session.
func (s *Stage) Open(n int) {
	s.sendClientRequest(&operation{kind: opOpen, node: s.node(n)})
}

// sendClientRequest sends an operation to its server, and reports the result when it arrives. The
// client is recorded even if the server is down, so that the playground can show its rejection.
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
	s.doIfUp(n.place+1, func(*node) { s.w.clients.submit(op, report) })
}
