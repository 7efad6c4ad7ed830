package kvstore

import (
	"bytes"
	"errors"
	"fmt"

	"dbdb/raft"
)

// This file defines commands, and the rules that make a command valid.

// These limits ensure that every command fits into one message and into one record of the WAL.
const (
	MaxKeyBytes   = 1 << 10
	MaxValueBytes = 1 << 20
	// MaxListBytes limits the size of a transaction, which is a command with several operations. Raft
	// sends each command in one message, so a larger transaction would occupy a slow network link for
	// too long.
	MaxListBytes = 1 << 20
	// OperationBytes is what each operation counts toward MaxListBytes, on top of its key and value.
	OperationBytes = 16
	// MaxTTL is the longest TTL in seconds: one day.
	MaxTTL = 24 * 60 * 60
)

// Op is the kind of an operation. raft/CHANGING.md shows how to add one.
type Op byte

// These numbers are stored in the logs of running clusters, so they must never change.
const (
	Set   Op = 1 // gives a key a value
	Del   Op = 2 // removes a key, if it exists
	Check Op = 3 // changes nothing, but its condition must hold
)

func (op Op) String() string {
	switch op {
	case Set:
		return "set"
	case Del:
		return "del"
	case Check:
		return "check"
	}
	return fmt.Sprintf("op %d", byte(op))
}

// Operation sets, deletes or checks one key.
type Operation struct {
	Op    Op
	Key   []byte
	Value []byte // Only Set has a value.
	// TTL is the number of seconds after which the key may expire, or 0 if the key never expires.
	// Only Set has a TTL. See expiry.go.
	TTL int

	// If Conditional is set, the whole command takes effect only if the key's index equals
	// Operation.If. The value 0 means that the key must not exist.
	Conditional bool
	If          raft.Index
}

// Command is the content of a log entry: operations on distinct keys, which take effect together
// or not at all.
type Command struct {
	// Session, Slot and Seq identify a request, so that the store executes it only once even if it
	// is in the log several times (see sessions.go). All three are 0 in a command without a session.
	Session raft.Index
	Slot    int
	Seq     uint64

	// Operations must not be empty. The only exception is the command that OpenSession returns.
	Operations []Operation

	// Idempotency is the zero value unless the client gave the write an idempotency key.
	Idempotency Idempotency
}

// These errors say why a command is invalid.
var (
	ErrMalformed     = errors.New("malformed command")
	ErrEmptyKey      = errors.New("empty key")
	ErrKeyTooLarge   = fmt.Errorf("key is larger than %d bytes", MaxKeyBytes)
	ErrValueTooLarge = fmt.Errorf("value is larger than %d bytes", MaxValueBytes)
	ErrListTooLarge  = fmt.Errorf("transaction is larger than %d bytes", MaxListBytes)
	ErrKeyTwice      = errors.New("keys in a transaction must be unique")
)

// Validate returns an error if the operation is invalid and must not enter the log.
func (o *Operation) Validate() error {
	switch {
	case o.Op != Set && o.Op != Del && o.Op != Check:
		return fmt.Errorf("%w: %v", ErrMalformed, o.Op)
	case len(o.Key) == 0:
		return ErrEmptyKey
	case len(o.Key) > MaxKeyBytes:
		return ErrKeyTooLarge
	case len(o.Value) > MaxValueBytes:
		return ErrValueTooLarge
	case o.Op != Set && len(o.Value) > 0:
		return fmt.Errorf("%w: %v with a value", ErrMalformed, o.Op)
	case o.Op == Check && !o.Conditional:
		return fmt.Errorf("%w: check without a condition", ErrMalformed)
	case o.TTL < 0 || o.TTL > MaxTTL || o.TTL > 0 && o.Op != Set:
		return fmt.Errorf("%w: %v with a ttl of %d s", ErrMalformed, o.Op, o.TTL)
	case !o.Conditional && o.If != 0 || o.If > raft.MaxIndex:
		return fmt.Errorf("%w: condition on index %d", ErrMalformed, o.If)
	}
	return nil
}

// validate returns an error if the command is invalid. Its operations must already be sorted by key.
func (c *Command) validate() error {
	var validator commandValidator
	for k := range c.Operations {
		if err := validator.add(&c.Operations[k]); err != nil {
			return err
		}
	}
	return validator.finish(c)
}

// commandValidator validates a command one operation at a time, so that the decoded operations need
// not all be in memory.
type commandValidator struct {
	count   int // the number of operations so far
	bytes   int // their size, as MaxListBytes counts it
	lastKey []byte
}

// add validates the next operation. Its key must sort after the previous operation's key.
func (v *commandValidator) add(o *Operation) error {
	if err := o.Validate(); err != nil {
		return err
	}
	if v.count > 0 {
		order := bytes.Compare(o.Key, v.lastKey)
		if order == 0 {
			return fmt.Errorf("%w: %q appears twice", ErrKeyTwice, o.Key)
		}
		if order < 0 {
			return fmt.Errorf("%w: key %q after %q", ErrMalformed, o.Key, v.lastKey)
		}
	}
	v.count++
	v.bytes += len(o.Key) + len(o.Value) + OperationBytes
	v.lastKey = o.Key
	return nil
}

// finish validates the number and the total size of the operations, and the other fields of c.
func (v *commandValidator) finish(c *Command) error {
	unnumbered := c.Session == 0 && c.Slot == 0 && c.Seq == 0
	validSession := c.Session > 0 && c.Session <= raft.MaxIndex
	validSlot := c.Slot >= 0 && c.Slot < MaxSlots
	numbered := validSession && validSlot && c.Seq > 0
	switch {
	case !numbered && !unnumbered:
		return fmt.Errorf("%w: number %d in slot %d of session %d", ErrMalformed, c.Seq, c.Slot, c.Session)
	case v.count == 0:
		return fmt.Errorf("%w: no operation", ErrMalformed)
	case !c.Idempotency.valid():
		return fmt.Errorf("%w: idempotency %v", ErrMalformed, c.Idempotency)
	case v.count > 1 && v.bytes > MaxListBytes:
		return ErrListTooLarge
	}
	return nil
}
