package sim

import (
	"slices"

	"dbdb/raft/replica"
)

// This file hands a client's operation to a server, and keeps track of the operation until the server
// responds or the client gives up. clientresults.go checks the response.
//
// Clients do not use the simulated network. A request reaches its server at once, even in a partition.

// submit sends op to its server. It calls then exactly once, when the client gets a response or gives up.
//
// If the server is down, the client cannot connect. The operation is then neither sent nor recorded in
// the history, and its calledAt stays 0.
func (cs *clients) submit(op *operation, then func(*operation)) {
	w := cs.w
	if !op.node.up {
		w.schedule(millisecond, func() { then(op) })
		return
	}
	cs.recordRequest(op)

	timeout := w.profile.clientTimeout
	if w.faultsEnded && op.serverRetried != nil {
		// Once the faults have ended, a server retries a write without limit. Each attempt waits longer,
		// or the retries could keep a slow cluster overloaded forever.
		op.serverRetried.timeout += timeout
		timeout = min(op.serverRetried.timeout, serverRetryDeadline)
	}
	w.schedule(timeout, func() { cs.endWait(op, then) })

	switch op.kind {
	case opGet:
		cs.sendReadToReplica(op, then)
	case opRenew:
		cs.renew(op, then)
	default:
		cs.sendWriteToReplica(op, then)
	}
}

// recordRequest records that op is sent now, and that it is pending at its server.
func (cs *clients) recordRequest(op *operation) {
	cs.w.recorder.recordRequest(op)
	cs.clock++
	op.calledAt = cs.clock
	op.sentAt = cs.w.now
	op.read.minIndex, op.read.minIndexBy = cs.highestSeen, cs.highestSeenBy
	cs.history = append(cs.history, op)
	place := op.node.place
	cs.pending[place] = append(cs.pending[place], op)
}

func (cs *clients) sendReadToReplica(op *operation, then func(*operation)) {
	w, n := cs.w, op.node
	w.hashEvent("is asked to read", n, uint64(len(cs.history)))
	w.printf("client asks: %v", op)
	n.readsReceived++
	op.read.number = n.readsReceived
	n.handleInput(func() {
		n.replica.Read(func(err error) { cs.onReadResult(op, err, then) })
	})
}

func (cs *clients) sendWriteToReplica(op *operation, then func(*operation)) {
	w, n := cs.w, op.node
	cmd := cs.recordSend(op)
	w.hashEvent("is asked to write", n, uint64(len(cs.history)), op.sum)
	w.printf("client asks: %v", op)
	n.handleInput(func() {
		n.replica.Propose(cmd, func(res replica.Result, err error) { cs.onWriteResult(op, res, err, then) })
	})
}

// endWait ends the client's wait for op, and calls then. Both the response and the timeout call endWait,
// and only the first call counts.
func (cs *clients) endWait(op *operation, then func(*operation)) {
	if op.waitEnded {
		return
	}
	op.waitEnded = true
	valueSum := checksum([]byte(op.value))
	cs.w.hashEvent("client goes on from", op.node, uint64(op.calledAt), uint64(op.outcome), valueSum)
	if cs.w.options.Trace != nil {
		cs.w.printf("  client: %s", op.withResult())
	}
	then(op)
}

// sendOneOperation lets a fault or a scenario send an extra operation to n. It does nothing if n is nil
// or down, or if the faults have ended.
func (w *world) sendOneOperation(kind operationKind, n *node) {
	if n != nil && n.up && !w.faultsEnded {
		w.clients.submitAndForget(kind, n)
	}
}

// submitAndForget sends an operation on a random key to n. Its result is checked, but it is never retried.
func (cs *clients) submitAndForget(kind operationKind, n *node) {
	op := &operation{kind: kind, key: cs.drawKey(), node: n}
	cs.submit(op, func(*operation) {})
}

// forgetResponded removes the operations to which n has responded from its pending operations.
func (cs *clients) forgetResponded(n *node) {
	hasResponse := func(op *operation) bool { return op.serverResponded }
	cs.pending[n.place] = slices.DeleteFunc(cs.pending[n.place], hasResponse)
}

// disconnect forgets the operations that are pending at n, because n's process has ended. Their clients
// notice nothing until their timeouts.
func (cs *clients) disconnect(n *node) { cs.pending[n.place] = nil }

// isWaitingFor reports whether n still owes a response to any operation.
func (cs *clients) isWaitingFor(n *node) bool {
	return slices.ContainsFunc(cs.pending[n.place], func(op *operation) bool { return !op.serverResponded })
}

// checkAllAnswered checks that a server that stops in an orderly way has responded to every operation.
func (cs *clients) checkAllAnswered(n *node) {
	if cs.isWaitingFor(n) {
		failProgress(resultsAtStop, "%v stops and does not answer a client", n)
	}
}
