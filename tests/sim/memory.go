package sim

import (
	"slices"

	"dbdb/raft"
)

// This file reads a server's real state from its core, for the texts that describe the server. The
// checker's view will not do, because a failed check leaves the view half updated.

// memory is what a running server holds at one moment.
type memory struct {
	raft.Status
	snapshot     raft.Snapshot
	entries      []raft.Entry // the core never overwrites them, so they need no copy
	lastTerm     raft.Term
	transferring bool
}

// readMemory returns nil if the server is down or still starting. It also does if a bug has left the
// core so inconsistent that it cannot report its status.
func (n *node) readMemory() (m *memory) {
	if !n.up || n.replica == nil {
		return nil
	}
	defer func() {
		if recover() != nil {
			m = nil
		}
	}()
	core := n.replica.Raft()
	lastIndex, lastTerm := core.LastEntry()
	return &memory{
		Status:       core.Status(),
		snapshot:     core.Snapshot(),
		entries:      core.LogEntries(1, lastIndex),
		lastTerm:     lastTerm,
		transferring: core.Transferring(),
	}
}

// entryAt returns the place of entry i in the server's memory, or nil if the log is too short, or has discarded the entry.
func (m *memory) entryAt(i raft.Index) *raft.Entry {
	firstIndex := m.LastIndex + 1 - raft.Index(len(m.entries))
	if i < firstIndex || i > m.LastIndex {
		return nil
	}
	return &m.entries[i-firstIndex]
}

// hasKept reports whether entry i has stayed in the log since an earlier state, which may be nil. An entry that was
// deleted and appended again has not. It is in another place, because the core never overwrites an entry.
func (m *memory) hasKept(i raft.Index, earlier *memory) bool {
	entry := m.entryAt(i)
	return entry != nil && earlier != nil && entry == earlier.entryAt(i)
}

// termAt returns the term of entry i. It returns false if the log is too short, or has discarded the entry.
func (m *memory) termAt(i raft.Index) (term raft.Term, isKnown bool) {
	if entry := m.entryAt(i); entry != nil {
		return entry.Term, true
	}
	if i == m.snapshot.Index {
		return m.snapshot.Term, true
	}
	return 0, false
}

// mayHave reports whether the log has an entry, or has discarded that index in favor of a snapshot.
func (m *memory) mayHave(i raft.Index, term raft.Term) bool {
	own, isKnown := m.termAt(i)
	return i <= m.LastIndex && (own == term || !isKnown)
}

// lastEntry formats the last entry of the log as index@term.
func (m *memory) lastEntry() string { return indexAtTerm(m.LastIndex, m.lastTerm) }

// describeIndex says what the log has at index i, as in "has the entry 3@2".
func (m *memory) describeIndex(i raft.Index) string {
	if i == 0 {
		return "has a log that begins after 0@0"
	}
	if term, isKnown := m.termAt(i); isKnown {
		return "has the entry " + indexAtTerm(i, term)
	}
	return "has a log that ends at " + m.lastEntry()
}

// follower returns what a leader knows about a follower, or the zero value.
func (m *memory) follower(id raft.NodeID) raft.PeerStatus { return findProgress(m.Peers, 0, id) }

// hasConfigurationAt reports whether entry i is in the log, and holds a configuration.
func (m *memory) hasConfigurationAt(i raft.Index) bool {
	isThatEntry := func(e raft.Entry) bool { return e.Index == i && e.Kind == raft.EntryConfiguration }
	return slices.ContainsFunc(m.entries, isThatEntry)
}
