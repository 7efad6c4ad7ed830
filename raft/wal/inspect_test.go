package wal_test

import (
	"io/fs"
	"path"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file tests Inspect, which reads a data directory without locking or changing it. A running node's writes can
// look like corruption, so Inspect pauses and reads again before it reports a problem.

// inspect runs Inspect in virtual time, so that the pauses between reads cost nothing.
func inspect(t *testing.T, fsys wal.FS) (found wal.Inspection, err error) {
	synctest.Test(t, func(*testing.T) { found, err = wal.InspectFS(fsys, dataDir) })
	return found, err
}

func mustInspect(t *testing.T, fsys wal.FS) wal.Inspection {
	t.Helper()
	found, err := inspect(t, fsys)
	require.NoError(t, err)
	return found
}

func indexesOf(log []raft.Entry) []raft.Index {
	var indexes []raft.Index
	for _, e := range log {
		indexes = append(indexes, e.Index)
	}
	return indexes
}

// diskWithThreeFrames returns a disk whose only segment holds the entries 1 to 3, each in its own frame.
// frameStart[i] is the offset of the frame with entry i.
func diskWithThreeFrames(t *testing.T) (disk *simdisk.Disk, frameStart map[raft.Index]int) {
	t.Helper()
	disk, dir := newDir(t, largeSegment)
	frameStart = map[raft.Index]int{}
	offset := wal.HeaderBytes
	for index := raft.Index(1); index <= 3; index++ {
		frameStart[index] = offset
		mustAppend(t, dir, entry{index: index, term: 1, size: 10})
		offset = usedBytes(t, disk, newestSegment(disk))
	}
	return disk, frameStart
}

func TestInspectOmitsTheEntriesThatTheSnapshotCovers(t *testing.T) {
	disk := goldenDisk(t)

	found := mustInspect(t, disk)

	want := wal.Inspection{Identity: goldenIdentity, Restored: goldenState}
	want.Entries = goldenState.Entries[goldenState.Snapshot.Index:]
	require.Equal(t, want, found)
}

func TestInspectReportsABadNewestFrameAsATornWrite(t *testing.T) {
	disk, frameStart := diskWithThreeFrames(t)
	corruptByte(disk, newestSegment(disk), frameStart[3]+wal.FrameHeaderBytes)

	found := mustInspect(t, disk)

	require.Equal(t, []raft.Index{1, 2}, indexesOf(found.Entries))
	require.EqualValues(t, frameStart[3], found.Torn.Offset)
	require.Nil(t, found.Corrupt)
}

func TestInspectReturnsTheEntriesBeforeCorruption(t *testing.T) {
	disk, frameStart := diskWithThreeFrames(t)
	segment := newestSegment(disk)
	corruptByte(disk, segment, frameStart[2]+wal.FrameHeaderBytes)

	found := mustInspect(t, disk)

	require.Equal(t, []raft.Index{1}, indexesOf(found.Entries))
	require.Equal(t, segment, found.Corrupt.File)
	require.EqualValues(t, frameStart[2], found.Corrupt.Offset)
}

func TestInspectFindsTheSnapshotOfACorruptWAL(t *testing.T) {
	const firstFrameStart = wal.HeaderBytes
	disk := goldenDisk(t)
	corruptByte(disk, segmentFiles(disk)[0], firstFrameStart)

	found := mustInspect(t, disk)

	require.NotNil(t, found.Corrupt)
	require.Equal(t, goldenState.Snapshot, found.Snapshot)
}

func TestInspectVerifiesTheWholeSnapshot(t *testing.T) {
	disk := goldenDisk(t)
	snapshotFile := snapshotPath(goldenState.Snapshot)
	lastByte := len(readFile(t, disk, snapshotFile)) - 1
	corruptByte(disk, snapshotFile, lastByte)

	found := mustInspect(t, disk)

	require.Equal(t, snapshotFile, found.Corrupt.File)
	entriesAfterSnapshot := goldenState.Entries[goldenState.Snapshot.Index:]
	require.Equal(t, entriesAfterSnapshot, found.Entries)
}

func TestInspectReadsTheLogWithoutAnIdentity(t *testing.T) {
	disk, _ := diskWithThreeFrames(t)
	disk.RemoveFile(identityPath)

	found := mustInspect(t, disk)

	require.Equal(t, identityPath, found.Corrupt.File)
	require.Equal(t, []raft.Index{1, 2, 3}, indexesOf(found.Entries))
}

func TestInspectReportsAnInterruptedInstallation(t *testing.T) {
	disk, _ := diskWithThreeFrames(t)
	snapshot := snapshotAt(entry{index: 2, term: 1})
	publishWithoutRecord(t, disk, snapshot)

	found := mustInspect(t, disk)

	require.True(t, found.Installing)
	require.Equal(t, snapshot, found.Snapshot)
	require.Equal(t, []raft.Index{3}, indexesOf(found.Entries))
}

// busyFS simulates a node that changes its files during an inspection. It calls beforeAccess whenever Inspect is
// about to list a directory or open a file.
type busyFS struct {
	wal.FS
	beforeAccess func()
}

func (b busyFS) ReadDir(dir string) ([]string, error) {
	b.beforeAccess()
	return b.FS.ReadDir(dir)
}

func (b busyFS) Open(name string) (wal.File, error) {
	b.beforeAccess()
	return b.FS.Open(name)
}

// appendAndCompact appends an entry at the given index, and installs a snapshot of all earlier entries.
func appendAndCompact(t *testing.T, dir *wal.Dir, index raft.Index) {
	t.Helper()
	mustAppend(t, dir, entry{index: index, term: 1, size: 100})
	mustInstall(t, dir, snapshotAt(entry{index: index - 1, term: 1}))
	require.NoError(t, dir.Log().MarkIdle())
}

func TestInspectDoesNotMistakeCompactionForCorruption(t *testing.T) {
	const last = 7
	// The node compacts its log before Inspect's first access, in the next run before the second access, and so on.
	for compactAt := 1; ; compactAt++ {
		disk, dir := newDirWithEntries(t, last)
		mustInstall(t, dir, snapshotAt(entry{index: 1, term: 1}))
		accesses := 0
		fsys := busyFS{FS: disk, beforeAccess: func() {
			accesses++
			if accesses == compactAt {
				appendAndCompact(t, dir, last+1)
				appendAndCompact(t, dir, last+2)
			}
		}}

		found := mustInspect(t, fsys)

		require.Nil(t, found.Corrupt, "compaction before access %d", compactAt)
		require.False(t, found.Installing)
		require.Equal(t, found.Snapshot.Index+1, found.Entries[0].Index)
		if accesses < compactAt {
			break
		}
	}
}

func TestInspectDoesNotMistakeAWriteInProgressForATornWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// A flipped bit makes the newest frame look incomplete. Flipping the bit back completes the write.
		disk, frameStart := diskWithThreeFrames(t)
		flip := func() { corruptByte(disk, newestSegment(disk), frameStart[3]+wal.FrameHeaderBytes) }
		flip()
		completeWrite := sync.OnceFunc(flip)
		start := time.Now()
		fsys := busyFS{FS: disk, beforeAccess: func() {
			if time.Since(start) > 0 { // Virtual time passes only in the pause after the first read.
				completeWrite()
			}
		}}

		found, err := wal.InspectFS(fsys, dataDir)

		require.NoError(t, err)
		require.Nil(t, found.Torn)
		require.Equal(t, []raft.Index{1, 2, 3}, indexesOf(found.Entries))
	})
}

func TestInspectGivesUpIfTheDirectoryKeepsChanging(t *testing.T) {
	last := raft.Index(1)
	disk, dir := newDirWithEntries(t, last)
	fsys := busyFS{FS: disk, beforeAccess: func() {
		last++
		appendAndCompact(t, dir, last)
	}}

	_, err := inspect(t, fsys)

	require.ErrorContains(t, err, "changes faster than it can be read")
}

func TestInspectCreatesNoDirectory(t *testing.T) {
	missing := path.Join(t.TempDir(), "missing")

	_, err := wal.Inspect(missing)

	require.ErrorIs(t, err, fs.ErrNotExist)
	require.NoDirExists(t, missing)
}

// Opening a named pipe for reading normally blocks until a writer opens the pipe too.
func TestInspectDoesNotWaitForANamedPipe(t *testing.T) {
	dirPath := t.TempDir()
	require.NoError(t, syscall.Mkfifo(path.Join(dirPath, "identity.json"), 0o600))

	found, err := wal.Inspect(dirPath)

	require.NoError(t, err)
	require.NotNil(t, found.Corrupt)
}
