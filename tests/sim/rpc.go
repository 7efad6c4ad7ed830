package sim

import (
	"errors"

	"dbdb/raft"
	"dbdb/rpc"
)

// This file follows one RPC from its request to its reply or its deadline. The caller begins with
// call. The receiver then runs arrive and reply, and the RPC ends at the caller in finish.

// These errors end a call that gets no reply.
var (
	errDeadline = errors.New("no answer in time")
	errRefused  = errors.New("connection refused")
)

// outgoingCall is one RPC with a request of type A and a reply of type R. It ends exactly once, with
// the first reply or with an error, unless the caller's process ends first.
type outgoingCall[A, R rpc.Message] struct {
	from, to       *node
	generation     uint64 // the caller's generation, which tells whether the caller has restarted
	kind           messageKind
	done           func(R, error)          // the caller's callback, or nil once the call has ended
	serve          func(*node, A, func(R)) // the receiver's handler
	fromFaultPhase bool                    // whether the call began in the fault phase
	line           int                     // the recording's line for the request's latest arrival
	request        *Message                // the request as a script sees it, or nil in a random run
}

// call starts an RPC. serve runs on the receiver whenever the request arrives, and done runs on the
// caller when the RPC ends. The request is encoded once and decoded each time that it arrives, so two
// servers never share memory.
func (n *node) call[A, R rpc.Message](
	to raft.NodeID, kind messageKind, args A,
	done func(R, error), serve func(*node, A, func(R)),
) {
	w := n.w
	o := &outgoingCall[A, R]{
		from:           n,
		to:             w.network.dial(n, to),
		generation:     n.generation,
		kind:           kind,
		done:           done,
		serve:          serve,
		fromFaultPhase: !w.faultsEnded,
	}
	packet := rpc.Encode(nil, args)
	n.requestsSent++
	w.hashMessage("sends to", kind, n, o.to, packet)
	if w.options.All {
		w.printf("%v", describeRequest(n, o.to, args).event(Sent))
	}
	arrive := func() { o.arrive(packet) }
	if w.isScripted() {
		// The script decides whether the request arrives, and when the caller gives up.
		expire := func() { o.finish("gives up on", errDeadline, nil) }
		o.request = w.stage.sendRequest(describeRequest(n, o.to, args), arrive, expire)
		w.audit.endAttempt()
		return
	}
	w.audit.endAttempt()

	// A large request must first leave through the caller's uplink. Its deadline counts from then on.
	send := func() { w.network.carry(kind, n, o.to, o.fromFaultPhase, arrive) }
	uplinkDelay := w.network.reserveUplink(n, len(packet))
	if uplinkDelay == 0 {
		send()
	} else {
		w.scheduleInGeneration(uplinkDelay, n, send)
	}
	n.mayCrash(crashAfterRequest)
	w.scheduleInGeneration(uplinkDelay+o.deadline(args), n, func() { o.giveUp(args, errDeadline) })
	if !o.to.up && w.profile.refuseConnections {
		w.scheduleInGeneration(w.network.delay(kind), n, func() { o.giveUp(args, errRefused) })
	}
}

// deadline returns how long the caller waits for the reply. Slow hardware needs the timeouts of the
// real transport (see rpc.Options), which are longer for replies that wait for a disk.
func (o *outgoingCall[A, R]) deadline(args A) int64 {
	p := &o.from.w.profile
	hasFastHardware := p.slowRound() == 0
	if hasFastHardware {
		return p.callDeadline
	}
	switch describeRequest(o.from, o.to, args).Label {
	case "RequestVote", "AppendEntries":
		return 5 * second
	case "InstallSnapshot":
		return 10 * second
	case "ReadIndex":
		return 2 * second
	default: // Heartbeats, pre-votes and TimeoutNow get the default CallTimeout.
		return second
	}
}

// arrive passes the request to its receiver. It runs again if the network duplicated the request.
func (o *outgoingCall[A, R]) arrive(packet []byte) {
	w, dest := o.from.w, o.to
	w.hashMessage("receives from", o.kind, dest, o.from, packet)
	if o.kind == readIndex {
		w.network.readIndexRequests++
	}
	args, err := rpc.Decode[A](packet)
	if err != nil {
		fail(codecRoundTrip, "the %s from %v does not decode: %v", messageNames[o.kind], o.from, err)
	}
	appendArgs, _ := any(args).(raft.AppendEntriesArgs) // Any other request has no entries.
	if !versionsAllow(o.from, dest, appendArgs.Entries) {
		return // One of the servers is too old for this request (see versions.go).
	}
	if w.options.All {
		w.printf("%v", describeRequest(o.from, dest, args).event(Received))
	}
	w.recorder.recordArrival(&o.line, o.from, dest, args)
	generation := dest.generation
	replies := 0
	dest.handleInput(func() {
		o.serve(dest, args, func(rep R) {
			replies++
			processHasEnded := dest.generation != generation
			if replies > 1 || processHasEnded {
				fail(respondsOnce, "%v answers a %s %d times", dest, messageNames[o.kind], replies)
			}
			o.reply(args, rep)
		})
	})
}

// reply sends the receiver's reply back to the caller.
func (o *outgoingCall[A, R]) reply(args A, rep R) {
	w := o.from.w
	packet := rpc.Encode(nil, rep)
	w.hashMessage("replies to", o.kind, o.to, o.from, packet)
	if w.options.All {
		w.printf("%v", describeReply(o.to, o.from, args, rep).event(Sent))
	}
	if w.isScripted() {
		m := describeReply(o.to, o.from, args, rep)
		m.request = o.request
		w.stage.send(m, func() { o.finish("is answered by", nil, packet) })
		w.audit.endAttempt()
		return
	}
	w.audit.endAttempt()
	o.to.sendReplyMaybeLate(func() {
		replyKind := o.kind + 1 // Each kind of request is followed by the kind of its reply.
		// The reply to a call that has ended is ignored, so it cannot depose a leader.
		fromFaultPhase := o.fromFaultPhase && o.done != nil
		w.network.carry(replyKind, o.to, o.from, fromFaultPhase, func() { o.receiveReply(args, rep, packet) })
	})
	o.to.mayCrash(crashAfterReply)
}

// receiveReply ends a call with the reply in packet. args and rep serve only to describe the reply.
func (o *outgoingCall[A, R]) receiveReply(args A, rep R, packet []byte) {
	if !o.isPending() {
		return
	}
	w := o.from.w
	if w.recorder != nil {
		w.recorder.recordMessage("deliver", describeReply(o.to, o.from, args, rep))
	}
	if w.options.All {
		w.printf("%v", describeReply(o.to, o.from, args, rep).event(Received))
	}
	o.finish("is answered by", nil, packet)
}

// isPending reports whether the caller is still waiting for the reply.
func (o *outgoingCall[A, R]) isPending() bool {
	return o.done != nil && o.from.up && o.from.generation == o.generation
}

// giveUp ends a call without a reply.
func (o *outgoingCall[A, R]) giveUp(args A, err error) {
	if !o.isPending() {
		return
	}
	w := o.from.w
	if w.recorder != nil {
		w.recorder.recordMessage("expire", describeRequest(o.from, o.to, args))
	}
	if w.options.All {
		w.printf("%v: %v", describeRequest(o.from, o.to, args).event(Lost), err)
	}
	o.finish("gives up on", err, nil)
}

// finish passes err, or the reply in packet, to the caller. It does nothing if the call has already
// ended. traceLabel describes the outcome in the run's trace.
func (o *outgoingCall[A, R]) finish(traceLabel string, err error, packet []byte) {
	if !o.isPending() {
		return
	}
	var rep R
	if err == nil {
		rep, err = rpc.Decode[R](packet)
		if err != nil {
			fail(codecRoundTrip, "a reply from %v does not decode: %v", o.to, err)
		}
	}
	o.from.w.hashMessage(traceLabel, o.kind, o.from, o.to, packet)
	done := o.done
	o.done = nil
	o.from.handleInput(func() { done(rep, err) })
}
