package kvstore

import (
	"encoding/binary"
	"fmt"

	"dbdb/raft"
)

// Outcome is how a command ended.
type Outcome byte

// The numbers travel between servers, so they never change.
const (
	Done            Outcome = iota // all operations took effect
	ConditionFailed                // none did
	UnknownSession                 // this entry changed nothing; an earlier one of the same request may have
	Superseded                     // the slot has a newer request, so this one is no longer answered
	Refused                        // the command does not decode, and changed nothing
	StalePosition                  // this entry changed nothing; an earlier one with the same idempotency key may have
)

// Result is what happened to a command.
type Result struct {
	Outcome Outcome
	// Replayed is set if this is the result of an earlier write with the same idempotency key.
	Replayed bool
	// Index is where a request was done, or the id of the session that was opened. If a condition
	// failed, it is the index of the key, or 0 if the key did not exist.
	Index raft.Index
	// Operation is the place of the failed condition in Command.Operations, as Encode left them.
	Operation int
}

const (
	resultBytes  = 1 + 8 + 4
	replayedFlag = 128 // in the outcome
)

// encode returns the result of the entry at index i as Apply does. Nearly all are done there:
// that needs no bytes.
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

// DecodeResult reads what Apply returned for the entry at index i.
func DecodeResult(i raft.Index, data []byte) (Result, error) {
	switch {
	case len(data) == 0:
		return Result{Outcome: Done, Index: i}, nil
	case len(data) != resultBytes || readResult(data).Outcome > StalePosition:
		return Result{}, fmt.Errorf("malformed result: %x", data)
	}
	return readResult(data), nil
}

// readResult reads what append appended.
func readResult(data []byte) Result {
	return Result{
		Outcome:   Outcome(data[0] &^ replayedFlag),
		Replayed:  data[0]&replayedFlag != 0,
		Index:     raft.Index(binary.BigEndian.Uint64(data[1:])),
		Operation: int(binary.BigEndian.Uint32(data[9:])),
	}
}
