package raft

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests check that Validate rejects the messages that no correct server could have sent. Most cases take a valid
// request, and corrupt one of its fields.

// tooManyBytes is an impossible size for a snapshot. It is a literal, so that the tests notice if the limit is lifted.
const tooManyBytes = 1 << 51

type validatableMessage interface{ Validate() error }

func validAppendEntries() AppendEntriesArgs {
	return appendEntries{term: 3, prevIndex: 1, prevTerm: 1, entryTerms: []Term{2, 3}}.args()
}

func validRequestVote() RequestVoteArgs {
	return RequestVoteArgs{Term: 3, CandidateID: "n2", LastLogIndex: 2, LastLogTerm: 2}
}

// validChunkAt returns the chunk at the given offset of a snapshot that has three chunks.
func validChunkAt(offset uint64) InstallSnapshotArgs {
	const size = 3 * chunkBytes
	return InstallSnapshotArgs{
		Term: 3, LeaderID: "n2", LastIncludedIndex: 9, LastIncludedTerm: 2,
		Offset: offset, Data: make([]byte, chunkBytes), Size: size, Done: offset+chunkBytes == size,
	}
}

func TestValidateAcceptsWellFormedMessages(t *testing.T) {
	tests := map[string]validatableMessage{
		"AppendEntries":                 validAppendEntries(),
		"heartbeat for an empty log":    AppendEntriesArgs{Term: 1, LeaderID: "n2"},
		"AppendEntries rejection":       AppendEntriesReply{Term: 1, ConflictIndex: 4, ConflictTerm: 1},
		"RequestVote":                   validRequestVote(),
		"RequestVote with an empty log": RequestVoteArgs{Term: 1, CandidateID: "n2"},
		"RequestVote reply in term 0":   RequestVoteReply{},
		"first chunk":                   validChunkAt(0),
		"middle chunk":                  validChunkAt(chunkBytes),
		"last chunk":                    validChunkAt(2 * chunkBytes),
		"InstallSnapshot reply":         InstallSnapshotReply{Term: 1, Offset: 3 * chunkBytes},
		"TimeoutNow":                    TimeoutNowArgs{Term: 1, LeaderID: "n2"},
		"TimeoutNow reply in term 0":    TimeoutNowReply{},
		"ReadIndex":                     ReadIndexArgs{From: "n1"},
		"ReadIndex reply":               ReadIndexReply{Index: 4},
	}
	for name, message := range tests {
		t.Run(name, func(t *testing.T) {
			err := message.Validate()

			require.NoError(t, err)
		})
	}
}

func TestValidateRejectsMalformedAppendEntries(t *testing.T) {
	tests := map[string]func(*AppendEntriesArgs){
		"no leader":                    func(a *AppendEntriesArgs) { a.LeaderID = "" },
		"leader ID too long":           func(a *AppendEntriesArgs) { a.LeaderID = NodeID(make([]byte, MaxNodeIDBytes+1)) },
		"term 0":                       func(a *AppendEntriesArgs) { a.Term = 0 },
		"term too large":               func(a *AppendEntriesArgs) { a.Term = 2 * MaxTerm },
		"index too large":              func(a *AppendEntriesArgs) { a.PrevLogIndex = math.MaxUint64 },
		"commit index too large":       func(a *AppendEntriesArgs) { a.LeaderCommit = 2 * MaxIndex },
		"index 0 with a term":          func(a *AppendEntriesArgs) { a.PrevLogIndex = 0 },
		"index without a term":         func(a *AppendEntriesArgs) { a.PrevLogTerm = 0 },
		"gap between entries":          func(a *AppendEntriesArgs) { a.Entries[1].Index = 9 },
		"terms decrease":               func(a *AppendEntriesArgs) { a.Entries[1].Term = 1 },
		"entry older than PrevLogTerm": func(a *AppendEntriesArgs) { a.PrevLogTerm = 3 },
		"newer than its leader":        func(a *AppendEntriesArgs) { a.Entries[1].Term = a.Term + 1 },
		"entry of term 0":              func(a *AppendEntriesArgs) { a.Entries[0] = Entry{Index: 2, Term: 0} },
		"unknown kind of entry":        func(a *AppendEntriesArgs) { a.Entries[0].Kind = EntryConfiguration + 1 },
		"undecodable configuration":    func(a *AppendEntriesArgs) { a.Entries[0].Kind = EntryConfiguration },
	}
	for name, corrupt := range tests {
		t.Run(name, func(t *testing.T) {
			request := validAppendEntries()
			corrupt(&request)

			err := request.Validate()

			require.ErrorContains(t, err, "malformed message")
		})
	}
}

func TestValidateRejectsMalformedRequestVote(t *testing.T) {
	tests := map[string]func(*RequestVoteArgs){
		"no candidate":                 func(a *RequestVoteArgs) { a.CandidateID = "" },
		"term 0":                       func(a *RequestVoteArgs) { a.Term = 0 },
		"index too large":              func(a *RequestVoteArgs) { a.LastLogIndex = 2 * MaxIndex },
		"entry of the election's term": func(a *RequestVoteArgs) { a.LastLogTerm = a.Term },
		"index without a term":         func(a *RequestVoteArgs) { a.LastLogTerm = 0 },
	}
	for name, corrupt := range tests {
		t.Run(name, func(t *testing.T) {
			request := validRequestVote()
			corrupt(&request)

			err := request.Validate()

			require.ErrorContains(t, err, "malformed message")
		})
	}
}

func TestValidateRejectsMalformedInstallSnapshot(t *testing.T) {
	tests := map[string]func(*InstallSnapshotArgs){
		"no leader":               func(a *InstallSnapshotArgs) { a.LeaderID = "" },
		"term 0":                  func(a *InstallSnapshotArgs) { a.Term = 0 },
		"last included index 0":   func(a *InstallSnapshotArgs) { a.LastIncludedIndex = 0 },
		"index too large":         func(a *InstallSnapshotArgs) { a.LastIncludedIndex = 2 * MaxIndex },
		"last included term 0":    func(a *InstallSnapshotArgs) { a.LastIncludedTerm = 0 },
		"newer than its leader":   func(a *InstallSnapshotArgs) { a.LastIncludedTerm = a.Term + 1 },
		"begins beyond the file":  func(a *InstallSnapshotArgs) { a.Offset = a.Size + 1 },
		"ends beyond the file":    func(a *InstallSnapshotArgs) { a.Offset = a.Size - chunkBytes/2 },
		"offset that overflows":   func(a *InstallSnapshotArgs) { a.Offset = math.MaxUint64 },
		"file too large":          func(a *InstallSnapshotArgs) { a.Size = tooManyBytes },
		"middle chunk with Done":  func(a *InstallSnapshotArgs) { a.Done = true },
		"last chunk without Done": func(a *InstallSnapshotArgs) { a.Offset = a.Size - chunkBytes },
		"chunk too large": func(a *InstallSnapshotArgs) {
			a.Data = make([]byte, MaxChunkBytes+1)
			a.Size = 1024 * MaxChunkBytes
		},
	}
	for name, corrupt := range tests {
		t.Run(name, func(t *testing.T) {
			request := validChunkAt(chunkBytes)
			corrupt(&request)

			err := request.Validate()

			require.ErrorContains(t, err, "malformed message")
		})
	}
}

func TestValidateRejectsOtherMalformedMessages(t *testing.T) {
	tests := map[string]validatableMessage{
		"RequestVote reply, term too large":       RequestVoteReply{Term: 2 * MaxTerm},
		"RequestVote reply, index too large":      RequestVoteReply{RemovedAt: 2 * MaxIndex},
		"AppendEntries reply, term 0":             AppendEntriesReply{},
		"AppendEntries reply, index too large":    AppendEntriesReply{Term: 1, ConflictIndex: 2 * MaxIndex},
		"InstallSnapshot reply, term 0":           InstallSnapshotReply{},
		"InstallSnapshot reply, offset too large": InstallSnapshotReply{Term: 1, Offset: tooManyBytes},
		"TimeoutNow, no leader":                   TimeoutNowArgs{Term: 1},
		"TimeoutNow, term 0":                      TimeoutNowArgs{LeaderID: "n2"},
		"TimeoutNow, term too large":              TimeoutNowArgs{LeaderID: "n2", Term: 2 * MaxTerm},
		"TimeoutNow reply, term too large":        TimeoutNowReply{Term: 2 * MaxTerm},
		"ReadIndex, no sender":                    ReadIndexArgs{},
		"ReadIndex reply, index too large":        ReadIndexReply{Index: 2 * MaxIndex},
	}
	for name, message := range tests {
		t.Run(name, func(t *testing.T) {
			err := message.Validate()

			require.ErrorContains(t, err, "malformed message")
		})
	}
}
