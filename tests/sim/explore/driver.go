package explore

import (
	"slices"

	"dbdb/raft"
)

// This file runs the production Raft code, called the core, on one event. The core does no I/O, so a driver does
// the I/O for it: the driver writes to the model's disk, and collects the messages that the core sends.

// driver passes an event to a core, and executes the writes and sends that the core asks for. In a real
// node, package replica has that job.
type driver struct {
	level    Level
	messages *table[*message] // resolves the handle of an event's message
	index    int              // the server's index in ids

	// The driver changes the fields core, disk and unsynced of this copy of the server's state.
	server

	sent         []*message // the messages that the event has caused so far
	pendingReply *message   // a reply that must wait until the server's writes are synced
}

// handleEvent passes an event to the core. It returns an error if the core rejects a command or a membership change.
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
	case crash: // The server restarts at once, from its synced state.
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

// handleReply passes a reply to the core, together with the request that it answers.
func (d *driver) handleReply(m *message) {
	if m.call.RequestVote != nil {
		d.core.HandleRequestVoteReply(ids[m.from], *m.call.RequestVote, m.voteReply)
	} else {
		d.core.HandleAppendEntriesReply(ids[m.from], d.withEpoch(m), m.appendReply)
	}
}

// handleRequest passes a request to the core. The reply must wait until the server's writes are synced, unless
// the core says that the reply depends on none of those writes.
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

// flush executes the writes and sends that the core asks for, until none is left, as Replica.Flush does.
//
// In a level without crashes, the disk syncs at once, which saves states. Only levels with crashes explore what
// happens while a write is pending.
func (d *driver) flush() {
	for {
		effects := d.core.Effects()
		hasWrite := effects.Save.Seq != 0
		if hasWrite {
			// Clip forces a copy, because the server's previous state shares the slice.
			d.unsynced = append(slices.Clip(d.unsynced), effects.Save)
		}
		waitsForDisk := len(d.unsynced) > 0 && d.level.Crashes > 0
		for _, call := range effects.Send {
			d.sent = append(d.sent, d.newRequest(call))
		}
		for _, call := range effects.SendAfter { // These requests may leave only after the writes are synced.
			request := d.newRequest(call)
			request.held = waitsForDisk
			d.sent = append(d.sent, request)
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

func (d *driver) newRequest(call raft.Call) *message {
	return &message{from: d.index, to: indexOf(call.To), call: call}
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
