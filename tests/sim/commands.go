package sim

import (
	"cmp"
	"fmt"
	"slices"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file encodes the clients' writes as commands, and counts how often each command is sent,
// rejected and committed. Raft must never invent or duplicate a command, so each commit needs an
// attempt that no server has rejected.

// command tracks one encoded command. Several operations may send the same bytes, because a client
// retries a write whose outcome is unknown, and because all plain deletes of a key are identical.
type command struct {
	op               *operation      // the first operation that sent the command
	sent             int             // how often the command was sent
	rejected         int             // how often a server rejected the command without appending it
	committed        int             // how often the command was committed
	result           *kvstore.Result // the result of its first application, if it belongs to a session
	reportedNoEffect bool            // whether a client was told that the command has no effect
}

// effect is one committed occurrence of a command.
type effect struct {
	index   raft.Index
	op      *operation // the first operation that sent the command
	at      int64      // time of the commit, on the clients' logical clock
	changed bool       // whether applying the command changed the store
}

// recordSend returns the encoded command of a write, and counts it as sent once more.
func (c *clients) recordSend(op *operation) []byte {
	data := c.encode(op)
	c.commands[op.sum].sent++
	return data
}

// encode returns the encoded command of a write, which it caches in op. A set without a value gets a
// unique value, so that the result of a read shows which write it saw.
func (c *clients) encode(op *operation) []byte {
	if op.data != nil {
		return op.data
	}
	if op.kind == opOpen {
		return c.register(op, kvstore.OpenSession())
	}
	if op.kind == opSet && op.value == "" {
		op.value = fmt.Sprintf("v%d", c.clock)
	}
	return c.register(op, op.command())
}

// operations returns a set or a delete in the store's form: a transaction with one operation.
func (op *operation) operations() []kvstore.Operation {
	o := kvstore.Operation{Op: kvstore.Del, Key: []byte(op.key), Conditional: op.conditional, If: op.ifIndex}
	if op.kind == opSet {
		o.Op = kvstore.Set
		o.Value = []byte(op.value)
		o.TTL = op.ttl
	}
	return []kvstore.Operation{o}
}

// command encodes a set or a delete, with its session and its idempotency key.
func (op *operation) command() []byte {
	c := kvstore.Command{Session: op.session, Slot: op.slot, Seq: op.seq, Operations: op.operations()}
	if op.keyed != nil {
		c.Idempotency = op.keyed.request
	}
	cmd, err := kvstore.Encode(c)
	if err != nil {
		fail(codecRoundTrip, "a command does not encode: %v", err)
	}
	return cmd
}

// register stores data as the encoded command of op, starts tracking the command, and returns data.
func (c *clients) register(op *operation, data []byte) []byte {
	op.data, op.sum = data, checksum(data)
	if c.commands[op.sum] == nil {
		c.commands[op.sum] = &command{op: op}
	}
	return data
}

// recordRejection records that a server rejected a write, so this attempt must never be committed.
func (c *clients) recordRejection(op *operation) {
	op.outcome = outcomeRejected
	cmd := c.commands[op.sum]
	cmd.rejected++
	cmd.checkCount(fmt.Sprintf("%v refuses it", op.node))
}

// recordCommit records that the command with the given checksum was committed at index i.
func (c *clients) recordCommit(sum uint64, i raft.Index) {
	cmd := c.commands[sum]
	if cmd == nil {
		fail(stateMachineSafety, "a command that no client sent is committed at %d", i)
	}
	cmd.committed++
	if cmd.committed > 1 && cmd.op.kind == opSet {
		c.w.marks.hit(markCommittedAgain)
	}
	if cmd.op.kind == opOpen {
		c.openings++
	}
	cmd.checkCount(fmt.Sprintf("at %d", i))
	c.clock++
	c.effects = append(c.effects, effect{index: i, op: cmd.op, at: c.clock})
}

// checkCount checks that a command is committed at most once for each attempt that was not rejected.
// The argument when describes the latest event, for the failure.
func (cmd *command) checkCount(when string) {
	if cmd.committed > cmd.sent-cmd.rejected {
		fail(committedAsOftenAsSent, "a command that was sent %d times and refused %d times is committed %d times (%s)",
			cmd.sent, cmd.rejected, cmd.committed, when)
	}
}

// effectAt returns the effect at index i, or nil if no command is committed at i.
func (c *clients) effectAt(i raft.Index) *effect {
	byIndex := func(e effect, i raft.Index) int { return cmp.Compare(e.index, i) }
	k, found := slices.BinarySearchFunc(c.effects, i, byIndex)
	if !found {
		return nil
	}
	return &c.effects[k]
}
