package wal_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// installOfSize installs a snapshot at an index of term 1, and returns the size of its file.
func installOfSize(t *testing.T, disk *simdisk.Disk, d *wal.Dir, index raft.Index, stateBytes int) int {
	m := snapshotOf(index, 1)
	require.NoError(t, d.Snapshots().Write(m, make(contents, stateBytes)))
	save(t, d, raft.Save{Term: 1, Snapshot: m})
	return len(read(t, disk, snapshotPath(m)))
}

// nextSegmentBytes appends an entry that fills a tiny segment, and returns the size of the active segment.
func nextSegmentBytes(t *testing.T, disk *simdisk.Disk, d *wal.Dir, index raft.Index) int {
	save(t, d, raft.Save{Term: 1, Entries: []raft.Entry{entry(index, 1, tiny)}})
	all := segments(disk)
	return len(read(t, disk, all[len(all)-1]))
}

func TestSmallSegmentsGrowToAQuarterOfTheSnapshot(t *testing.T) {
	disk, d := newLog(t, tiny)
	size := installOfSize(t, disk, d, 1, 100<<10)
	require.Equal(t, size/4, nextSegmentBytes(t, disk, d, 2))
}

func TestSegmentsGrowWithTheSnapshotThatARestartFinds(t *testing.T) {
	disk, d := newLog(t, tiny)
	size := installOfSize(t, disk, d, 1, 100<<10)
	d, _ = restart(t, disk, tiny)
	require.Equal(t, size/4, nextSegmentBytes(t, disk, d, 2))
}

func TestSegmentsGrowNoLargerThanTheDefault(t *testing.T) {
	disk, d := newLog(t, tiny)
	installOfSize(t, disk, d, 1, 17<<20)
	require.Equal(t, 4<<20, nextSegmentBytes(t, disk, d, 2))
}

func TestSmallSnapshotFreesAGrownSegment(t *testing.T) {
	disk, d := newLog(t, tiny)
	installOfSize(t, disk, d, 1, 100<<10)
	nextSegmentBytes(t, disk, d, 2)
	installOfSize(t, disk, d, 2, 0)
	require.NoError(t, d.Close())
	require.Len(t, segments(disk), 1)
	require.Len(t, read(t, disk, segments(disk)[0]), tiny)
}

// Release 1.3.0 left such directories.
func TestThousandsOfTinySegmentsOpenAndAreCompacted(t *testing.T) {
	const entries = 6000
	disk, _ := grown(t, entries)
	require.GreaterOrEqual(t, len(segments(disk)), 2000)
	d, restored := restart(t, disk, tiny)
	require.Len(t, restored.Entries, entries)
	installOfSize(t, disk, d, entries, 100<<10)
	require.NoError(t, d.Close())
	require.Len(t, segments(disk), 1)
}
