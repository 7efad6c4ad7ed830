package wal_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file tests the size of new segments. The log may become as large as the snapshot before it is compacted, so
// small segments grow with the snapshot. Otherwise a directory would have thousands of them.

// largeDataSize is the size of a snapshot's data that makes tiny segments grow, but not up to the default size.
const largeDataSize = 100 * kibibyte

// installWithDataSize installs a snapshot whose data has the given size.
func installWithDataSize(t *testing.T, dir *wal.Dir, snapshot raft.Snapshot, size int) {
	t.Helper()
	require.NoError(t, dir.Snapshots().Write(snapshot, make(snapshotData, size)))
	mustSave(t, dir, raft.Save{Term: snapshot.Term, Snapshot: snapshot})
}

// rollAfter makes the WAL create a segment. It appends an entry after the snapshot that no tiny segment can hold.
func rollAfter(t *testing.T, dir *wal.Dir, snapshot raft.Snapshot) {
	t.Helper()
	mustAppend(t, dir, entry{index: snapshot.Index + 1, term: snapshot.Term, size: tinySegment})
}

func fileSize(t *testing.T, disk *simdisk.Disk, name string) int {
	t.Helper()
	return len(readFile(t, disk, name))
}

func TestSmallSegmentsGrowToAQuarterOfTheSnapshot(t *testing.T) {
	disk, dir := newDir(t, tinySegment)
	snapshot := snapshotAt(entry{index: 1, term: 1})
	installWithDataSize(t, dir, snapshot, largeDataSize)
	snapshotSize := fileSize(t, disk, snapshotPath(snapshot))

	rollAfter(t, dir, snapshot)

	require.Equal(t, snapshotSize/4, fileSize(t, disk, newestSegment(disk)))
}

func TestSmallSegmentsGrowToAQuarterOfARecoveredSnapshot(t *testing.T) {
	disk, dir := newDir(t, tinySegment)
	snapshot := snapshotAt(entry{index: 1, term: 1})
	installWithDataSize(t, dir, snapshot, largeDataSize)
	snapshotSize := fileSize(t, disk, snapshotPath(snapshot))

	dir, _ = crashAndReopen(t, disk, tinySegment)
	rollAfter(t, dir, snapshot)

	require.Equal(t, snapshotSize/4, fileSize(t, disk, newestSegment(disk)))
}

func TestSegmentsGrowNoLargerThanTheDefault(t *testing.T) {
	const defaultSegmentSize = 4 * mebibyte
	disk, dir := newDir(t, tinySegment)
	snapshot := snapshotAt(entry{index: 1, term: 1})
	installWithDataSize(t, dir, snapshot, 4*defaultSegmentSize+mebibyte)

	rollAfter(t, dir, snapshot)

	require.Equal(t, defaultSegmentSize, fileSize(t, disk, newestSegment(disk)))
}

// Compaction cannot remove the active segment, so the WAL must roll early when the snapshot shrinks.
func TestSmallSnapshotFreesAGrownSegment(t *testing.T) {
	const noData = 0
	disk, dir := newDir(t, tinySegment)
	largeSnapshot := snapshotAt(entry{index: 1, term: 1})
	installWithDataSize(t, dir, largeSnapshot, largeDataSize)
	rollAfter(t, dir, largeSnapshot)

	installWithDataSize(t, dir, snapshotAt(entry{index: 2, term: 1}), noData)
	require.NoError(t, dir.Close()) // Close removes all obsolete segments.

	require.Len(t, segmentFiles(disk), 1)
	require.Equal(t, tinySegment, fileSize(t, disk, newestSegment(disk)))
}

// A stored directory may have thousands of segments, and must remain usable.
func TestThousandsOfTinySegmentsOpenAndAreCompacted(t *testing.T) {
	const segments, entriesPerSegment = 2000, 3
	const totalEntries = segments * entriesPerSegment
	disk, _ := newDirWithEntries(t, totalEntries)
	require.GreaterOrEqual(t, len(segmentFiles(disk)), segments)

	dir, restored := crashAndReopen(t, disk, tinySegment)

	require.Len(t, restored.Entries, totalEntries)

	installWithDataSize(t, dir, snapshotAt(entry{index: totalEntries, term: 1}), largeDataSize)
	require.NoError(t, dir.Close())

	require.Len(t, segmentFiles(disk), 1)
}
