package wal_test

import (
	"fmt"
	"io"
	"path"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file has the helpers that build, write, receive and load snapshots. A raft.Snapshot is only a snapshot's
// metadata. The snapshot's file also holds the state machine's data.

// sampleSnapshot serves the tests in which the snapshot's index and term do not matter.
var sampleSnapshot = snapshotAt(entry{index: 7, term: 3})

// snapshotAt returns a snapshot that ends with the given entry. The configuration depends on the entry's index,
// so that a test notices the configuration of a different snapshot.
func snapshotAt(last entry) raft.Snapshot {
	raftAddr := fmt.Sprintf("localhost:%d", last.index)
	return raft.Snapshot{
		Index:              last.index,
		Term:               last.term,
		ConfigurationIndex: last.index / 2,
		Configuration: raft.Configuration{Members: []raft.Member{
			{ID: "node1.0", Role: raft.Voter, RaftAddr: raftAddr, HTTPAddr: "localhost:8221"},
			{ID: "node2.0", Role: raft.Learner},
		}},
	}
}

// snapshotData is a state machine's data. Unlike a bytes.Reader, it can be written more than once.
type snapshotData []byte

func (d snapshotData) WriteTo(w io.Writer) (int64, error) {
	n, err := w.Write(d)
	return int64(n), err
}

// dataFor returns a short text that is unique to the snapshot's index and term.
func dataFor(snapshot raft.Snapshot) snapshotData {
	return fmt.Appendf(nil, "the state after entry %d of term %d", snapshot.Index, snapshot.Term)
}

// dataOfSize returns data in which no two blocks of a snapshot file are equal.
func dataOfSize(size int) snapshotData {
	data := make(snapshotData, size)
	for k := range data {
		data[k] = byte((k>>16)*31 + (k>>8)*7 + k)
	}
	return data
}

// writeSnapshot writes a server's own snapshot, with the data from dataFor. It does not install the snapshot.
func writeSnapshot(dir *wal.Dir, snapshot raft.Snapshot) error {
	return dir.Snapshots().Write(snapshot, dataFor(snapshot))
}

// mustInstall writes a snapshot and makes it the current snapshot, with the snapshot's term as currentTerm.
func mustInstall(t testing.TB, dir *wal.Dir, snapshot raft.Snapshot) {
	t.Helper()
	require.NoError(t, writeSnapshot(dir, snapshot))
	mustSave(t, dir, raft.Save{Term: snapshot.Term, Snapshot: snapshot})
}

// diskWithSnapshot returns a disk with a closed directory that has the given current snapshot and no entries.
// The directory's currentTerm is the snapshot's term.
func diskWithSnapshot(t testing.TB, snapshot raft.Snapshot, data io.WriterTo) *simdisk.Disk {
	t.Helper()
	disk, dir := newDir(t, largeSegment)
	require.NoError(t, dir.Snapshots().Write(snapshot, data))
	mustSave(t, dir, raft.Save{Term: snapshot.Term, VotedFor: "node1.0", Snapshot: snapshot})
	require.NoError(t, dir.Close())
	return disk
}

// snapshotPath returns the path that a snapshot's file has once it is published.
func snapshotPath(snapshot raft.Snapshot) string {
	name := fmt.Sprintf("%016x-%016x.snapshot", uint64(snapshot.Index), uint64(snapshot.Term))
	return path.Join(dataDir, "snapshots", name)
}

// encodeSnapshot returns the bytes of a snapshot's file, as a leader would send them.
func encodeSnapshot(t testing.TB, snapshot raft.Snapshot, data io.WriterTo) []byte {
	t.Helper()
	disk, dir := newDir(t, tinySegment)
	require.NoError(t, dir.Snapshots().Write(snapshot, data))
	return readFile(t, disk, snapshotFiles(disk)[0])
}

// publishWithoutRecord puts a published snapshot file directly on the disk, and leaves the WAL unchanged.
func publishWithoutRecord(t testing.TB, disk *simdisk.Disk, snapshot raft.Snapshot) {
	t.Helper()
	disk.WriteFile(snapshotPath(snapshot), encodeSnapshot(t, snapshot, dataFor(snapshot)))
}

// transfer describes how a leader sends a snapshot file.
type transfer struct {
	file      []byte
	chunkSize int
}

// receiveSnapshot receives and completes a file, as a follower does. It does not install the snapshot.
func receiveSnapshot(dir *wal.Dir, sent transfer) (raft.Snapshot, snapshotData, error) {
	var offset uint64
	for chunk := range slices.Chunk(sent.file, sent.chunkSize) {
		if err := dir.Snapshots().Receive(offset, chunk); err != nil {
			return raft.Snapshot{}, nil, err
		}
		offset += uint64(len(chunk))
	}
	var data snapshotData
	snapshot, err := dir.Snapshots().Received(readInto(&data))
	return snapshot, data, err
}

// readInto returns a callback for Load and Received that stores the state machine's data in *data.
func readInto(data *snapshotData) func(io.Reader) error {
	return func(r io.Reader) (err error) {
		*data, err = io.ReadAll(r)
		return err
	}
}

// readAndDiscard is a callback for Load and Received.
func readAndDiscard(r io.Reader) error {
	_, err := io.ReadAll(r)
	return err
}

// mustLoad returns the state machine's data in the current snapshot.
func mustLoad(t testing.TB, dir *wal.Dir, current raft.Snapshot) snapshotData {
	t.Helper()
	var data snapshotData
	require.NoError(t, dir.Snapshots().Load(current, readInto(&data)))
	return data
}
