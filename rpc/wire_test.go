package rpc

import (
	"bytes"
	"encoding/hex"
	"flag"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

var update = flag.Bool("update", false, "write the golden files anew")

// sampleAppend has every field set, and every kind of entry.
func sampleAppend() raft.AppendEntriesArgs {
	return raft.AppendEntriesArgs{
		Term: 9, LeaderID: n1, PrevLogIndex: 300, PrevLogTerm: 4, LeaderCommit: 299, ReadRound: 17, Session: 3,
		Entries: []raft.Entry{
			{Index: 301, Term: 5, Kind: raft.EntryNoop},
			{Index: 302, Term: 5, Kind: raft.EntryCommand, Data: []byte("set x 1")},
			{Index: 303, Term: 9, Kind: raft.EntryConfiguration, Data: members("127.0.0.1:2222").Encode()},
		},
	}
}

// sampleChunk has every field set but Done.
func sampleChunk() raft.InstallSnapshotArgs {
	return raft.InstallSnapshotArgs{
		Term: 9, LeaderID: n1, LastIncludedIndex: 300, LastIncludedTerm: 4,
		Offset: 1 << 20, Data: []byte("a chunk"), Size: 1<<20 + 300, Session: 3,
	}
}

func lastChunk() raft.InstallSnapshotArgs {
	a := sampleChunk()
	a.Size, a.Done = a.Offset+uint64(len(a.Data)), true
	return a
}

// message is an encoded sample of a type, with the check of its codec.
type message struct {
	golden  string
	kind    frameKind
	encoded []byte
	check   func(t require.TestingT, data []byte)
}

// sample checks that m comes back as it was, and that no part of its encoding is a message.
func sample[M interface{ Validate() error }](t require.TestingT, golden string, k frameKind, m M, encode func([]byte, M) []byte, decode func([]byte) (M, error)) message {
	encoded := encode([]byte("before"), m)[len("before"):]
	got, err := decode(encoded)
	require.NoError(t, err)
	require.Equal(t, m, got)
	for n := range encoded {
		_, err := decode(encoded[:n])
		require.Error(t, err, "%s of %d bytes", golden, n)
	}
	return message{golden, k, encoded, func(t require.TestingT, data []byte) { checkDecode(t, data, encode, decode) }}
}

// checkDecode decodes any bytes. What is refused gives the zero message. What is accepted is
// valid, and its encoding is no longer than the bytes and gives the same message, but an
// error if a byte is missing or added.
func checkDecode[M interface{ Validate() error }](t require.TestingT, data []byte, encode func([]byte, M) []byte, decode func([]byte) (M, error)) {
	before := bytes.Clone(data)
	m, err := decode(data)
	require.True(t, bytes.Equal(before, data))
	if err != nil {
		require.Zero(t, m)
		return
	}
	require.NoError(t, m.Validate())
	encoded := encode(nil, m)
	require.LessOrEqual(t, len(encoded), len(data))
	again, err := decode(encoded)
	require.NoError(t, err)
	require.Equal(t, m, again)
	for _, wrong := range [][]byte{encoded[:len(encoded)-1], append(encoded, 0)} {
		_, err = decode(wrong)
		require.Error(t, err)
	}
}

// messages has a sample of every message, with every field set.
func messages(t require.TestingT) []message {
	vote := raft.RequestVoteArgs{Term: 5, CandidateID: n1, LastLogIndex: 200, LastLogTerm: 4, PreVote: true, LeadershipTransfer: true}
	voted := raft.RequestVoteReply{Term: 6, VoteGranted: true, RemovedAt: 812, CommitTerm: 5}
	conflict := raft.AppendEntriesReply{Term: 6, ConflictIndex: 130, ConflictTerm: 5}
	installed := raft.InstallSnapshotReply{Term: 9, Offset: 1 << 21, Installed: true}
	read := raft.ReadIndexReply{Success: true, Index: 1 << 40}
	return []message{
		sample(t, "request-vote-args", kindRequestVoteArgs, vote, EncodeRequestVoteArgs, DecodeRequestVoteArgs),
		sample(t, "request-vote-reply", kindRequestVoteReply, voted, EncodeRequestVoteReply, DecodeRequestVoteReply),
		sample(t, "append-entries-args", kindAppendEntriesArgs, sampleAppend(), EncodeAppendEntriesArgs, DecodeAppendEntriesArgs),
		sample(t, "append-entries-reply", kindAppendEntriesReply, conflict, EncodeAppendEntriesReply, DecodeAppendEntriesReply),
		sample(t, "read-index-args", kindReadIndexArgs, raft.ReadIndexArgs{From: n2}, EncodeReadIndexArgs, DecodeReadIndexArgs),
		sample(t, "read-index-reply", kindReadIndexReply, read, EncodeReadIndexReply, DecodeReadIndexReply),
		sample(t, "install-snapshot-args", kindInstallSnapshotArgs, sampleChunk(), EncodeInstallSnapshotArgs, DecodeInstallSnapshotArgs),
		sample(t, "install-snapshot-last", kindInstallSnapshotArgs, lastChunk(), EncodeInstallSnapshotArgs, DecodeInstallSnapshotArgs),
		sample(t, "install-snapshot-reply", kindInstallSnapshotReply, installed, EncodeInstallSnapshotReply, DecodeInstallSnapshotReply),
		sample(t, "timeout-now-args", kindTimeoutNowArgs, raft.TimeoutNowArgs{Term: 9, LeaderID: n1}, EncodeTimeoutNowArgs, DecodeTimeoutNowArgs),
		sample(t, "timeout-now-reply", kindTimeoutNowReply, raft.TimeoutNowReply{Term: 9}, EncodeTimeoutNowReply, DecodeTimeoutNowReply),
	}
}

func TestBytesOnTheWireAreThoseOfTheGoldenFiles(t *testing.T) {
	frame := frameOf(t, kindAppendEntriesReply, 1000, EncodeAppendEntriesReply(nil, raft.AppendEntriesReply{Term: 2, Success: true}))
	wire := map[string][]byte{
		"frame":           frame,
		"hello":           hello{testCluster, n1, n2, forRaft, false, "node1:2221"}.encode(raft.OldestVersion),
		"hello-snapshots": hello{testCluster, n1, n2, forSnapshots, false, ""}.encode(raft.OldestVersion),
		"welcome":         welcome{testCluster, n2, ""}.encode(raft.OldestVersion),
		"refusal":         welcome{testCluster, n2, "cluster ID mismatch"}.encode(raft.OldestVersion),
	}
	for _, m := range messages(t) {
		wire[m.golden] = m.encoded
	}
	for name, got := range wire {
		path := filepath.Join("testdata", name+".hex")
		if *update {
			require.NoError(t, os.WriteFile(path, []byte(hex.Dump(got)), 0o644))
		}
		want, err := os.ReadFile(path)
		require.NoError(t, err)
		assert.Equal(t, string(want), hex.Dump(got),
			"%s: older servers would not understand this: keep their encoding, raise raft.MaxVersion, then run go test ./rpc -run Golden -update", path)
	}
}

func TestEntriesOfMessageShareItsMemory(t *testing.T) {
	data := EncodeAppendEntriesArgs(nil, sampleAppend())
	got, err := DecodeAppendEntriesArgs(data)
	require.NoError(t, err)
	data[strings.Index(string(data), "set x 1")] = 'S'
	assert.Equal(t, "Set x 1", string(got.Entries[1].Data))
	assert.Equal(t, len(got.Entries[1].Data), cap(got.Entries[1].Data), "an append must not write into the next entry")
}

func TestClaimedNumberOfEntriesAllocatesNothing(t *testing.T) {
	claim := EncodeAppendEntriesArgs(nil, heartbeat())
	claim = append(claim[:len(claim)-1], 0xff, 0xff, 0xff, 0xff, 0x0f) // 2^32-1 entries
	before := allocated()
	for range 100 {
		_, err := DecodeAppendEntriesArgs(claim)
		require.Error(t, err)
	}
	assert.Less(t, allocated()-before, uint64(1<<20))
}

// allocated is the number of bytes that the process has allocated since its start.
func allocated() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}

func TestLargestCommandExactlyFillsAFrameInTheWorstCase(t *testing.T) {
	command := make([]byte, new(Client).MaxCommandBytes())
	a := raft.AppendEntriesArgs{
		Term: raft.MaxTerm, LeaderID: raft.NodeID(strings.Repeat("n", raft.MaxNodeIDBytes)),
		PrevLogIndex: raft.MaxIndex - 1, PrevLogTerm: raft.MaxTerm, LeaderCommit: raft.MaxIndex,
		ReadRound: math.MaxUint64, Session: math.MaxUint64,
		Entries: []raft.Entry{{Index: raft.MaxIndex, Term: raft.MaxTerm, Kind: raft.EntryCommand, Data: command}},
	}
	frame := frameOf(t, kindAppendEntriesArgs, math.MaxUint64, encode(nil, a))
	assert.Equal(t, MaxFrameBytes, len(frame)-prefixBytes)
}
