package raft

import (
	"cmp"
	"slices"
)

// This file defines what a server writes to its disk, and what it reads back.

// Save is one atomic change to the persistent state. The disk must apply the fields in the order in
// which they are declared. The method Restored.After defines the result exactly.
type Save struct {
	// Seq numbers the Saves since the server started, from 1 on. 0 means that nothing has changed.
	Seq uint64
	// Term and VotedFor are always saved together. Otherwise a crash between the two writes could
	// pair a new term with an old vote (hashicorp/raft#661).
	Term     Term
	VotedFor NodeID
	// TruncateFrom, unless it is 0, deletes the entry at this index and all entries after it.
	TruncateFrom Index
	// Snapshot, unless its Index is 0, replaces the previous snapshot. If the log contains the
	// snapshot's last entry (same index and term), the disk keeps the entries from KeepFrom on. If
	// not, the disk discards the whole log (Figure 13, rules 6 and 7).
	Snapshot Snapshot
	// KeepFrom is the index of the first entry to keep, and is set only with Snapshot. Some of the
	// kept entries may be covered by the snapshot. They let a follower that is only a little behind
	// catch up without the snapshot.
	KeepFrom Index
	// Entries are appended to the log.
	Entries []Entry
}

// EntryBytes returns the memory that the entries of s occupy.
func (s Save) EntryBytes() int { return sizeOf(s.Entries) }

// lastIndex returns the highest index that s makes durable, or 0 if it adds nothing to the log.
func (s Save) lastIndex() Index {
	if n := len(s.Entries); n > 0 {
		return s.Entries[n-1].Index
	}
	return s.Snapshot.Index
}

// Restored is the persistent state that a server reads from its disk when it starts. The zero value
// describes a new server.
type Restored struct {
	Term     Term
	VotedFor NodeID
	// Snapshot has Index 0 if the server has no snapshot.
	Snapshot Snapshot
	// Entries have consecutive indexes. They may overlap the snapshot, but there is no gap between
	// the snapshot and the first entry.
	Entries []Entry
}

// After returns what the disk holds after the Save s has become durable. This method specifies what
// a Save must do.
func (r Restored) After(s Save) Restored {
	r.Term = s.Term
	r.VotedFor = s.VotedFor
	if s.TruncateFrom != 0 {
		end, _ := findEntry(r.Entries, s.TruncateFrom)
		r.Entries = r.Entries[:end]
	}
	if s.Snapshot.Index != 0 {
		r.Snapshot = s.Snapshot
		last, found := findEntry(r.Entries, s.Snapshot.Index)
		if found && r.Entries[last].Term == s.Snapshot.Term {
			first, _ := findEntry(r.Entries, s.KeepFrom)
			r.Entries = r.Entries[first:]
		} else {
			r.Entries = nil
		}
	}
	r.Entries = slices.Concat(r.Entries, s.Entries)
	return r
}

// findEntry returns the position at which the entry with index i is, or would be inserted.
func findEntry(entries []Entry, i Index) (position int, found bool) {
	return slices.BinarySearchFunc(entries, i, func(e Entry, i Index) int { return cmp.Compare(e.Index, i) })
}
