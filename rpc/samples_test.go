package rpc

import (
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// This file builds the messages and frames that the tests send from node1. The golden files in testdata
// depend on the values in the three functions whose names begin with "sample".

func heartbeat() raft.AppendEntriesArgs { return raft.AppendEntriesArgs{Term: 1, LeaderID: node1} }

// requestWithEntry returns an AppendEntries request with one command of the given size.
func requestWithEntry(commandBytes int) raft.AppendEntriesArgs {
	args := heartbeat()
	args.Entries = []raft.Entry{{Index: 1, Term: 1, Kind: raft.EntryCommand, Data: make([]byte, commandBytes)}}
	return args
}

// largestChunk returns the first of a snapshot's two chunks, which has the maximum size.
func largestChunk() raft.InstallSnapshotArgs {
	return raft.InstallSnapshotArgs{
		Term: 1, LeaderID: node1, LastIncludedIndex: 9, LastIncludedTerm: 1,
		Data: make([]byte, raft.MaxChunkBytes), Size: 2 * raft.MaxChunkBytes,
	}
}

// sampleAppend returns a request that has every field set, and every kind of entry.
func sampleAppend() raft.AppendEntriesArgs {
	return raft.AppendEntriesArgs{
		Term: 9, LeaderID: node1, PrevLogIndex: 300, PrevLogTerm: 4, LeaderCommit: 299, ReadRound: 17, Session: 3,
		Entries: []raft.Entry{
			{Index: 301, Term: 5, Kind: raft.EntryNoop},
			{Index: 302, Term: 5, Kind: raft.EntryCommand, Data: []byte("set x 1")},
			{Index: 303, Term: 9, Kind: raft.EntryConfiguration, Data: membersWithNode2At("127.0.0.1:2222").Encode()},
		},
	}
}

// sampleChunk returns a chunk from the middle of a snapshot. Every field except Done is set.
func sampleChunk() raft.InstallSnapshotArgs {
	return raft.InstallSnapshotArgs{
		Term: 9, LeaderID: node1, LastIncludedIndex: 300, LastIncludedTerm: 4,
		Offset: 1 << 20, Data: []byte("a chunk"), Size: 1<<20 + 300, Session: 3,
	}
}

// sampleLastChunk returns a chunk that completes its snapshot.
func sampleLastChunk() raft.InstallSnapshotArgs {
	chunk := sampleChunk()
	chunk.Size = chunk.Offset + uint64(len(chunk.Data))
	chunk.Done = true
	return chunk
}

// validHello returns a hello that node2 accepts.
func validHello(kind connKind) hello {
	return hello{cluster: clusterID, from: node1, to: node2, kind: kind}
}

// anySeq is the sequence number of a frame in a test that does not match replies to requests.
const anySeq = 1

// encodeFrame returns a frame with the correct length and checksum. The payload need not be valid.
func encodeFrame(t testing.TB, kind frameKind, seq uint64, payload []byte) []byte {
	buf := beginFrame(nil, kind, seq)
	buf = append(buf, payload...)
	buf, err := endFrame(buf, 0)
	require.NoError(t, err)
	return buf
}

func heartbeatFrame(t testing.TB, seq uint64) []byte {
	return encodeFrame(t, kindAppendEntriesArgs, seq, Encode(nil, heartbeat()))
}

func largestChunkFrame(t testing.TB) []byte {
	return encodeFrame(t, kindInstallSnapshotArgs, anySeq, Encode(nil, largestChunk()))
}
