package sim

import (
	"cmp"
	"math"
	"slices"

	"github.com/anishathalye/porcupine"
)

// This file finds the clients that a broken rule of Raft has harmed, for the playground. A puzzle ends at
// its failed check. An experiment continues, and then judges the servers only by what they tell their
// clients.

// Harm says how a client was given a wrong result. The web UI uses the same strings.
type Harm string

// In an experiment, a lost write causes the first two kinds of harm, because only a read reveals the loss.
const (
	WrongRead   Harm = "wrong read"   // No order of the requests explains the value that the read returned.
	MissedWrite Harm = "missed write" // The write was acknowledged before a wrong read began.
	LostWrite   Harm = "lost write"   // The write was acknowledged, but a server that must have it lacks it.
)

// HarmedClients is like Clients, but also marks the clients that the failed check concerns, if one has failed.
func (s *Stage) HarmedClients() []ClientState {
	if s.failure != nil && s.failure.Check == string(noStaleRead) {
		return s.JudgedClients()
	}
	states := s.Clients()
	lostFrom := s.w.checker.lostFrom
	if lostFrom == 0 {
		return states
	}
	for k, c := range s.clients {
		acknowledgement := c.op.rawResult
		if acknowledgement != nil && acknowledgement.Index >= lostFrom {
			states[k].Harm = LostWrite
		}
	}
	return states
}

// StopChecks turns off the checks of the servers' state, so that a script can continue through a
// violation. The checker then learns of no more commits, so a restart, or a snapshot beyond the known
// commits, can still fail a check.
func (s *Stage) StopChecks() { s.w.checker.isStopped = true }

// JudgedClients is like Clients, but also marks the clients whose results are not linearizable.
// Unlike checkHistory, it uses nothing but the requests and their results. It does not know about
// TTLs or initial logs. Porcupine, a linearizability checker, searches for an order that explains them.
func (s *Stage) JudgedClients() []ClientState {
	states := s.Clients()
	// Each read is judged together with all writes, and with the earlier reads that were right. So of
	// two reads that contradict each other, the later read is blamed.
	rightReads := map[string][]porcupine.Operation{}
	for _, k := range s.finishedReads() {
		read := s.clients[k].op
		readCall := porcupine.Operation{Input: read, Call: read.calledAt, Return: read.returnedAt}
		history := append(s.writesTo(read.key), rightReads[read.key]...)
		history = append(history, readCall)
		isLinearizable := porcupine.CheckOperations(registerModel, history)
		if isLinearizable {
			rightReads[read.key] = append(rightReads[read.key], readCall)
			continue
		}
		states[k].Harm = WrongRead
		writer, found := s.lastAcknowledgedBefore(read)
		if found && s.clients[writer].op.value != read.value {
			states[writer].Harm = MissedWrite
		}
	}
	return states
}

// finishedReads returns the indexes in s.clients of the successful reads, in the order of their
// results.
func (s *Stage) finishedReads() []int {
	var reads []int
	for k, c := range s.clients {
		if c.op.kind == opGet && c.op.outcome == outcomeDone {
			reads = append(reads, k)
		}
	}
	slices.SortFunc(reads, func(a, b int) int {
		return cmp.Compare(s.clients[a].op.returnedAt, s.clients[b].op.returnedAt)
	})
	return reads
}

// writesTo returns the writes to a key that may have taken effect. A write without an
// acknowledgement may take effect at any later time. All attempts at one request of a session are a
// single write.
func (s *Stage) writesTo(key string) []porcupine.Operation {
	const never = math.MaxInt64
	var writes []porcupine.Operation
	for _, c := range s.clients {
		if !c.op.isWriteTo(key) || c.wasDown || c.op.outcome == outcomeRejected {
			continue
		}
		isSameWrite := func(write porcupine.Operation) bool {
			return c.hasSameRequest(stageClient{op: write.Input.(*operation)})
		}
		// A write lasts from its first attempt until its earliest acknowledgement.
		k := slices.IndexFunc(writes, isSameWrite)
		if k < 0 {
			k = len(writes)
			writes = append(writes, porcupine.Operation{Input: c.op, Call: c.op.calledAt, Return: never})
		}
		if c.op.outcome == outcomeDone {
			writes[k].Return = min(writes[k].Return, c.op.returnedAt)
		}
	}
	return writes
}

// lastAcknowledgedBefore returns the index in s.clients of the last write to the read's key that was
// acknowledged before the read began.
func (s *Stage) lastAcknowledgedBefore(read *operation) (client int, found bool) {
	for k, c := range slices.Backward(s.clients) {
		if c.op.isWriteTo(read.key) && c.op.outcome == outcomeDone && c.op.returnedAt < read.calledAt {
			return k, true
		}
	}
	return 0, false
}

func (op *operation) isWriteTo(key string) bool {
	return op.key == key && (op.kind == opSet || op.kind == opDel)
}
