package sim

import (
	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file defines an operation, which is one request from a client to a server.
//
// The life of an operation has two ends, which may come in either order. The server responds at most
// once, and never if it crashes first. The client stops waiting exactly once, at the response or at its
// timeout. A response that comes after the timeout is still checked, but the client has gone on and does
// not act on it. A late rejection still sets the operation's outcome.

// operation is one request from a client to a server. A retry is a new operation.
type operation struct {
	client int   // the client's number, from 0
	node   *node // the server that receives the request
	kind   operationKind
	key    string
	value  string // the value to write, or the value that a read found ("" for none)

	// These fields are the options of a write.
	session     sessionTag
	conditional bool // whether the write requires that the key was last set at ifIndex
	ifIndex     raft.Index
	ttl         int  // in seconds, or 0 for no TTL
	isExpiry    bool // whether a leader, and not a client, deletes the key because it has expired

	// These fields are set when a write is encoded as a command for the log.
	data []byte
	sum  uint64 // the checksum of data, which identifies the command

	// These fields connect the attempts of a write that is sent more than once.
	earlierAttempts int                 // how many times the client has already tried to send the same data
	serverRetried   *serverRetriedWrite // set if a server retries the write for the client
	keyed           *keyedWrite         // set if the write has an idempotency key

	// sentAt is the virtual time of the request. calledAt and returnedAt are the times of the request
	// and of the response on clients.clock. returnedAt stays 0 if the client gives up first.
	sentAt, calledAt, returnedAt int64

	// These fields say what the server has done.
	serverResponded   bool
	serverSaidUnknown bool           // whether the response was raft.ErrOutcomeUnknown
	result            kvstore.Result // the decoded result of a write

	// These fields say what the client knows, except that a late rejection also sets outcome.
	waitEnded bool
	outcome   outcome
	rawResult *replica.Result // the undecoded result of a write, if it arrived in time

	read readProgress
}

// operationKind says what a client asks a server to do.
type operationKind uint8

const (
	opSet operationKind = iota
	opDel
	opGet
	opOpenSession
	opRenew // restarts the TTL of a key, without a log entry
)

// outcome is what is known about the effect of an operation.
type outcome uint8

const (
	outcomeUnknown  outcome = iota // The client is still waiting, or never learned what happened.
	outcomeDone                    // The client got a result, which may be a failed condition.
	outcomeRejected                // The operation certainly had no effect.
)

// sessionTag identifies a write within a client's session, so that the state machine can recognize a
// retry (see sessions.go). The zero value means that the write has no session.
type sessionTag struct {
	id   raft.Index // the index of the entry that opened the session
	slot int        // the session's slot that the write uses
	seq  uint64     // the write's sequence number in that slot
}

// readProgress is what the checks record about a read, to tell whether it is stale or overdue.
type readProgress struct {
	// minIndex is the highest index that any client had seen when the read began, in the result of
	// minIndexBy. The read is stale if its server has not applied that index.
	minIndex   raft.Index
	minIndexBy *operation

	number  uint64       // the read's number among all reads that its server has received, from 1
	request *readRequest // the latest request with which the server has asked a leader for a read index
	index   raft.Index   // the read index that the leader returned, or 0 while there is none
}
