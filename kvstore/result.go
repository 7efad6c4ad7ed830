package kvstore

import (
	"encoding/binary"
	"fmt"

	"dbdb/raft"
)

// This file defines the result of a command, and its encoding.

// Outcome says whether a command took effect, and if not, why not.
type Outcome byte

// Servers send these numbers to each other and store them in snapshots, so they must never change.
const (
	// Done means that all operations took effect.
	Done Outcome = iota
	// ConditionFailed means that a condition did not hold, so no operation took effect.
	ConditionFailed
	// UnknownSession means that the store does not have the request's session, so this log entry
	// changed nothing. If the request was sent more than once, an earlier attempt may have taken
	// effect.
	UnknownSession
	// Superseded means that a later request has used the same slot of the session, so this log entry
	// changed nothing. No client waits for this result, because a node reuses a slot only after it has
	// stopped waiting for the slot's previous request.
	Superseded
	// Refused means that the command is malformed, and changed nothing.
	Refused
	// StalePosition means that the store cannot tell whether a keyed write is a retry, because the
	// result of an earlier attempt may have been evicted (see idempotency.go). This log entry changed
	// nothing, but an earlier attempt may have taken effect.
	StalePosition
)

// Result is the state machine's response to a command.
type Result struct {
	Outcome Outcome
	// Replayed is set if this is the result of an earlier write with the same idempotency key.
	// Package httpapi reports the flag to the client.
	Replayed bool
	// Index depends on the outcome. With Done, it is the log index at which the command took effect,
	// which for OpenSession is also the session's ID. With ConditionFailed, it is the index that the
	// key actually had, or 0 if the key did not exist.
	Index raft.Index
	// Operation identifies the operation whose condition failed. It is a zero-based index into
	// Command.Operations, after Encode has sorted the operations by key.
	Operation int
}

const (
	resultBytes  = 1 + 8 + 4 // the outcome, the index and the operation
	replayedFlag = 128       // the bit of the outcome byte that stores Result.Replayed
)

// encode returns the bytes that Apply returns for the entry at index i. Nearly every command takes
// effect at its own index. This common result is encoded as nil, so it needs no allocation.
func (r Result) encode(i raft.Index) []byte {
	if r == (Result{Outcome: Done, Index: i}) {
		return nil
	}
	return r.append(make([]byte, 0, resultBytes))
}

func (r Result) append(buf []byte) []byte {
	if r.Replayed {
		r.Outcome |= replayedFlag
	}
	buf = append(buf, byte(r.Outcome))
	buf = binary.BigEndian.AppendUint64(buf, uint64(r.Index))
	return binary.BigEndian.AppendUint32(buf, uint32(r.Operation))
}

// DecodeResult decodes the bytes that Apply returned for the entry at index i.
func DecodeResult(i raft.Index, data []byte) (Result, error) {
	switch {
	case len(data) == 0:
		return Result{Outcome: Done, Index: i}, nil
	case len(data) != resultBytes || readResult(data).Outcome > StalePosition:
		return Result{}, fmt.Errorf("malformed result: %x", data)
	}
	return readResult(data), nil
}

// readResult is the inverse of Result.append. data must hold at least resultBytes bytes.
func readResult(data []byte) Result {
	return Result{
		Outcome:   Outcome(data[0] &^ replayedFlag),
		Replayed:  data[0]&replayedFlag != 0,
		Index:     raft.Index(binary.BigEndian.Uint64(data[1:])),
		Operation: int(binary.BigEndian.Uint32(data[9:])),
	}
}
