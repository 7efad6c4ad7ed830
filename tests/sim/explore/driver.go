package explore

import (
	"fmt"
	"slices"

	"dbdb/raft"
)

// This file computes the effect of one event on one server, by running the production core on a copy of
// the server's state.

// input is an event, and the state of the server to which the event happens.
type input struct {
	server handle
	event
}

// outcome is the result of an input.
type outcome struct {
	next        handle    // the server's new state, or none if the core has rejected the event or panicked
	sent        []handle  // the messages that the server sends
	endedEpochs serverSet // the peers whose replies to earlier AppendEntries the server no longer wants
	violation   error     // a failed assertion in the core, or a violation of Leader Append-Only
}

// outcomeOf computes each outcome only once. That is correct because the core is deterministic.
func (x *explorer) outcomeOf(server handle, e event) outcome {
	key := input{server, e}
	o, isKnown := x.outcomes[key]
	if !isKnown {
		o = x.computeOutcome(x.servers.get(server), e)
		x.outcomes[key] = o
	}
	return o
}

func (x *explorer) computeOutcome(before *server, e event) (o outcome) {
	defer func() {
		if failure := recover(); failure != nil {
			o = outcome{violation: fmt.Errorf("assertion: %v", failure)}
		}
	}()
	d := &driver{explorer: x, server: *before, index: int(e.at)}
	d.core = before.core.Clone()
	err := d.handleEvent(e)
	if err != nil {
		return outcome{next: none} // The core may reject a command or a membership change.
	}
	d.flush()

	after := d.server
	after.readCore()
	if x.level.Reads {
		after.readReplies = readReplies(after.core)
	}
	for _, m := range d.sent {
		if request := m.call.AppendEntries; request != nil && !m.isReply {
			// The message keeps only whether its epoch has ended, and not the epoch (see withEpoch).
			m.abandoned = after.Term != request.Term || after.epoch(m.to) != request.Session
			request.Session = 0
		}
		o.sent = append(o.sent, x.internMessage(m))
	}
	o.next = x.internServer(&after)
	o.endedEpochs = endedEpochs(before, &after)
	o.violation = checkAppendOnly(before, &after)
	return o
}

// endedEpochs returns the peers to which a leader was replicating in an epoch that is now over.
func endedEpochs(before, after *server) (peers serverSet) {
	for peer := range ids {
		epoch := before.epoch(peer)
		isSame := after.epoch(peer) == epoch && after.Term == before.Term
		if epoch != 0 && !isSame {
			peers.add(peer)
		}
	}
	return peers
}

// driver passes an event to a core, and carries out the writes and sends that the core asks for. In a real
// node, package replica has that job.
type driver struct {
	*explorer
	server
	index        int // the server's index in ids
	sent         []*message
	pendingReply *message // a reply that must wait until the server's writes are synced
}

// handleEvent returns an error if the core rejects the event.
func (d *driver) handleEvent(e event) (err error) {
	switch e.kind {
	case timeout:
		d.core.ElectionTimeout()
	case heartbeat:
		d.core.HeartbeatTimeout()
	case propose:
		_, _, err = d.core.Propose([]byte("x"))
	case add:
		_, _, err = d.core.AddLearner(raft.Member{ID: ids[e.peer]})
	case remove:
		_, _, err = d.core.RemoveServer(ids[e.peer])
	case synced:
		d.sync()
	case crash:
		d.core = raft.New(d.level.config(d.index), d.disk)
		d.unsynced = nil
	case deliver:
		m := d.messages.get(e.message)
		if m.isReply {
			d.handleReply(m)
		} else {
			d.handleRequest(m)
		}
	case expire:
		m := d.messages.get(e.message)
		d.core.HandleAppendEntriesFailed(ids[m.callee()], d.withEpoch(m))
	}
	return err
}

func (d *driver) handleReply(m *message) {
	if m.call.RequestVote != nil {
		d.core.HandleRequestVoteReply(ids[m.from], *m.call.RequestVote, m.voteReply)
	} else {
		d.core.HandleAppendEntriesReply(ids[m.from], d.withEpoch(m), m.appendReply)
	}
}

func (d *driver) handleRequest(m *message) {
	call := m.call
	reply := &message{from: m.to, to: m.from, call: call, isReply: true, abandoned: m.abandoned}
	maySkipDisk := false
	switch {
	case call.RequestVote != nil:
		reply.voteReply = d.core.HandleRequestVote(*call.RequestVote)
		maySkipDisk = d.core.MayRefuseAtOnce(reply.voteReply)
	case call.AppendEntries != nil:
		reply.appendReply = d.core.HandleAppendEntries(*call.AppendEntries)
		maySkipDisk = d.core.MayReplyAtOnce(*call.AppendEntries, reply.appendReply)
	default:
		d.core.HandleTimeoutNow(*call.TimeoutNow)
		return // The model omits this reply, which carries only a term.
	}
	if maySkipDisk {
		d.sent = append(d.sent, reply)
	} else {
		d.pendingReply = reply
	}
}

// flush carries out the core's effects until none is left, as Replica.Flush does. Only a crash can reveal
// that a write was not synced, so in a level without crashes, the disk syncs at once.
func (d *driver) flush() {
	for {
		effects := d.core.Effects()
		if effects.Save.Seq != 0 {
			// Clip forces a copy, because the server's previous state shares the slice.
			d.unsynced = append(slices.Clip(d.unsynced), effects.Save)
		}
		waitsForDisk := len(d.unsynced) > 0 && d.level.Crashes > 0
		for _, call := range effects.Send {
			d.sent = append(d.sent, &message{from: d.index, to: indexOf(call.To), call: call})
		}
		for _, call := range effects.SendAfter {
			d.sent = append(d.sent, &message{from: d.index, to: indexOf(call.To), call: call, held: waitsForDisk})
		}
		if d.pendingReply != nil {
			d.pendingReply.held = waitsForDisk
			d.sent = append(d.sent, d.pendingReply)
			d.pendingReply = nil
		}
		if len(d.unsynced) > 0 && !waitsForDisk {
			d.sync() // A completed write may cause further effects.
		} else if !d.core.MoreToApply() {
			return
		}
	}
}

// sync makes all pending writes durable, and then tells the core.
func (d *driver) sync() {
	for _, save := range d.unsynced {
		d.disk = d.disk.After(save)
	}
	for _, save := range d.unsynced {
		d.core.Saved(save)
	}
	d.unsynced = nil
}
