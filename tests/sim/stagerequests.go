package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file lets a script send the requests of clients and of the operator to the servers of a
// Stage.

// Set sends server n a request to set a key.
func (s *Stage) Set(n int, key, value string) {
	s.SetAs(n, Request{}, key, value)
}

// Renew sends server n a request to renew a key's TTL.
func (s *Stage) Renew(n int, key string) {
	s.sendClientRequest(&operation{kind: opRenew, key: key, node: s.node(n)})
}

// Del sends server n a request to delete a key.
func (s *Stage) Del(n int, key string) {
	s.sendClientRequest(&operation{kind: opDel, key: key, node: s.node(n)})
}

// Open sends server n a request to open a client session.
func (s *Stage) Open(n int) {
	s.sendClientRequest(&operation{kind: opOpen, node: s.node(n)})
}

// Request holds the optional parts of a write.
type Request struct {
	TTL int // in seconds

	// Session, Slot and Seq identify a write within a client session. Such a write takes effect
	// only once, however often it is sent.
	Session raft.Index
	Slot    int
	Seq     uint64
}

// SetAs is like Set, with the options in r.
func (s *Stage) SetAs(n int, r Request, key, value string) {
	op := &operation{
		kind: opSet, key: key, value: value, ttl: r.TTL, node: s.node(n),
		session: r.Session, slot: r.Slot, seq: r.Seq,
	}
	s.sendClientRequest(op)
}

// Get sends server n a request to read a key.
func (s *Stage) Get(n int, key string) {
	s.sendClientRequest(&operation{kind: opGet, key: key, node: s.node(n)})
}

// sendClientRequest sends an operation to its server, and reports the result when it arrives.
func (s *Stage) sendClientRequest(op *operation) {
	client := stageClient{op: op, generation: op.node.generation, wasDown: !op.node.up}
	request := client.request(slices.ContainsFunc(s.clients, client.hasSameRequest))
	s.clients = append(s.clients, client)
	number := len(s.clients)
	s.doIfUp(op.node.place+1, func(n *node) {
		s.w.clients.submit(op, func(op *operation) {
			s.reportResponse(n, "client: "+op.withResult(), Response{Client: number, Request: request, Result: op.resultText()})
		})
	})
}

// String describes the request, as in "set x=1 at n2".
func (op *operation) String() string {
	var text string
	switch op.kind {
	case opSet:
		text = "set " + op.key + "=" + op.value
		if op.ttl > 0 {
			text += fmt.Sprintf(" for %d s", op.ttl)
		}
	case opDel:
		text = "del " + op.key
	case opGet:
		text = "get " + op.key
	case opRenew:
		text = "renew " + op.key
	case opOpen:
		text = "open a session"
	}
	if op.conditional {
		text += fmt.Sprintf(" if its index is %d", op.ifIndex)
	}
	if op.session > 0 {
		text += fmt.Sprintf(", number %d of session %d", op.seq, op.session)
	}
	if op.node != nil {
		text += " at " + string(op.node.id)
	}
	return text
}

func (op *operation) withResult() string { return op.String() + ": " + op.resultText() }

// resultText describes an operation's result, as far as the client knows it.
func (op *operation) resultText() string {
	switch {
	case op.result.Outcome != kvstore.Done:
		return outcomeNames[op.result.Outcome]
	case op.outcome == outcomeRejected:
		return "not done"
	case op.outcome == outcomePending && op.unknown:
		return "outcome unknown"
	case op.outcome == outcomePending:
		return "no answer"
	case op.kind == opGet:
		return choose(op.value == "", "nothing there", op.value)
	case op.kind == opRenew:
		return choose(op.result.Index == 0, "nothing there", "done")
	}
	return fmt.Sprintf("done at %d", op.result.Index)
}

// sendOperatorRequest runs an operator's request on a server. When the request ends, it reports the
// result and calls then.
func (s *Stage) sendOperatorRequest(number int, text string, request func(n *node, done func(error)), then func(n *node, err error)) {
	s.doIfUp(number, func(n *node) {
		s.w.sendOperatorRequest(n, func(done func(error)) { request(n, done) }, func(err error) {
			result := "done"
			if err != nil {
				result = strings.TrimPrefix(err.Error(), "raft: ")
				result = strings.TrimPrefix(result, "replica: ")
			}
			s.reportResponse(n, fmt.Sprintf("operator: %s at %s: %s", text, n.id, result), Response{Request: text, Result: result})
			then(n, err)
		})
	})
}

// membershipGoal records whether one request of the operator wants a server to be a member. Finish
// brings about the latest goal for each server.
type membershipGoal struct{ member bool }

// setGoal records that the operator wants server n to be a member, or not to be one. If the request
// is rejected, the caller calls undo, and the latest of the remaining goals applies again.
func (s *Stage) setGoal(n *node, member bool) (undo func()) {
	if s.goals[n] == nil {
		s.goals[n] = []*membershipGoal{{n.wanted}}
	}
	goal := &membershipGoal{member}
	s.goals[n] = append(s.goals[n], goal)
	n.wanted = member
	return func() {
		remaining := slices.DeleteFunc(s.goals[n], func(g *membershipGoal) bool { return g == goal })
		s.goals[n] = remaining
		n.wanted = remaining[len(remaining)-1].member
	}
}

// keepOneMember makes the operator want one server, if the script has asked to remove all servers. No
// cluster could reach that goal, because a leader refuses to remove the last voter.
func (s *Stage) keepOneMember() {
	first := slices.IndexFunc(s.w.nodes, func(n *node) bool { return !n.wiped })
	if len(s.w.wantedNodes()) == 0 && first >= 0 {
		s.w.nodes[first].wanted = true
	}
}

// isRejected reports whether err means that an operator's request certainly had no effect. It
// returns false once Finish has begun, so that the goals no longer change during recovery.
func (s *Stage) isRejected(err error) bool {
	return s.w.isScripted() && err != nil && !errors.Is(err, raft.ErrOutcomeUnknown)
}

// Add asks one server to add another. Both arguments are server numbers. If the outcome is still
// unknown when Finish is called, the operator retries the request then.
func (s *Stage) Add(at, member int) {
	added := s.node(member)
	undo := func() {}
	request := func(n *node, done func(error)) {
		undo = s.setGoal(added, true)
		n.replica.AddLearner(added.member(), done)
	}
	s.sendOperatorRequest(at, "add "+string(added.id), request, func(_ *node, err error) {
		if s.isRejected(err) {
			undo()
		}
	})
}

// Remove asks one server to remove another, or itself. Both arguments are server numbers.
func (s *Stage) Remove(at, member int) {
	removed := s.node(member)
	undo := func() {}
	request := func(n *node, done func(error)) {
		undo = s.setGoal(removed, false)
		n.replica.RemoveServer(removed.id, done)
	}
	s.sendOperatorRequest(at, "remove "+string(removed.id), request, func(n *node, err error) {
		if s.isRejected(err) && !errors.Is(err, raft.ErrUnknownMember) {
			undo()
		}
		if !s.w.check.isStopped {
			s.w.onRemovalResult(n, removed, err)
		}
	})
}

// Raise tells a leader to raise the cluster version.
func (s *Stage) Raise(at int) {
	request := func(n *node, done func(error)) { n.replica.RaiseVersion(scriptedVersion, done) }
	s.sendOperatorRequest(at, "raise the version", request, func(*node, error) {})
}

// Transfer tells a leader to transfer its leadership to another server.
func (s *Stage) Transfer(at, to int) {
	id := s.node(to).id
	request := func(n *node, done func(error)) { n.replica.TransferLeadership(id, done) }
	s.sendOperatorRequest(at, "transfer to "+string(id), request, func(*node, error) {})
}

// Wipe destroys a server's disk. A new server, with the next unused number, starts on the same
// machine. A Stage allows as many wipes as it initially had servers.
func (s *Stage) Wipe(number int) {
	n := s.node(number)
	if n.wiped || s.Servers() == s.w.profile.maxNodes() {
		s.report(Noted, n, "%s cannot be wiped", n.id)
		return
	}
	s.do(func() {
		if n.up {
			n.crash(crashAnytime)
		}
		s.w.replaceMachine(n)
	})
}

// Destroy ends a server and its disk for good. Unlike Wipe, it starts no replacement.
func (s *Stage) Destroy(number int) {
	n := s.node(number)
	s.do(func() {
		if n.up {
			n.crash(crashAnytime)
		}
		n.wiped = true
		s.setGoal(n, false) // Finish must remove the server from the cluster.
	})
}
