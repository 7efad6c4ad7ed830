package sim

import (
	"cmp"
	"math"
	"slices"

	"github.com/anishathalye/porcupine"
)

// This file lets a script continue after a violation, and then judges the servers only by what they tell their
// clients. The playground's films of changed rules need it.

// Harm says how a client was given a wrong result. The web UI uses the same strings.
type Harm string

// A lost write shows as both kinds of harm, because only a read can reveal the loss.
const (
	WrongRead   Harm = "wrong read"   // No order of the requests explains the value that the read returned.
	MissedWrite Harm = "missed write" // The write was acknowledged before a wrong read began.
)

// StopChecks turns off the checks of the servers' steps, so that a script can play on through a violation.
// The checker learns of no more commits. So a restart, or a snapshot beyond the known commits, can still fail a check.
func (s *Stage) StopChecks() { s.w.check.isStopped = true }

// JudgedClients is like Clients, but also marks the clients whose results are not linearizable. Unlike
// checkHistory, it uses nothing but the requests and their results. It does not know about TTLs or initial logs.
func (s *Stage) JudgedClients() []ClientState {
	states := s.Clients()
	var reads []int
	for k, c := range s.clients {
		if c.op.kind == opGet && c.op.outcome == outcomeDone {
			reads = append(reads, k)
		}
	}
	// Of two reads that contradict each other, the later one is blamed.
	slices.SortFunc(reads, func(a, b int) int { return cmp.Compare(s.clients[a].op.returnedAt, s.clients[b].op.returnedAt) })

	rightReads := map[string][]porcupine.Operation{}
	for _, k := range reads {
		read := s.clients[k].op
		withRead := append(rightReads[read.key], porcupine.Operation{Input: read, Call: read.calledAt, Return: read.returnedAt})
		if porcupine.CheckOperations(registerModel, append(s.writesTo(read.key), withRead...)) {
			rightReads[read.key] = withRead
			continue
		}
		states[k].Harm = WrongRead
		write := s.lastAcknowledgedBefore(read)
		if write >= 0 && s.clients[write].op.value != read.value {
			states[write].Harm = MissedWrite
		}
	}
	return states
}

// writesTo returns the writes to a key that may have taken effect. A write without an acknowledgement may take effect
// at any later time. All attempts at one request of a session are a single write.
func (s *Stage) writesTo(key string) []porcupine.Operation {
	var writes []porcupine.Operation
	for _, c := range s.clients {
		if !c.op.isWriteTo(key) || c.wasDown || c.op.outcome == outcomeRejected {
			continue
		}
		k := slices.IndexFunc(writes, func(write porcupine.Operation) bool {
			return c.hasSameRequest(stageClient{op: write.Input.(*operation)})
		})
		if k < 0 {
			k = len(writes)
			writes = append(writes, porcupine.Operation{Input: c.op, Call: c.op.calledAt, Return: math.MaxInt64})
		}
		if c.op.outcome == outcomeDone {
			writes[k].Return = min(writes[k].Return, c.op.returnedAt)
		}
	}
	return writes
}

// lastAcknowledgedBefore returns the last client whose write to the read's key was acknowledged before the read
// began, or -1.
func (s *Stage) lastAcknowledgedBefore(read *operation) int {
	for k, c := range slices.Backward(s.clients) {
		if c.op.isWriteTo(read.key) && c.op.outcome == outcomeDone && c.op.returnedAt < read.calledAt {
			return k
		}
	}
	return -1
}

func (op *operation) isWriteTo(key string) bool {
	return op.key == key && (op.kind == opSet || op.kind == opDel)
}
