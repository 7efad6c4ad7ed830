package sim

import (
	"cmp"
	"fmt"
	"slices"

	"dbdb/kvstore"
	"dbdb/raft"
)

// command is a command that was sent to servers. Several operations may have sent the same one: a
// client repeats a write of unknown outcome, and all removals of one key are equal.
type command struct {
	op        *operation // the first
	sent      int
	refused   int // of these: certainly not carried out
	committed int
	result    *kvstore.Result // of the first entry, in a session
	never     bool            // a client has the answer that it has no effect
}

// effect is a committed command. If it changed the map, it did so at this moment.
type effect struct {
	index   raft.Index
	op      *operation // of a removal, any that removes this key
	at      int64      // on the clients' clock
	changed bool       // as the state machines decided
}

// send returns the command of a write that is being sent.
func (c *clients) send(op *operation) []byte {
	data := c.encode(op)
	c.commands[op.sum].sent++
	return data
}

// encode encodes a write once. Each value is written only once, so a read shows which command it saw.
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

// operations returns what a write does.
func (op *operation) operations() []kvstore.Operation {
	o := kvstore.Operation{Op: kvstore.Del, Key: []byte(op.key), Conditional: op.conditional, If: op.ifIndex}
	if op.kind == opSet {
		o.Op, o.Value, o.TTL = kvstore.Set, []byte(op.value), op.ttl
	}
	return []kvstore.Operation{o}
}

// command returns the encoded command of a write.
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

// effectAt returns the effect of the command at an index, or nil if none is committed there.
func (c *clients) effectAt(i raft.Index) *effect {
	k, found := slices.BinarySearchFunc(c.effects, i, func(e effect, i raft.Index) int { return cmp.Compare(e.index, i) })
	if !found {
		return nil
	}
	return &c.effects[k]
}

func (c *clients) register(op *operation, data []byte) []byte {
	op.data, op.sum = data, checksum(data)
	if c.commands[op.sum] == nil {
		c.commands[op.sum] = &command{op: op}
	}
	return data
}

// refuse notes that a server has not carried out a write.
func (c *clients) refuse(op *operation) {
	op.outcome = refused
	cmd := c.commands[op.sum]
	cmd.refused++
	cmd.checkCount(fmt.Sprintf("%v refuses it", op.node))
}

// committed notes that a command is committed.
func (c *clients) committed(sum uint64, i raft.Index) {
	cmd := c.commands[sum]
	if cmd == nil {
		fail(stateMachineSafety, "a command that no client sent is committed at %d", i)
	}
	if cmd.committed++; cmd.committed > 1 && cmd.op.kind == opSet {
		c.w.marks.hit(markCommittedAgain)
	}
	if cmd.op.kind == opOpen {
		c.openings++
	}
	cmd.checkCount(fmt.Sprintf("at %d", i))
	c.clock++
	c.effects = append(c.effects, effect{index: i, op: cmd.op, at: c.clock})
}

// checkCount: a command is committed at most as often as it was sent and not refused.
func (cmd *command) checkCount(when string) {
	if cmd.committed > cmd.sent-cmd.refused {
		fail(committedAsOftenAsSent, "a command that was sent %d times and refused %d times is committed %d times (%s)", cmd.sent, cmd.refused, cmd.committed, when)
	}
}
