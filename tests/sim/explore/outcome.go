package explore

import "fmt"

// This file computes the effect of one event on one server. It runs the production Raft code, called the core, on a
// copy of the server's state (driver.go), and caches the result.
//
// An epoch is a span of a leader's replication to one peer. When the epoch ends, the leader no longer wants the
// replies to the requests that it has sent so far (see server.epoch).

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
	key := input{server: server, event: e}
	o, isKnown := x.outcomes[key]
	if !isKnown {
		o = x.computeOutcome(x.servers.get(server), e)
		x.outcomes[key] = o
	}
	return o
}

// computeOutcome leaves the state before unchanged. It reports a panic in the core as a violation.
func (x *explorer) computeOutcome(before *server, e event) (o outcome) {
	defer func() {
		if failure := recover(); failure != nil {
			o = outcome{violation: fmt.Errorf("assertion: %v", failure)}
		}
	}()
	d := &driver{level: x.level, messages: &x.messages, index: int(e.at), server: *before}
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
		if m.call.AppendEntries != nil && !m.isReply {
			forgetEpoch(m, &after)
		}
		o.sent = append(o.sent, x.internMessage(m))
	}
	o.next = x.internServer(&after)
	o.endedEpochs = endedEpochs(before, &after)
	o.violation = checkAppendOnly(before, &after)
	return o
}

// forgetEpoch removes the epoch from a new AppendEntries request, and keeps only whether that epoch has already
// ended. States that differ just in the numbers of their epochs then count as the same.
func forgetEpoch(m *message, sender *server) {
	request := m.call.AppendEntries
	m.abandoned = sender.Term != request.Term || sender.epoch(m.to) != request.Session
	request.Session = noEpoch
}

// endedEpochs returns the peers to which a leader was replicating in an epoch that is now over.
func endedEpochs(before, after *server) (peers serverSet) {
	for peer := range ids {
		epoch := before.epoch(peer)
		isSame := after.epoch(peer) == epoch && after.Term == before.Term
		if epoch != noEpoch && !isSame {
			peers.add(peer)
		}
	}
	return peers
}
