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
)

var update = flag.Bool("update", false, "write the golden files anew")

// counting replaces the random source.
type counting byte

func (c *counting) Read(b []byte) (int, error) {
	for k := range b {
		*c++
		b[k] = byte(*c)
	}
	return len(b), nil
}

func golden() *simdisk.Disk {
	disk := simdisk.New(scripted())
	random := counting(0)
	d, err := wal.Open(disk, dataDir, wal.Options{Node: "node1", SegmentBytes: 1024, Random: &random})
	must(err)
	must(d.SetCluster("3f2a91bc", true))
	must(d.Log().Save(raft.Save{Term: 1, VotedFor: "node1.01020304"}))
	must(d.Log().Save(
		raft.Save{Term: 1, VotedFor: "node1.01020304", Entries: []raft.Entry{
			{Index: 1, Term: 1, Kind: raft.EntryNoop},
			{Index: 2, Term: 1, Kind: raft.EntryCommand, Data: []byte("set x 23")},
		}},
		raft.Save{Term: 300, TruncateFrom: 2, Entries: []raft.Entry{
			{Index: 2, Term: 300, Kind: raft.EntryCommand, Data: []byte("set y 42")},
		}},
	))
	must(d.Log().MarkIdle())
	must(d.Snapshots().Write(goldenSnapshot, contents("x is 23, y is 42")))
	must(d.Log().Save(raft.Save{Term: 301, VotedFor: "node2.0a0b0c0d", Snapshot: goldenSnapshot, KeepFrom: 1}))
	// The next frame begins a segment, whose header says what was before it.
	must(d.Log().Save(raft.Save{Term: 301, VotedFor: "node2.0a0b0c0d", Entries: []raft.Entry{
		{Index: 3, Term: 301, Kind: raft.EntryCommand, Data: []byte(strings.Repeat("z", 400))},
	}}))
	return disk
}

var goldenSnapshot = raft.Snapshot{Index: 2, Term: 300, ConfigurationIndex: 1, Configuration: raft.Configuration{Members: []raft.Member{
	{ID: "node1.01020304", Role: raft.Voter, RaftAddr: "localhost:2221", HTTPAddr: "localhost:8221"},
	{ID: "node2.0a0b0c0d", Role: raft.Learner, RaftAddr: "localhost:2222", HTTPAddr: "localhost:8222"},
}}}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

var goldenFiles = map[string]string{
	"testdata/segment-2.hex":      "wal/0000000000000001.wal",
	"testdata/segment-2-next.hex": "wal/0000000000000002.wal",
	"testdata/snapshot-1.hex":     "snapshots/0000000000000002-000000000000012c.snapshot",
	"testdata/identity-2.json":    "identity.json",
}

func render(file string, b []byte) []byte {
	if path.Ext(file) == ".hex" {
		return []byte(hex.Dump(b))
	}
	return b
}

func TestFormatIsThatOfTheGoldenFiles(t *testing.T) {
	disk := golden()
	for file, name := range goldenFiles {
		got := render(file, read(t, disk, path.Join(dataDir, name)))
		if *update {
			require.NoError(t, os.WriteFile(file, got, 0o644))
		}
		want, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Equal(t, string(want), string(got),
			"%s: existing data directories would break: give the format a new number, then run go test ./raft/wal -run Golden -update", file)
	}
}

func TestGoldenDirectoryOpens(t *testing.T) {
	disk := golden()
	disk.Crash(simdisk.LoseUnsynced)
	d := mustOpen(t, disk, 1024)
	require.Equal(t, wal.Identity{Node: "node1", Instance: "01020304", Cluster: "3f2a91bc", Founding: true}, d.Identity())
	require.Equal(t, raft.Restored{Term: 301, VotedFor: "node2.0a0b0c0d", Snapshot: goldenSnapshot, Entries: []raft.Entry{
		{Index: 1, Term: 1, Kind: raft.EntryNoop},
		{Index: 2, Term: 300, Kind: raft.EntryCommand, Data: []byte("set y 42")},
		{Index: 3, Term: 301, Kind: raft.EntryCommand, Data: []byte(strings.Repeat("z", 400))},
	}}, d.Log().Restored())
	var state []byte
	require.NoError(t, d.Snapshots().Load(goldenSnapshot, into(&state)))
	require.Equal(t, "x is 23, y is 42", string(state))
}

// An older dbdb would skip commands that it does not know, so it must refuse the directory.
func TestOlderDirectoryOpensAndGetsTheNewFormat(t *testing.T) {
	disk := golden()
	disk.Crash(simdisk.LoseUnsynced)
	name := path.Join(dataDir, "identity.json")
	want := read(t, disk, name)
	old, err := os.ReadFile("testdata/identity-1.json")
	require.NoError(t, err)
	disk.WriteFile(name, old)
	opt := options(1024)
	opt.ReadOnly = true
	d, err := wal.Open(disk, dataDir, opt)
	require.NoError(t, err)
	require.Len(t, d.Log().Restored().Entries, 3)
	require.Error(t, d.SetCluster("3f2a", false))
	require.Error(t, d.Log().Save(raft.Save{Seq: 1, Term: 302}))
	require.NoError(t, d.Close())
	require.Equal(t, string(old), string(read(t, disk, name)), "after a look")
	d = mustOpen(t, disk, 1024)
	require.Equal(t, "01020304", d.Identity().Instance)
	require.Len(t, d.Log().Restored().Entries, 3)
	disk.Crash(simdisk.LoseUnsynced)
	require.Equal(t, string(want), string(read(t, disk, name)))
}
