package raft

import "fmt"

// This file validates messages. The transport calls Validate on everything that it receives, so a server
// handles only messages that a correct server could have sent.

// These constants limit the values in a message or a file. MaxTerm and MaxIndex exist only to keep
// arithmetic from overflowing: no real cluster comes near them.
const (
	MaxTerm  Term  = 1 << 62
	MaxIndex Index = 1 << 62
	// MaxNodeIDBytes limits the length of a NodeID. An ID is a server's name of up to 63 bytes,
	// followed by a dot and a suffix.
	MaxNodeIDBytes = 128
	// MaxChunkBytes limits the Data of one InstallSnapshot.
	MaxChunkBytes = 1 << 20

	maxSnapshotBytes = 1 << 50
)

func malformed(format string, args ...any) error {
	return fmt.Errorf("malformed message: "+format, args...)
}

func validID(id NodeID) bool { return id != nobody && len(id) <= MaxNodeIDBytes }

// Validate returns an error if no correct server could have sent the request.
func (a RequestVoteArgs) Validate() error {
	switch {
	case !validID(a.CandidateID):
		return malformed("candidate id of %d bytes", len(a.CandidateID))
	case a.Term == 0 || a.Term > MaxTerm:
		return malformed("term %d", a.Term)
	case a.LastLogIndex > MaxIndex:
		return malformed("last log index %d", a.LastLogIndex)
	case a.LastLogTerm >= a.Term:
		return malformed("last log term %d in an election of term %d", a.LastLogTerm, a.Term)
	case (a.LastLogIndex == 0) != (a.LastLogTerm == 0):
		return malformed("last log entry %d@%d", a.LastLogIndex, a.LastLogTerm)
	}
	return nil
}

// Validate returns an error if no correct server could have sent the reply.
func (rep RequestVoteReply) Validate() error {
	if rep.Term > MaxTerm || rep.CommitTerm > MaxTerm || rep.RemovedAt > MaxIndex {
		return malformed("term %d, removed at %d, committed in term %d", rep.Term, rep.RemovedAt, rep.CommitTerm)
	}
	return nil
}

// Validate returns an error if no correct server could have sent the request. The entries
// must follow PrevLogIndex without a gap (logcabin#160), and their terms must not decrease.
func (a AppendEntriesArgs) Validate() error {
	switch {
	case !validID(a.LeaderID):
		return malformed("leader id of %d bytes", len(a.LeaderID))
	case a.Term == 0 || a.Term > MaxTerm:
		return malformed("term %d", a.Term)
	case a.PrevLogIndex > MaxIndex || a.LeaderCommit > MaxIndex:
		return malformed("index beyond %d", MaxIndex)
	case (a.PrevLogIndex == 0) != (a.PrevLogTerm == 0):
		return malformed("previous log entry %d@%d", a.PrevLogIndex, a.PrevLogTerm)
	}
	term := a.PrevLogTerm
	for k, e := range a.Entries {
		if e.Index != a.PrevLogIndex+Index(k)+1 {
			return malformed("entry %v at position %d after index %d", e, k, a.PrevLogIndex)
		}
		if err := e.validate(); err != nil {
			return err
		}
		if e.Term < term {
			return malformed("entry %v after one of term %d", e, term)
		}
		term = e.Term
	}
	if term > a.Term {
		return malformed("entries of term %d from a leader of term %d", term, a.Term)
	}
	return nil
}

func (e Entry) validate() error {
	switch {
	case e.Index > MaxIndex || e.Term == 0 || e.Term > MaxTerm || e.Kind > EntryConfiguration:
		return malformed("entry %v of kind %d", e, e.Kind)
	case e.Kind == EntryConfiguration:
		_, err := DecodeConfiguration(e.Data)
		return err
	}
	return nil
}

// Validate returns an error if no correct server could have sent the reply.
func (rep AppendEntriesReply) Validate() error {
	if rep.Term == 0 || rep.Term > MaxTerm || rep.ConflictIndex > MaxIndex || rep.ConflictTerm > MaxTerm {
		return malformed("reply in term %d with conflict %d@%d", rep.Term, rep.ConflictIndex, rep.ConflictTerm)
	}
	return nil
}

// Validate returns an error if no correct server could have sent the request. The chunk must
// lie within the snapshot, and Done must be set exactly if the chunk ends the snapshot.
func (a InstallSnapshotArgs) Validate() error {
	end := a.Offset + uint64(len(a.Data))
	switch {
	case !validID(a.LeaderID):
		return malformed("leader id of %d bytes", len(a.LeaderID))
	case a.Term == 0 || a.Term > MaxTerm:
		return malformed("term %d", a.Term)
	case a.LastIncludedIndex == 0 || a.LastIncludedIndex > MaxIndex:
		return malformed("snapshot through index %d", a.LastIncludedIndex)
	case a.LastIncludedTerm == 0 || a.LastIncludedTerm > a.Term:
		return malformed("snapshot of term %d from a leader of term %d", a.LastIncludedTerm, a.Term)
	case len(a.Data) > MaxChunkBytes || a.Size > maxSnapshotBytes || a.Offset > a.Size || end > a.Size:
		return malformed("%d bytes at offset %d of a snapshot of %d", len(a.Data), a.Offset, a.Size)
	case a.Done != (end == a.Size):
		return malformed("last chunk: %v, at %d of %d", a.Done, end, a.Size)
	}
	return nil
}

// Validate returns an error if no correct server could have sent the reply.
func (rep InstallSnapshotReply) Validate() error {
	if rep.Term == 0 || rep.Term > MaxTerm || rep.Offset > maxSnapshotBytes {
		return malformed("reply in term %d at offset %d", rep.Term, rep.Offset)
	}
	return nil
}

// Validate returns an error if no correct server could have sent the request.
func (a TimeoutNowArgs) Validate() error {
	if !validID(a.LeaderID) || a.Term == 0 || a.Term > MaxTerm {
		return malformed("leader %q of term %d", a.LeaderID, a.Term)
	}
	return nil
}

// Validate returns an error if no correct server could have sent the reply.
func (rep TimeoutNowReply) Validate() error {
	if rep.Term > MaxTerm {
		return malformed("term %d", rep.Term)
	}
	return nil
}

// Validate returns an error if no correct server could have sent the request.
func (a ReadIndexArgs) Validate() error {
	if !validID(a.From) {
		return malformed("id of %d bytes", len(a.From))
	}
	return nil
}

// Validate returns an error if no correct server could have sent the reply.
func (rep ReadIndexReply) Validate() error {
	if rep.Index > MaxIndex {
		return malformed("read index %d", rep.Index)
	}
	return nil
}
