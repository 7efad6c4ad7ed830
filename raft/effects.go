package raft

import (
	"cmp"
	"slices"
)

// This file has the server's outputs: what it needs its network, its disk and its state machine to
// do. A first reading needs the type Effects and the method Effects.

// Effects is the work that a batch of inputs has caused. Package replica executes it. Raft is safe
// only if the caller keeps to the order that the fields describe.
//
// The RPC handlers return their replies directly, but the caller must hold those replies until Save
// and all earlier Saves are durable. Figure 2 requires that persistent state is "updated on stable
// storage before responding to RPCs". A reply is a promise: a vote, or a copy of some entries. If
// the server crashed after replying and before saving, it would restart without knowing what it had
// promised.
type Effects struct {
	// Send has requests that may be sent at once, even before Save is durable. The followers thus
	// write new entries to their disks in parallel with the leader (thesis §10.2.1).
	Send []Call
	// Save has the changes to the persistent state. Call Saved when it is durable.
	Save Save
	// SendAfter has requests that may be sent only when Save and all earlier Saves are durable.
	SendAfter []Call
	// Apply has committed entries, which the state machine must apply in order.
	Apply []Entry
	// Reads has confirmed reads. Each may be served once the state machine has applied its Index.
	Reads []ReadState
}

// Effects ends a batch of inputs, and returns the work that they have caused. A leader waits until
// this call to send new entries, so that one request can carry the entries of many inputs.
func (r *Raft) Effects() Effects {
	if r.state == Leader {
		r.stepDownIfRemoved()
	}
	if r.state == Leader {
		r.promoteCaughtUp()
		r.confirmReads()
		r.replicate()
		r.continueTransfer()
	}
	r.takeSave()
	r.takeApply()
	r.checkInvariants()
	e := r.effects
	r.effects = Effects{}
	return e
}

func (r *Raft) send(calls ...Call) {
	r.effects.Send = append(r.effects.Send, calls...)
}

func (r *Raft) sendAfterSave(calls ...Call) {
	r.effects.SendAfter = append(r.effects.SendAfter, calls...)
}

// Call is a request to send to another server. Exactly one of its pointers is set.
type Call struct {
	To            NodeID
	RequestVote   *RequestVoteArgs
	AppendEntries *AppendEntriesArgs
	// InstallSnapshot is incomplete: its fields Data, Size and Done are not set. The caller fills
	// them in by reading the snapshot's file at Offset.
	InstallSnapshot *InstallSnapshotArgs
	TimeoutNow      *TimeoutNowArgs
}

// Save is one atomic change to the persistent state. The disk must perform its parts in the order
// of the fields. Restored.After defines the result exactly.
type Save struct {
	// Seq numbers the Saves since the server started, from 1 on. 0 means that nothing has changed.
	Seq uint64
	// Term and VotedFor are always saved together. Otherwise a crash between the two writes could
	// pair a new term with an old vote (hashicorp/raft#661).
	Term     Term
	VotedFor NodeID
	// TruncateFrom, unless it is 0, deletes the entry at this index and all entries after it.
	TruncateFrom Index
	// Snapshot, unless its Index is 0, replaces the previous snapshot. If the log has an entry with
	// the snapshot's Index and Term, the entries from KeepFrom on remain. Otherwise the whole log
	// is discarded (Figure 13, rules 6 and 7).
	Snapshot Snapshot
	// KeepFrom is set together with Snapshot. It may be below the snapshot's Index, so that a
	// follower that is only a little behind can still get entries.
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

// ReadState is the result of a call of ReadIndex, and ID is the argument of that call. Any server
// may serve that read once its state machine has applied Index (thesis §6.4).
type ReadState struct {
	ID    uint64
	Index Index
}

// Restored is the persistent state that a server reads from its disk when it starts. The zero value
// describes a new server.
type Restored struct {
	Term     Term
	VotedFor NodeID
	// Snapshot has Index 0 if the server has no snapshot.
	Snapshot Snapshot
	// Entries are consecutive. The first has an index between 1 and the snapshot's Index + 1.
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
