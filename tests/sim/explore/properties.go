package explore

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"dbdb/raft"
)

// history is what happened, whether or not a server remembers it.
type history struct {
	leaders   []raft.NodeID // by term
	committed []commitment  // from index 1 on
	read      read
}

// commitment is an entry and the term in which it was committed.
type commitment struct {
	raft.Entry
	in raft.Term
}

// violation names the property that does not hold.
func violation(property, format string, args ...any) error {
	return errors.New(property + ": " + fmt.Sprintf(format, args...))
}

// check compares a server that has changed with the history and with the other servers.
func (x *explorer) check(c *cluster, before, s *server) error {
	if s.LostEntries {
		return fmt.Errorf("%s refuses a heartbeat of its term, and no disk has lost anything", s.ID)
	}
	old := x.histories.all[c.history]
	h, err := old.after(before, s)
	if err != nil {
		return err
	}
	if h != old {
		c.history = x.histories.number(h, h.encode)
	}
	for _, n := range c.servers[:x.level.servers()] {
		other := x.servers.all[n]
		if err := logsMatch(s, other); err != nil {
			return err
		}
		if err := h.isComplete(other); err != nil {
			return err
		}
	}
	return nil
}

// after is the history after a server has changed. It checks
//
// Election Safety: "at most one leader can be elected in a given term", and
//
// State Machine Safety: "if a server has applied a log entry at a given index to its state machine,
// no other server will ever apply a different log entry for the same index".
func (h *history) after(before, s *server) (*history, error) {
	next := *h
	if s.State == raft.Leader && (before.State != raft.Leader || before.Term != s.Term) {
		if id := h.leaders[s.Term]; id != "" {
			return nil, violation("Election Safety", "%s is elected in term %d, which %s has led", s.ID, s.Term, id)
		}
		next.leaders = slices.Clone(h.leaders)
		next.leaders[s.Term] = s.ID
		h = &next
	}
	for k, e := range s.log[:s.CommitIndex] {
		if k == len(next.committed) {
			next.committed = append(slices.Clip(next.committed), commitment{e, s.Term})
			h = &next
		}
		if c := next.committed[k]; !same(c.Entry, e) {
			return nil, violation("State Machine Safety", "%s commits %v; another server has committed %v", s.ID, e, c.Entry)
		}
	}
	return h, nil
}

// isComplete checks Leader Completeness: "if a log entry is committed in a given term, then that entry
// will be present in the logs of the leaders for all higher-numbered terms".
func (h *history) isComplete(s *server) error {
	for k, c := range h.committed {
		if s.State == raft.Leader && s.Term > c.in && (k >= len(s.log) || !same(c.Entry, s.log[k])) {
			return violation("Leader Completeness", "%s leads term %d without entry %v, which was committed in term %d", s.ID, s.Term, c.Entry, c.in)
		}
	}
	return nil
}

// appendsOnly checks Leader Append-Only: "a leader never overwrites or deletes entries in its log; it
// only appends new entries".
func appendsOnly(before, s *server) error {
	if before.State != raft.Leader || s.State != raft.Leader || before.Term != s.Term {
		return nil
	}
	for k, e := range before.log {
		if k >= len(s.log) || !same(e, s.log[k]) {
			return violation("Leader Append-Only", "%s, the leader of term %d, loses entry %v", s.ID, s.Term, e)
		}
	}
	return nil
}

// logsMatch checks Log Matching: "if two logs contain an entry with the same index and term, then the
// logs are identical in all entries up through the given index".
func logsMatch(a, b *server) error {
	identical := false
	for k := min(len(a.log), len(b.log)) - 1; k >= 0; k-- {
		identical = identical || a.log[k].Term == b.log[k].Term
		if identical && !same(a.log[k], b.log[k]) {
			return violation("Log Matching", "%s and %s differ at index %d, and have the same term there or later", a.ID, b.ID, k+1)
		}
	}
	return nil
}

func same(a, b raft.Entry) bool {
	return a.Term == b.Term && a.Kind == b.Kind && bytes.Equal(a.Data, b.Data)
}

func (h *history) encode(rename renaming) (b []byte) {
	b = fmt.Appendf(b, "%s %s %d ", rename(h.read.from), rename(h.read.to), h.read.committed)
	for _, id := range h.leaders {
		b = append(append(b, rename(id)...), 0)
	}
	for _, c := range h.committed {
		b = raft.AppendEntry(append(b, byte(c.in)), c.Entry)
	}
	return b
}
