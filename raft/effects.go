package raft

import (
	"cmp"
	"slices"
)

// Effects is what the server asks of the disk, the network and the state machine. Raft is
// safe only if they act in this order (package replica does):
//
//   - Send may leave at once, also before Save is durable: followers write the leader's
//     entries while the leader's own disk does (thesis §10.2.1).
//   - Save must be durable, as must every Save before it, before SendAfter leaves and before
//     the replies that the inputs returned leave: "updated on stable storage before
//     responding to RPCs" (Figure 2).
//   - Apply goes to the state machine, in order.
//   - Reads may be served once the state machine has applied their Index.
type Effects struct {
	Send      []Call
	Save      Save
	SendAfter []Call
	Apply     []Entry
	Reads     []ReadState
}

// Effects returns what the inputs since its last call ask for. A leader also decides here
// what it sends, so that one message carries the entries of many inputs.
func (r *Raft) Effects() Effects {
	if r.state == Leader {
		r.stepDownIfRemoved()
	}
	if r.state == Leader {
		r.promoteCaughtUp()
		r.confirmReads()
		r.replicate()
		r.handOver()
	}
	r.takeSave()
	r.takeApply()
	r.check()
	e := r.effects
	r.effects = Effects{}
	return e
}

func (r *Raft) send(c Call) { r.effects.Send = append(r.effects.Send, c) }

// Call is one RPC to make: exactly one of the arguments is set.
type Call struct {
	To            NodeID
	RequestVote   *RequestVoteArgs
	AppendEntries *AppendEntriesArgs
	// InstallSnapshot lacks Data, Size and Done: the caller reads them from the snapshot's
	// file, at Offset.
	InstallSnapshot *InstallSnapshotArgs
	TimeoutNow      *TimeoutNowArgs
}

// Save is one atomic change of the persistent state. Term and vote are in one Save: after a
// crash between two, a new term would have an old vote (hashicorp/raft#661).
type Save struct {
	Seq      uint64 // numbers the Saves since the start, from 1; 0 means nothing to save
	Term     Term
	VotedFor NodeID
	// TruncateFrom, if not 0, removes the entries from this index on, before Entries are
	// appended.
	TruncateFrom Index
	// Snapshot, if its Index is not 0, replaces the previous snapshot, after the truncation
	// and before Entries are appended. The entries up to its Index may go. The later ones
	// stay if the log has an entry with its Index and Term, else the whole log goes
	// (Figure 13, rules 6 and 7).
	Snapshot Snapshot
	// KeepFrom, set with Snapshot, is the first entry to keep although the snapshot covers
	// it, for followers that are a little behind.
	KeepFrom Index
	// Entries are appended to the log.
	Entries []Entry
}

// EntryBytes is the memory that the entries of s take.
func (s Save) EntryBytes() int { return sizeOf(s.Entries) }

// lastIndex is the end of what s makes durable.
func (s Save) lastIndex() Index {
	if n := len(s.Entries); n > 0 {
		return s.Entries[n-1].Index
	}
	return s.Snapshot.Index
}

// ReadState permits the read of ReadIndex(ID) on any state machine that has applied Index
// (thesis §6.4).
type ReadState struct {
	ID    uint64
	Index Index
}

// Restored is the persistent state as the disk returns it at the start. The zero value is a
// new server.
type Restored struct {
	Term     Term
	VotedFor NodeID
	Snapshot Snapshot // its Index is 0 if there is none
	// Entries has no gap. It begins at index 1, or at any index up to the one after the
	// snapshot.
	Entries []Entry
}

// After is what the disk holds once s is durable too. This is what a Save means.
func (r Restored) After(s Save) Restored {
	find := func(i Index) (at int, found bool) {
		return slices.BinarySearchFunc(r.Entries, i, func(e Entry, i Index) int { return cmp.Compare(e.Index, i) })
	}
	r.Term, r.VotedFor = s.Term, s.VotedFor
	if s.TruncateFrom != 0 {
		end, _ := find(s.TruncateFrom)
		r.Entries = r.Entries[:end]
	}
	if s.Snapshot.Index != 0 {
		r.Snapshot = s.Snapshot
		if last, found := find(s.Snapshot.Index); found && r.Entries[last].Term == s.Snapshot.Term {
			first, _ := find(s.KeepFrom)
			r.Entries = r.Entries[first:]
		} else {
			r.Entries = nil
		}
	}
	r.Entries = slices.Concat(r.Entries, s.Entries)
	return r
}
