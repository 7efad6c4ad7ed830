package kvstore

import (
	"fmt"
	"strings"
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

// This file tests that Encode keeps invalid commands out of the log.

func TestEncodeRejectsInvalidOperations(t *testing.T) {
	const unknownOp = 63
	x := []byte("x")
	longKey := strings.Repeat("k", MaxKeyBytes+1)
	longValue := strings.Repeat("v", MaxValueBytes+1)
	halfOfLimit := strings.Repeat("v", MaxListBytes/2)

	for _, tc := range []struct {
		name    string
		command Command
		wantErr error
	}{
		{"no operations", commandOf(), ErrMalformed},
		{"zero op", commandOf(Operation{Key: x}), ErrMalformed},
		{"unknown op", commandOf(Operation{Op: unknownOp, Key: x}), ErrMalformed},

		{"empty key", commandOf(setOp("", "v")), ErrEmptyKey},
		{"key too long", commandOf(delOp(longKey)), ErrKeyTooLarge},
		{"value too long", commandOf(setOp("x", longValue)), ErrValueTooLarge},
		{"del with a value", commandOf(Operation{Op: Del, Key: x, Value: []byte("v")}), ErrMalformed},

		{"check without a condition", commandOf(checkOp("x")), ErrMalformed},
		{"If without Conditional", commandOf(Operation{Op: Del, Key: x, If: 7}), ErrMalformed},

		{"TTL too long", commandOf(setOp("x", "").withTTL(MaxTTL + 1)), ErrMalformed},
		{"negative TTL", commandOf(setOp("x", "").withTTL(-1)), ErrMalformed},
		{"del with a TTL", commandOf(delOp("x").withTTL(1)), ErrMalformed},

		{"duplicate key", commandOf(setOp("x", "v"), setOp("y", "v"), setOp("x", "vv")), ErrKeyTwice},
		{"empty key in a transaction", commandOf(setOp("x", "v"), setOp("", "v")), ErrEmptyKey},
		{"transaction too large", commandOf(setOp("x", halfOfLimit), setOp("y", halfOfLimit)), ErrListTooLarge},
	} {
		t.Run(tc.name, func(t *testing.T) {
			data, err := Encode(tc.command)

			assert.ErrorIs(t, err, tc.wantErr)
			assert.Nil(t, data)
		})
	}
}

func TestEncodeRejectsInvalidSessionFields(t *testing.T) {
	for name, command := range map[string]Command{
		"session without a sequence number": {Session: 7},
		"sequence number without a session": {Seq: 1},
		"slot without a session":            {Slot: 1, Seq: 1},
		"slot too high":                     {Session: 7, Slot: MaxSlots, Seq: 1},
		"negative slot":                     {Session: 7, Slot: -1, Seq: 1},
		"session ID too high":               {Session: raft.MaxIndex + 1, Seq: 1},
	} {
		t.Run(name, func(t *testing.T) {
			command.Operations = []Operation{delOp("x")}

			_, err := Encode(command)

			assert.ErrorIs(t, err, ErrMalformed)
		})
	}
}

func TestTransactionSizeLimitIsExact(t *testing.T) {
	const (
		count      = 64
		keyBytes   = 2
		valueBytes = MaxListBytes/count - OperationBytes - keyBytes
	)
	var operations []Operation
	for k := range count {
		key := fmt.Sprintf("%0*d", keyBytes, k)
		operations = append(operations, setOp(key, strings.Repeat("v", valueBytes)))
	}

	_, err := Encode(commandOf(operations...))
	assert.NoError(t, err, "the transaction has exactly MaxListBytes")

	operations[0].Value = make([]byte, valueBytes+1)
	_, err = Encode(commandOf(operations...))
	assert.ErrorIs(t, err, ErrListTooLarge, "the transaction has one byte too many")
}
