package raft

import (
	"cmp"
	"slices"
)

// This file has the server's outputs: what it needs its network, its disk and its state machine to
// do. A first reading needs the type Effects and the method Effects.

// Effects is the work that a server needs done after a batch of inputs (messages, timeouts and
// client requests). Package replica does this work. Each field says when its part may be done, and
// Raft's safety depends on that timing.
//
// Replies are not in Effects: the RPC handlers return them. The caller must hold each reply until
// the changes in the field Save, and all earlier changes, are durable. Figure 2 requires that
// persistent state is "updated on stable storage before responding to RPCs". For example, a server
// that granted a vote and crashed before saving it could vote again in the same term.
type Effects struct {
	// Send has requests that may be sent at once, without waiting for the disk. The followers can
	// thus write new entries to their disks while the leader writes to its own (thesis §10.2.1).
	Send []Call
	// Save has the changes to write to the disk. Once they are durable, call Raft.Saved.
	Save Save
	// SendAfter has requests that must wait for the disk. Send them only when the changes in the
	// field Save, and all earlier changes, are durable.
	SendAfter []Call
	// Apply has committed entries, which the state machine must apply in order.
	Apply []Entry
	// Reads has the linearizable reads for which the leader has confirmed that it still leads.
	// Serve each read once the state machine has applied the entry at the read's Index.
	//
	// Reads are confirmed in the order of the calls of Raft.ReadIndex, each at most once, and only
	// while the leadership that accepted them lasts. No read may overtake an earlier one: when a
	// leadership ends, package replica takes the unconfirmed reads to be the latest ones.
	Reads []ReadState
}

// Effects returns the work that has accumulated since the previous call: what to send, save and
// apply. A leader builds its requests for new entries only here, so that one request can carry many
// clients' commands.
func (r *Raft) Effects() Effects {
	if r.state == Leader {
		r.stepDownIfRemoved()
	}
	if r.state == Leader {
		r.promoteCaughtUp()
		r.confirmReads()
		r.replicate()
		r.announceCommitToReaders()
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

// ReadState says when a linearizable read may be served: once the state machine has applied the
// entry at Index (thesis §6.4). ID is the number that the caller gave the read in Raft.ReadIndex.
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
