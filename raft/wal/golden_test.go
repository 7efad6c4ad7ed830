package wal_test

import (
	"encoding/hex"
	"flag"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
	"dbdb/tests/testkit"
)

// This file compares a sample directory with the golden files in testdata, so that the format on disk cannot change
// by accident.

var update = flag.Bool("update", false, "write the golden files anew")

// goldenFiles maps each golden file to its file in the data directory. The number in a golden file's name is the
// version of its format.
var goldenFiles = map[string]string{
	"testdata/segment-2.hex":      "wal/0000000000000001.wal",
	"testdata/segment-2-next.hex": "wal/0000000000000002.wal",
	"testdata/snapshot-1.hex":     "snapshots/0000000000000002-000000000000012c.snapshot",
	"testdata/identity-3.json":    "identity.json",
}

const (
	goldenSegmentBytes = 1024
	goldenSnapshotData = "x is 23, y is 42"
)

var goldenIdentity = wal.Identity{Node: "node1", Instance: "01020304", Cluster: "3f2a91bc", Founding: true}

// goldenState is the state that the Saves in goldenDisk lead to.
var goldenState = raft.Restored{
	Term:     301,
	VotedFor: "node2.0a0b0c0d",
	Snapshot: raft.Snapshot{
		Index:              2,
		Term:               300,
		ConfigurationIndex: 1,
		Configuration: raft.Configuration{Members: []raft.Member{
			{ID: "node1.01020304", Role: raft.Voter, RaftAddr: "localhost:2221", HTTPAddr: "localhost:8221"},
			{ID: "node2.0a0b0c0d", Role: raft.Learner, RaftAddr: "localhost:2222", HTTPAddr: "localhost:8222"},
		}},
	},
	Entries: []raft.Entry{
		{Index: 1, Term: 1, Kind: raft.EntryNoop},
		{Index: 2, Term: 300, Kind: raft.EntryCommand, Data: []byte("set y 42")},
		{Index: 3, Term: 301, Kind: raft.EntryCommand, Data: []byte(strings.Repeat("z", 400))},
	},
}

// countingReader yields the bytes 1, 2, 3 and so on. As Options.Random, it makes the instance ID and the salts easy
// to recognize in a hex dump.
type countingReader struct{ last byte }

func (r *countingReader) Read(b []byte) (int, error) {
	for k := range b {
		r.last++
		b[k] = r.last
	}
	return len(b), nil
}

// goldenDisk writes the sample directory, and leaves it open. The WAL consists of files called segments. A segment
// holds frames, each of which is one checksummed write. The steps below put votes, entries, a truncation and a
// snapshot into those frames.
func goldenDisk(t *testing.T) *simdisk.Disk {
	t.Helper()
	disk := newDisk()
	opt := wal.Options{Node: "node1", SegmentBytes: goldenSegmentBytes, Random: &countingReader{}}
	dir, err := wal.Open(disk, dataDir, opt)
	require.NoError(t, err)
	require.NoError(t, dir.SetCluster(goldenIdentity.Cluster, goldenIdentity.Founding))
	mustSave(t, dir, raft.Save{Term: 1, VotedFor: "node1.01020304"})

	// Saves that are passed in one call share a frame. The second Save replaces entry 2, and its term, 300, needs a
	// varint of two bytes.
	err = dir.Log().Save(
		raft.Save{Term: 1, VotedFor: "node1.01020304", Entries: []raft.Entry{
			{Index: 1, Term: 1, Kind: raft.EntryNoop},
			{Index: 2, Term: 1, Kind: raft.EntryCommand, Data: []byte("set x 23")},
		}},
		raft.Save{Term: 300, TruncateFrom: 2, Entries: []raft.Entry{
			{Index: 2, Term: 300, Kind: raft.EntryCommand, Data: []byte("set y 42")},
		}},
	)
	require.NoError(t, err)
	// MarkIdle appends an idle frame, which proves to recovery that the previous frame was synced.
	require.NoError(t, dir.Log().MarkIdle())

	// A snapshot's file becomes current when a Save names it. KeepFrom keeps entries 1 and 2 in the log, although
	// the snapshot covers them.
	require.NoError(t, dir.Snapshots().Write(goldenState.Snapshot, snapshotData(goldenSnapshotData)))
	mustSave(t, dir, raft.Save{Term: 301, VotedFor: "node2.0a0b0c0d", Snapshot: goldenState.Snapshot, KeepFrom: 1})

	// This entry does not fit in the rest of goldenSegmentBytes. It begins a second segment, whose header summarizes
	// the first segment.
	mustSave(t, dir, raft.Save{Term: 301, VotedFor: "node2.0a0b0c0d", Entries: []raft.Entry{
		{Index: 3, Term: 301, Kind: raft.EntryCommand, Data: []byte(strings.Repeat("z", 400))},
	}})
	return disk
}

func TestFormatMatchesTheGoldenFiles(t *testing.T) {
	const advice = "give the format a new number, then run go test ./raft/wal -run Golden -update"
	disk := goldenDisk(t)

	for goldenFile, name := range goldenFiles {
		got := readFile(t, disk, path.Join(dataDir, name))
		if path.Ext(goldenFile) == ".hex" {
			got = []byte(hex.Dump(got))
		}
		if *update {
			require.NoError(t, os.WriteFile(goldenFile, got, 0o644))
		}

		want := testkit.ReadFile(t, goldenFile)
		require.Equal(t, want, string(got), "%s: existing data directories would break: %s", goldenFile, advice)
	}
}

// TestFormatMatchesTheGoldenFiles shows that goldenDisk writes the bytes of the golden files. Reopening that disk
// therefore shows that existing directories of this format can still be read.
func TestGoldenDirectoryOpens(t *testing.T) {
	disk := goldenDisk(t)

	dir, restored := crashAndReopen(t, disk, goldenSegmentBytes)

	require.Equal(t, goldenIdentity, dir.Identity())
	require.Equal(t, goldenState, restored)
	require.Equal(t, goldenSnapshotData, string(mustLoad(t, dir, restored.Snapshot)))
}

func TestDirectoryOfAnEarlierFormatOpens(t *testing.T) {
	for _, goldenFile := range []string{"testdata/identity-1.json", "testdata/identity-2.json"} {
		t.Run(goldenFile, func(t *testing.T) {
			identity, err := os.ReadFile(goldenFile)
			require.NoError(t, err)
			disk := goldenDisk(t)
			disk.WriteFile(identityPath, identity)

			dir, restored := crashAndReopen(t, disk, goldenSegmentBytes)

			require.Equal(t, goldenIdentity, dir.Identity())
			require.Equal(t, goldenState, restored)
		})
	}
}

func TestReadOnlyDirectoryHasItsLogAndRejectsWrites(t *testing.T) {
	disk := goldenDisk(t)
	disk.Crash(simdisk.LoseUnsynced) // goldenDisk left the directory open, and the crash releases its lock.
	readOnly := options(goldenSegmentBytes)
	readOnly.ReadOnly = true

	dir, err := wal.Open(disk, dataDir, readOnly)

	require.NoError(t, err)
	require.Equal(t, goldenState.Entries, dir.Log().Restored().Entries)
	require.Error(t, dir.SetCluster("3f2a", notFounding))
	require.Error(t, dir.Log().Save(raft.Save{Seq: 1, Term: goldenState.Term + 1}))
	require.NoError(t, dir.Close())
}
