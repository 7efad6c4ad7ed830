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

// commandLedger records what has become of every command. Never range over its maps: the order is random.
type commandLedger struct {
	commands       map[uint64]*command           // all commands, by their checksums
	commits        []commit                      // the committed commands, in log order
	results        map[raft.Index]kvstore.Result // the state machine's result at each index
	acknowledged   map[raft.Index]*operation     // the write that a server acknowledged at each index
	sessionsOpened int                           // the number of commits that open a session
}

func newCommandLedger() commandLedger {
	return commandLedger{
		commands:     map[uint64]*command{},
		results:      map[raft.Index]kvstore.Result{},
		acknowledged: map[raft.Index]*operation{},
	}
}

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

// commit is one committed occurrence of a command.
type commit struct {
	index        raft.Index
	op           *operation // the first operation that sent the command
	at           int64      // time of the commit, on the clients' logical clock
	changedStore bool       // whether applying the command changed the store
}

// recordSend returns the encoded command of a write, and counts it as sent once more.
func (cs *clients) recordSend(op *operation) []byte {
	data := cs.encode(op)
	cs.ledger.commands[op.sum].sent++
	return data
}

// encode returns the encoded command of a write, which it caches in op. A set without a value gets a
// unique value, so that the result of a read shows which write it saw.
func (cs *clients) encode(op *operation) []byte {
	if op.data != nil {
		return op.data
	}
	if op.kind == opOpenSession {
		return cs.register(op, kvstore.OpenSession())
	}
	if op.kind == opSet && op.value == "" {
		op.value = fmt.Sprintf("v%d", cs.clock)
	}
	return cs.register(op, op.command())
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
	tag := op.session
	c := kvstore.Command{Session: tag.id, Slot: tag.slot, Seq: tag.seq, Operations: op.operations()}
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
func (cs *clients) register(op *operation, data []byte) []byte {
	op.data, op.sum = data, checksum(data)
	if cs.ledger.commands[op.sum] == nil {
		cs.ledger.commands[op.sum] = &command{op: op}
	}
	return data
}

// recordRejection records that a server rejected a write, so this attempt must never be committed.
func (cs *clients) recordRejection(op *operation) {
	op.outcome = outcomeRejected
	cmd := cs.ledger.commands[op.sum]
	cmd.rejected++
	cmd.checkCount(fmt.Sprintf("%v refuses it", op.node))
}

// recordCommit records that the command with the given checksum was committed at index i.
func (cs *clients) recordCommit(sum uint64, i raft.Index) {
	cmd := cs.ledger.commands[sum]
	if cmd == nil {
		fail(stateMachineSafety, "a command that no client sent is committed at %d", i)
	}
	cmd.committed++
	if cmd.committed > 1 && cmd.op.kind == opSet { // Sets are unique, so this commit is from a retry.
		cs.w.marks.hit(markCommittedAgain)
	}
	if cmd.op.kind == opOpenSession {
		cs.ledger.sessionsOpened++
	}
	cmd.checkCount(fmt.Sprintf("at %d", i))
	cs.clock++
	cs.ledger.commits = append(cs.ledger.commits, commit{index: i, op: cmd.op, at: cs.clock})
}

// checkCount checks that a command is committed at most once for each attempt that was not rejected.
// The argument when describes the latest event, for the failure.
func (cmd *command) checkCount(when string) {
	if cmd.committed > cmd.sent-cmd.rejected {
		fail(committedAsOftenAsSent, "a command that was sent %d times and refused %d times is committed %d times (%s)",
			cmd.sent, cmd.rejected, cmd.committed, when)
	}
}

// commitAt returns the commit at index i, or nil if no command is committed at i.
func (cs *clients) commitAt(i raft.Index) *commit {
	byIndex := func(e commit, i raft.Index) int { return cmp.Compare(e.index, i) }
	k, found := slices.BinarySearchFunc(cs.ledger.commits, i, byIndex)
	if !found {
		return nil
	}
	return &cs.ledger.commits[k]
}
