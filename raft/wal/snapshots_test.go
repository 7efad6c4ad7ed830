package wal_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file tests how snapshot files are stored and loaded. transfer_test.go tests how they get to a follower.

// multiBlockSize is a size of data that takes several blocks of a snapshot file.
const multiBlockSize = 200_000

// fakeStateMachine writes its data in pieces, and can be told to misbehave.
type fakeStateMachine struct {
	data              snapshotData
	pieceSize         int
	ignoreWriteErrors bool
	finalErr          error // WriteTo returns finalErr after it has written all pieces.
}

func (m fakeStateMachine) WriteTo(w io.Writer) (int64, error) {
	var written int64
	for piece := range slices.Chunk(m.data, m.pieceSize) {
		if _, err := w.Write(piece); err != nil && !m.ignoreWriteErrors {
			return written, err
		}
		written += int64(len(piece))
	}
	return written, m.finalErr
}

func TestSnapshotOfAnySizeIsRestored(t *testing.T) {
	const block = wal.MaxBlockBytes
	for _, size := range []int{0, 1, block - 1, block, block + 1, 2 * block, 300_000} {
		t.Run(fmt.Sprintf("%d bytes", size), func(t *testing.T) {
			data := dataOfSize(size)
			disk := diskWithSnapshot(t, sampleSnapshot, fakeStateMachine{data: data, pieceSize: 999})

			dir := mustOpen(t, disk, largeSegment)
			loaded := mustLoad(t, dir, sampleSnapshot)

			require.Equal(t, sampleSnapshot, dir.Log().Restored().Snapshot)
			requireSameBytes(t, data, loaded)
			// The file does not depend on how the state machine divides its writes.
			writtenInOnePiece := encodeSnapshot(t, sampleSnapshot, data)
			requireSameBytes(t, writtenInOnePiece, readFile(t, disk, snapshotPath(sampleSnapshot)))
		})
	}
}

func TestSnapshotWithTheLargestConfigurationIsRestored(t *testing.T) {
	var members []raft.Member
	for k := range raft.MaxMembers {
		prefix := fmt.Sprintf("%03d", k)
		id := raft.NodeID(prefix + strings.Repeat("0", raft.MaxNodeIDBytes-len(prefix)))
		addr := fmt.Sprintf("%0*d", raft.MaxAddrBytes, k)
		members = append(members, raft.Member{ID: id, Role: raft.Voter, RaftAddr: addr, HTTPAddr: addr})
	}
	snapshot := sampleSnapshot
	snapshot.Configuration.Members = members
	disk := diskWithSnapshot(t, snapshot, dataFor(snapshot))

	dir := mustOpen(t, disk, largeSegment)

	require.Equal(t, snapshot, dir.Log().Restored().Snapshot)
}

// A server that installed such a snapshot could not read it at the next start.
func TestSnapshotWithInvalidMetadataIsNotWritten(t *testing.T) {
	for name, invalidate := range map[string]func(*raft.Snapshot){
		"index 0":                          func(s *raft.Snapshot) { s.Index = 0 },
		"term 0":                           func(s *raft.Snapshot) { s.Term = 0 },
		"index out of range":               func(s *raft.Snapshot) { s.Index = 1 << 63 },
		"term out of range":                func(s *raft.Snapshot) { s.Term = 1 << 63 },
		"configuration from a later entry": func(s *raft.Snapshot) { s.ConfigurationIndex = s.Index + 1 },
		"no members":                       func(s *raft.Snapshot) { s.Configuration = raft.Configuration{} },
	} {
		t.Run(name, func(t *testing.T) {
			disk, dir := newDir(t, largeSegment)
			snapshot := sampleSnapshot
			invalidate(&snapshot)

			err := writeSnapshot(dir, snapshot)

			require.Error(t, err)
			require.Empty(t, snapshotFiles(disk))
		})
	}
}

// One sync of a large file would delay the WAL's next frame, so a snapshot is synced every 4 MiB. The test counts
// the syncs: it lets a number of them succeed, and observes whether a further sync fails.
func TestLargeSnapshotIsSyncedAsItGrows(t *testing.T) {
	const size = 9 * mebibyte
	const periodicSyncs = size / (4 * mebibyte)

	t.Run("written", func(t *testing.T) {
		const wantSyncs = periodicSyncs + 1 // The complete file is synced once more.
		disk, dir := newDir(t, largeSegment)
		data := dataOfSize(size)

		disk.FailLater(simdisk.OpSync, wantSyncs-1, errInjected)
		err := dir.Snapshots().Write(sampleSnapshot, data)
		require.ErrorIs(t, err, errInjected, "Write synced fewer than %d times", wantSyncs)

		disk.FailLater(simdisk.OpSync, wantSyncs, errInjected)
		err = dir.Snapshots().Write(sampleSnapshot, data)
		require.NoError(t, err, "Write synced more than %d times", wantSyncs)
	})
	t.Run("received", func(t *testing.T) {
		disk, dir := newDir(t, largeSegment)
		disk.FailLater(simdisk.OpSync, periodicSyncs-1, errInjected)

		var err error
		for offset := uint64(0); offset < size && err == nil; offset += mebibyte {
			err = dir.Snapshots().Receive(offset, make([]byte, mebibyte))
		}

		require.ErrorIs(t, err, errInjected, "Receive synced fewer than %d times", periodicSyncs)
	})
}

// A Save may name a snapshot as soon as Write or Received has returned.
func TestCompleteSnapshotIsDurableBeforeItsSave(t *testing.T) {
	data := dataOfSize(multiBlockSize)
	own := snapshotAt(entry{index: 4, term: 1})
	leadersFile := encodeSnapshot(t, snapshotAt(entry{index: 9, term: 2}), data)
	disk, dir := newDir(t, largeSegment)
	require.NoError(t, dir.Snapshots().Write(own, data))
	_, _, err := receiveSnapshot(dir, transfer{file: leadersFile, chunkSize: 1000})
	require.NoError(t, err)

	disk.Crash(simdisk.LoseUnsynced)

	complete := filesWithSuffix(disk, "snapshots", ".complete")
	require.Len(t, complete, 2)
	requireSameBytes(t, encodeSnapshot(t, own, data), readFile(t, disk, complete[0]))
	requireSameBytes(t, leadersFile, readFile(t, disk, complete[1]))
}

func TestIOErrorInASnapshotLeavesTheDirectoryUsable(t *testing.T) {
	const shortWriteBytes = 9
	faults := map[string]func(*simdisk.Disk){
		"remove":         func(disk *simdisk.Disk) { disk.FailNext(simdisk.OpRemove, errInjected) },
		"create":         func(disk *simdisk.Disk) { disk.FailNext(simdisk.OpCreate, errInjected) },
		"first write":    func(disk *simdisk.Disk) { disk.FailNext(simdisk.OpWrite, errInjected) },
		"third write":    func(disk *simdisk.Disk) { disk.FailLater(simdisk.OpWrite, 2, errInjected) },
		"short write":    func(disk *simdisk.Disk) { disk.ShortWrite(shortWriteBytes, errInjected) },
		"sync":           func(disk *simdisk.Disk) { disk.FailNext(simdisk.OpSync, errInjected) },
		"rename":         func(disk *simdisk.Disk) { disk.FailNext(simdisk.OpRename, errInjected) },
		"directory sync": func(disk *simdisk.Disk) { disk.FailNext(simdisk.OpSyncDir, errInjected) },
	}
	const last raft.Index = 5
	snapshot := snapshotAt(entry{index: last - 1, term: 1})
	file := encodeSnapshot(t, snapshot, dataFor(snapshot))
	sources := map[string]func(*wal.Dir) error{
		"written": func(dir *wal.Dir) error { return writeSnapshot(dir, snapshot) },
		"received": func(dir *wal.Dir) error {
			_, _, err := receiveSnapshot(dir, transfer{file: file, chunkSize: 300})
			return err
		},
	}

	for source, storeSnapshot := range sources {
		for fault, injectFault := range faults {
			t.Run(source+", "+fault, func(t *testing.T) {
				disk, dir := newDirWithEntries(t, last)
				injectFault(disk)

				err := storeSnapshot(dir)

				require.ErrorIs(t, err, errInjected)

				// The Log still works, and a second attempt at the snapshot succeeds.
				mustAppend(t, dir, entry{index: last + 1, term: 1, size: 5})
				require.NoError(t, storeSnapshot(dir))
				mustSave(t, dir, raft.Save{Term: 1, Snapshot: snapshot})

				dir, restored := crashAndReopen(t, disk, tinySegment)
				require.Equal(t, snapshot, restored.Snapshot)
				require.Equal(t, last+1, lastIndex(restored))
				require.Equal(t, dataFor(snapshot), mustLoad(t, dir, snapshot))
			})
		}
	}
}

// The snapshot may have failed because it filled the disk, so its partial file must not keep the space.
func TestFailedSnapshotLeavesNoFile(t *testing.T) {
	t.Run("the state machine fails", func(t *testing.T) {
		disk, dir := newDir(t, largeSegment)
		machine := fakeStateMachine{data: dataOfSize(10), pieceSize: 5, finalErr: errInjected}

		err := dir.Snapshots().Write(sampleSnapshot, machine)

		require.ErrorIs(t, err, errInjected)
		require.Empty(t, snapshotFiles(disk))
	})
	t.Run("the state machine ignores a write error", func(t *testing.T) {
		const writesBeforeData = 2 // The header and the configuration come first.
		disk, dir := newDir(t, largeSegment)
		disk.FailLater(simdisk.OpWrite, writesBeforeData, errInjected)
		machine := fakeStateMachine{data: dataOfSize(multiBlockSize), pieceSize: 1000, ignoreWriteErrors: true}

		err := dir.Snapshots().Write(sampleSnapshot, machine)

		require.ErrorIs(t, err, errInjected)
		require.Empty(t, snapshotFiles(disk))
	})
}

func TestLoadVerifiesTheDataThatTheCallbackDoesNotRead(t *testing.T) {
	for name, callbackErr := range map[string]error{"callback succeeds": nil, "callback fails": errInjected} {
		t.Run(name, func(t *testing.T) {
			disk := diskWithSnapshot(t, sampleSnapshot, dataOfSize(multiBlockSize))
			dir := mustOpen(t, disk, largeSegment)
			readNothing := func(io.Reader) error { return callbackErr }

			// If the file is intact, Load returns the callback's result.
			err := dir.Snapshots().Load(sampleSnapshot, readNothing)
			require.ErrorIs(t, err, callbackErr)
			err = dir.Snapshots().Load(sampleSnapshot, readAndDiscard)
			require.NoError(t, err, "the callback's result must not affect the next Load")

			// Corruption takes precedence over the callback's error, because it may have caused that error.
			const insideLastBlock = multiBlockSize
			corruptByte(disk, snapshotPath(sampleSnapshot), insideLastBlock)
			err = dir.Snapshots().Load(sampleSnapshot, readNothing)
			requireCorruptError(t, err)
		})
	}
}

func TestLoadDoesNotReportAReadErrorAsCorruption(t *testing.T) {
	disk := diskWithSnapshot(t, sampleSnapshot, dataFor(sampleSnapshot))
	dir := mustOpen(t, disk, largeSegment)

	// Each read fails in turn, until Load finishes before the fault.
	for goodReads := 0; ; goodReads++ {
		disk.FailLater(simdisk.OpRead, goodReads, errInjected)

		err := dir.Snapshots().Load(sampleSnapshot, readAndDiscard)

		if err == nil {
			require.Greater(t, goodReads, 5, "Load needs more reads, so it must have ignored the error")
			break
		}
		require.ErrorIs(t, err, errInjected)
		require.NotErrorAs(t, err, new(*wal.CorruptError))
	}
}
