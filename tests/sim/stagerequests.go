package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"dbdb/kvstore"
	"dbdb/raft"
)

// Set sends a write to a server.
func (s *Stage) Set(n int, key, value string) {
	s.SetAs(n, Request{}, key, value)
}

// Renew sends the renewal of a key to a server.
func (s *Stage) Renew(n int, key string) {
	s.client(&operation{kind: opRenew, key: key, node: s.node(n)}, "renew "+key)
}

// Del sends the removal of a key to a server.
func (s *Stage) Del(n int, key string) {
	s.client(&operation{kind: opDel, key: key, node: s.node(n)}, "del "+key)
}

// Open asks a server for a session.
func (s *Stage) Open(n int) {
	s.client(&operation{kind: opOpen, node: s.node(n)}, "open a session")
}

// Request is what a write may have beside a key and a value.
type Request struct {
	TTL int // in seconds

	// With a number in a session, it takes effect only once, however often it is sent.
	Session raft.Index
	Slot    int
	Seq     uint64
}

// SetAs sends a write to a server.
func (s *Stage) SetAs(n int, r Request, key, value string) {
	text := fmt.Sprintf("set %s=%s", key, value)
	if r.TTL > 0 {
		text += fmt.Sprintf(" for %d s", r.TTL)
	}
	if r.Session > 0 {
		text += fmt.Sprintf(", number %d of session %d", r.Seq, r.Session)
	}
	s.client(&operation{kind: opSet, key: key, value: value, ttl: r.TTL, node: s.node(n), session: r.Session, slot: r.Slot, seq: r.Seq}, text)
}

// Get sends a read to a server.
func (s *Stage) Get(n int, key string) {
	s.client(&operation{kind: opGet, key: key, node: s.node(n)}, "get "+key)
}

func (s *Stage) client(op *operation, text string) {
	s.running(op.node.place+1, func(n *node) {
		s.w.clients.ask(op, func(op *operation) {
			s.report(Told, n, "client: %s at %s: %s", text, n.id, op.answer())
		})
	})
}

// answer is what the client knows.
func (op *operation) answer() string {
	switch {
	case op.result.Outcome == kvstore.UnknownSession:
		return "unknown session"
	case op.result.Outcome == kvstore.Superseded:
		return "superseded"
	case op.outcome == refused:
		return "not done"
	case op.outcome == pending && op.unknown:
		return "outcome unknown"
	case op.outcome == pending:
		return "no answer"
	case op.kind == opGet:
		return choose(op.value == "", "nothing there", op.value)
	case op.kind == opRenew:
		return choose(op.result.Index == 0, "nothing there", "done")
	}
	return fmt.Sprintf("done at %d", op.result.Index)
}

// operator sends a request of the operator to a server.
func (s *Stage) operator(at int, text string, request func(n *node, done func(error)), answered func(n *node, err error)) {
	s.running(at, func(n *node) {
		s.w.ask(n, func(done func(error)) { request(n, done) }, func(err error) {
			answer := "done"
			if err != nil {
				answer = strings.TrimPrefix(strings.TrimPrefix(err.Error(), "raft: "), "replica: ")
			}
			s.report(Told, n, "operator: %s at %s: %s", text, n.id, answer)
			answered(n, err)
		})
	})
}

// membershipGoal is whether the operator wants a server as a member, since one of its requests.
type membershipGoal struct{ member bool }

// setGoal notes a request. If the request is refused, undo returns to the goal of the last request
// that was not.
func (s *Stage) setGoal(m *node, member bool) (undo func()) {
	if s.goals[m] == nil {
		s.goals[m] = []*membershipGoal{{m.wanted}}
	}
	this := &membershipGoal{member}
	s.goals[m], m.wanted = append(s.goals[m], this), member
	return func() {
		rest := slices.DeleteFunc(s.goals[m], func(g *membershipGoal) bool { return g == this })
		s.goals[m], m.wanted = rest, rest[len(rest)-1].member
	}
}

// isRefused reports whether a request of the operator had certainly no effect.
func (s *Stage) isRefused(err error) bool {
	return s.w.played() && err != nil && !errors.Is(err, raft.ErrOutcomeUnknown)
}

// Add asks a server to add another one. If that is not answered before Finish, the operator asks
// again then.
func (s *Stage) Add(at, member int) {
	m, undo := s.node(member), func() {}
	s.operator(at, "add "+string(m.id), func(n *node, done func(error)) {
		undo = s.setGoal(m, true)
		n.replica.AddLearner(m.member(), done)
	}, func(_ *node, err error) {
		if s.isRefused(err) {
			undo()
		}
	})
}

// Remove asks a server to remove another one, or itself.
func (s *Stage) Remove(at, member int) {
	m, undo := s.node(member), func() {}
	s.operator(at, "remove "+string(m.id), func(n *node, done func(error)) {
		undo = s.setGoal(m, false)
		n.replica.RemoveServer(m.id, done)
	}, func(n *node, err error) {
		if s.isRefused(err) && !errors.Is(err, raft.ErrUnknownMember) {
			undo()
		}
		s.w.removed(n, m, err)
	})
}

// Raise asks a leader to raise the version of the cluster.
func (s *Stage) Raise(at int) {
	s.operator(at, "raise the version", func(n *node, done func(error)) { n.replica.RaiseVersion(scriptedVersion, done) }, func(*node, error) {})
}

// Transfer asks a leader to transfer its leadership.
func (s *Stage) Transfer(at, to int) {
	id := s.node(to).id
	s.operator(at, "transfer to "+string(id), func(n *node, done func(error)) { n.replica.TransferLeadership(id, done) }, func(*node, error) {})
}

// Wipe destroys a server's disk. A new server, with the next number, starts on its machine. There
// are as many such numbers as servers in the beginning.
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
