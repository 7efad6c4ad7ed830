package explore

import (
	"bytes"
	"fmt"
	"slices"

	"dbdb/raft"
)

// This file checks the five safety properties of the Raft paper's Figure 3. The quotations are from there.

// history holds the facts about the past that the properties need, even if no server remembers them. Many
// states of the cluster share a history, so its methods return a changed copy.
type history struct {
	leaders   []raft.NodeID // leaders[t] is the server that won term t, or ""
	committed []commitment  // committed[0] is the entry at index 1
	read      read          // the follower's request for a read index, if it was sent (reads.go)
}

// commitment is an entry, and the term of the server that first committed it.
type commitment struct {
	raft.Entry
	inTerm raft.Term
}

// recordAndCheck is called when a server has changed. It records a new leader and new commits in c.history, and
// compares the server with that history and with all servers. Leader Append-Only concerns only one server, so
// computeOutcome has already checked it.
func (x *explorer) recordAndCheck(c *cluster, before, after *server) error {
	if after.LostEntries {
		// The core believes that its disk has lost synced entries, which never happens in the model.
		return fmt.Errorf("%s refuses a heartbeat of its term, and no disk has lost anything", after.ID)
	}
	old := x.histories.get(c.history)
	h, err := old.withElection(before, after)
	if err != nil {
		return err
	}
	h, err = h.withCommits(after)
	if err != nil {
		return err
	}
	if h != old {
		c.history = x.internHistory(h)
	}
	for _, serverHandle := range c.servers[:x.level.servers()] {
		other := x.servers.get(serverHandle)
		if err := checkLogMatching(after, other); err != nil {
			return err
		}
		if err := h.checkLeaderCompleteness(other); err != nil {
			return err
		}
	}
	return nil
}

// withElection records a server that has just become the leader, and otherwise returns h itself. It checks
// Election Safety: "at most one leader can be elected in a given term".
func (h *history) withElection(before, after *server) (*history, error) {
	if after.State != raft.Leader || staysLeader(before, after) {
		return h, nil
	}
	if rival := h.leaders[after.Term]; rival != "" {
		return nil, violation("Election Safety", "%s is elected in term %d, which %s has led",
			after.ID, after.Term, rival)
	}
	next := *h
	next.leaders = slices.Clone(h.leaders)
	next.leaders[after.Term] = after.ID
	return &next, nil
}

// withCommits records the entries that s is the first to commit, and returns h itself if there are none. It
// checks State Machine Safety: "if a server has applied a log entry at a given index to its state machine,
// no other server will ever apply a different log entry for the same index".
func (h *history) withCommits(s *server) (*history, error) {
	for k, entry := range s.log[:s.CommitIndex] {
		isFirstCommit := k == len(h.committed)
		if isFirstCommit {
			next := *h
			// Clip forces a copy, because other states share the old history.
			next.committed = append(slices.Clip(h.committed), commitment{Entry: entry, inTerm: s.Term})
			h = &next
		}
		if first := h.committed[k].Entry; !isSameEntry(first, entry) {
			return nil, violation("State Machine Safety", "%s commits %v; another server has committed %v",
				s.ID, entry, first)
		}
	}
	return h, nil
}

// checkLeaderCompleteness checks that "if a log entry is committed in a given term, then that entry will be
// present in the logs of the leaders for all higher-numbered terms".
func (h *history) checkLeaderCompleteness(s *server) error {
	if s.State != raft.Leader {
		return nil
	}
	for k, commit := range h.committed {
		if s.Term > commit.inTerm && !hasEntry(s.log, k, commit.Entry) {
			return violation("Leader Completeness", "%s leads term %d without entry %v, which was committed in term %d",
				s.ID, s.Term, commit.Entry, commit.inTerm)
		}
	}
	return nil
}

// checkAppendOnly checks that "a leader never overwrites or deletes entries in its log; it only appends new
// entries".
func checkAppendOnly(before, after *server) error {
	if !staysLeader(before, after) {
		return nil
	}
	for k, entry := range before.log {
		if !hasEntry(after.log, k, entry) {
			return violation("Leader Append-Only", "%s, the leader of term %d, loses entry %v",
				after.ID, after.Term, entry)
		}
	}
	return nil
}

// checkLogMatching checks that "if two logs contain an entry with the same index and term, then the logs
// are identical in all entries up through the given index".
func checkLogMatching(a, b *server) error {
	// Going backward, the first pair of entries with equal terms binds that pair and all earlier pairs.
	mustMatch := false
	for k := min(len(a.log), len(b.log)) - 1; k >= 0; k-- {
		if a.log[k].Term == b.log[k].Term {
			mustMatch = true
		}
		if mustMatch && !isSameEntry(a.log[k], b.log[k]) {
			return violation("Log Matching", "%s and %s differ at index %d, and have the same term there or later",
				a.ID, b.ID, k+1)
		}
	}
	return nil
}

// staysLeader reports whether a server leads the same term before and after an event.
func staysLeader(before, after *server) bool {
	return before.State == raft.Leader && after.State == raft.Leader && before.Term == after.Term
}

// hasEntry reports whether log[k] exists and is the given entry.
func hasEntry(log []raft.Entry, k int, entry raft.Entry) bool {
	return k < len(log) && isSameEntry(log[k], entry)
}

func isSameEntry(a, b raft.Entry) bool {
	return a.Term == b.Term && a.Kind == b.Kind && bytes.Equal(a.Data, b.Data)
}

// violation returns an error that begins with the name of the broken property.
func violation(property, format string, args ...any) error {
	return fmt.Errorf("%s: %s", property, fmt.Sprintf(format, args...))
}

// encode returns bytes that identify the history, after a renaming of the servers (symmetry.go).
func (h *history) encode(rename renaming) []byte {
	b := fmt.Appendf(nil, "%s %s %d ", rename(h.read.from), rename(h.read.to), h.read.committed)
	for _, id := range h.leaders {
		b = append(b, rename(id)...)
		b = append(b, 0) // The separator shows which terms have no leader.
	}
	for _, commit := range h.committed {
		b = append(b, byte(commit.inTerm))
		b = raft.AppendEntry(b, commit.Entry)
	}
	return b
}
