package sim

import (
	"fmt"
	"slices"

	"dbdb/raft"
)

// This file models a server's persistent state, so that the checker can tell what a disk must hold.
// The model is independent of the WAL, and so does not share its bugs.

// diskState is a model of a server's persistent state (Figure 2).
type diskState struct {
	term     raft.Term
	votedFor raft.NodeID
	snapshot raft.Index // last index of the current snapshot
	// entries[i-1] is the entry at index i. The model keeps the entries that the snapshot covers.
	entries []entryID
}

// diskStateOf converts the state that a WAL has restored into a model. The entries that the snapshot
// covers are taken from committed. It returns an error if the log has a gap, or if the snapshot covers
// anything but committed entries.
func diskStateOf(restored raft.Restored, committed []commitment) (diskState, error) {
	m := diskState{term: restored.Term, votedFor: restored.VotedFor, snapshot: restored.Snapshot.Index}
	if m.snapshot > raft.Index(len(committed)) {
		return m, fmt.Errorf("the snapshot ends at %d; %d entries are committed", m.snapshot, len(committed))
	}
	m.entries = entryIDsOf(committed[:m.snapshot])

	// The restored entries may begin before the end of the snapshot, but must then reach that end.
	next := m.snapshot + 1
	if len(restored.Entries) > 0 {
		next = min(next, restored.Entries[0].Index)
	}
	for _, e := range restored.Entries {
		switch {
		case e.Index != next:
			return m, fmt.Errorf("entry %v is where %d belongs", e, next)
		case e.Index > m.snapshot:
			m.entries = append(m.entries, entryIDOf(e))
		case m.at(e.Index) != entryIDOf(e):
			return m, fmt.Errorf("entry %v, which the snapshot covers, is not what was committed there", e)
		}
		next++
	}
	if next <= m.snapshot {
		return m, fmt.Errorf("the log ends at %d, before the snapshot at %d", next-1, m.snapshot)
	}
	return m, nil
}

// last returns the index of the last entry, or 0 if the log is empty.
func (m *diskState) last() raft.Index { return raft.Index(len(m.entries)) }

// at returns the entry at index i, or the zero entryID if there is no such entry.
func (m *diskState) at(i raft.Index) entryID {
	if i == 0 || i > m.last() {
		return entryID{}
	}
	return m.entries[i-1]
}

func (m *diskState) clone() diskState {
	return diskState{term: m.term, votedFor: m.votedFor, snapshot: m.snapshot, entries: slices.Clone(m.entries)}
}

func (m *diskState) equal(o *diskState) bool {
	sameVote := m.term == o.term && m.votedFor == o.votedFor
	return sameVote && m.snapshot == o.snapshot && slices.Equal(m.entries, o.entries)
}

// apply updates the model with a Save, the core's request to make state durable. It returns an error
// if the Save does not fit the log. A snapshot replaces the whole log with the committed entries that
// it covers, unless the log contains the snapshot's last entry (Figure 13, rules 6 and 7).
func (m *diskState) apply(s raft.Save, committed []commitment) error {
	m.term, m.votedFor = s.Term, s.VotedFor
	if s.TruncateFrom > 0 {
		if s.TruncateFrom > m.last()+1 {
			return fmt.Errorf("save %d truncates from %d a log that ends at %d", s.Seq, s.TruncateFrom, m.last())
		}
		m.entries = m.entries[:s.TruncateFrom-1]
	}
	if i := s.Snapshot.Index; i > 0 {
		if i > raft.Index(len(committed)) {
			return fmt.Errorf("save %d has a snapshot through %d; %d entries are committed", s.Seq, i, len(committed))
		}
		if m.at(i).term != s.Snapshot.Term {
			m.entries = entryIDsOf(committed[:i])
		}
		m.snapshot = i
	}
	for _, e := range s.Entries {
		if e.Index != m.last()+1 {
			return fmt.Errorf("save %d puts entry %v after index %d", s.Seq, e, m.last())
		}
		m.entries = append(m.entries, entryIDOf(e))
	}
	return nil
}

// String summarizes the state for a failure. It shows the last entry as index@term.
func (m *diskState) String() string {
	text := fmt.Sprintf("term %d, vote %q, log to %d@%d", m.term, m.votedFor, m.last(), m.at(m.last()).term)
	if m.snapshot > 0 {
		text += fmt.Sprintf(", snapshot to %d", m.snapshot)
	}
	return text
}

// entryID identifies a log entry by its term, its kind and the checksum of its data. It shares no
// memory with a server.
type entryID struct {
	term raft.Term
	kind raft.EntryKind
	sum  uint64
}

func entryIDOf(e raft.Entry) entryID {
	return entryID{term: e.Term, kind: e.Kind, sum: checksum(e.Data)}
}

// entryIDsOf returns the IDs of committed entries in a new slice, to which the caller may append.
func entryIDsOf(committed []commitment) []entryID {
	const roomToAppend = 8
	ids := make([]entryID, len(committed), len(committed)+roomToAppend)
	for k := range committed {
		ids[k] = committed[k].entryID
	}
	return ids
}

// checksum returns the 64-bit FNV-1a hash of data.
func checksum(data []byte) uint64 {
	const offsetBasis, prime = 14695981039346656037, 1099511628211
	h := uint64(offsetBasis)
	for _, b := range data {
		h = (h ^ uint64(b)) * prime
	}
	return h
}
