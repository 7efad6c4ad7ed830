package main

// This file has the log as a data structure. It hides that a snapshot has replaced the first entries.

import (
	"fmt"
	"slices"
)

// Log is a snapshot, and the entries that follow it. The first entry of all has index 1.
type Log struct {
	Snapshot Snapshot
	Entries  []Entry
}

// Entry has a client's command, or a new list of members, or neither.
type Entry struct {
	Index   int
	Term    int
	Command Command  `json:",omitzero"`
	Members []Member `json:",omitzero"`
}

// Snapshot is the state after the entries through LastIncludedIndex (§7). It is never modified.
type Snapshot struct {
	LastIncludedIndex int
	LastIncludedTerm  int
	Members           []Member
	Values            map[string]string
}

// Member is a server of the cluster.
type Member struct {
	ID   string
	Addr string // of its Raft port
	// Incarnation is drawn at random when a server's file is created. A server that has lost its file has
	// forgotten its votes and its entries, so it must not pass for the member that it was.
	Incarnation string
}

// position returns where an index is in l.Entries.
func (l *Log) position(index int) int { return index - l.Snapshot.LastIncludedIndex - 1 }

func (l *Log) entry(index int) Entry { return l.Entries[l.position(index)] }
func (l *Log) lastIndex() int        { return l.Snapshot.LastIncludedIndex + len(l.Entries) }
func (l *Log) lastTerm() int         { return l.term(l.lastIndex()) }

// term returns the term of an entry, which may be the snapshot's last entry.
func (l *Log) term(index int) int {
	if index == l.Snapshot.LastIncludedIndex {
		return l.Snapshot.LastIncludedTerm
	}
	return l.entry(index).Term
}

// matches reports whether the log has an entry with this index and term, which come from the current leader.
// The entries in a snapshot always match, because a leader has every committed entry (§5.4).
func (l *Log) matches(index, term int) bool {
	if index < l.Snapshot.LastIncludedIndex {
		return true
	}
	return index <= l.lastIndex() && l.term(index) == term
}

func (l *Log) append(entries ...Entry) { l.Entries = append(l.Entries, entries...) }
func (l *Log) deleteFrom(index int)    { l.Entries = l.Entries[:l.position(index)] }

// copyFrom returns up to limit entries. They are a copy, because a call reads them without the mutex.
func (l *Log) copyFrom(index, limit int) []Entry {
	entries := l.Entries[l.position(index):]
	return slices.Clone(entries[:min(limit, len(entries))])
}

// compact replaces the log's snapshot with a newer one. The later entries stay only if they follow
// the snapshot's last entry (Figure 13, steps 6 and 7).
func (l *Log) compact(snapshot Snapshot) {
	var later []Entry
	if l.matches(snapshot.LastIncludedIndex, snapshot.LastIncludedTerm) {
		later = l.copyFrom(snapshot.LastIncludedIndex+1, len(l.Entries))
	}
	*l = Log{Snapshot: snapshot, Entries: later}
}

// bytesThrough estimates the size of the entries through index.
func (l *Log) bytesThrough(index int) int {
	const bytesOfEmptyEntry = 64
	size := 0
	for _, entry := range l.Entries[:l.position(index+1)] {
		size += bytesOfEmptyEntry + len(entry.Command.Key) + len(entry.Command.Value)
	}
	return size
}

// members returns the latest list of members, whether it is committed or not.
func (l *Log) members() []Member { return l.membersAt(l.lastIndex()) }

// membersAt returns the list of members as of an index.
func (l *Log) membersAt(index int) []Member {
	for _, entry := range slices.Backward(l.Entries[:l.position(index+1)]) {
		if entry.Members != nil {
			return entry.Members
		}
	}
	return l.Snapshot.Members
}

func findMember(members []Member, id string) (Member, bool) {
	i := slices.IndexFunc(members, func(member Member) bool { return member.ID == id })
	if i < 0 {
		return Member{}, false
	}
	return members[i], true
}

// checkOwner returns an error if a server's name belongs to another member. A vote is for a name, so two
// candidates with one name could both win.
func checkOwner(members []Member, server Member) error {
	if owner, isTaken := findMember(members, server.ID); isTaken && owner != server {
		return fmt.Errorf("the name %s belongs to the node with the Raft address %s: use its address and its file, or a new name", owner.ID, owner.Addr)
	}
	return nil
}
