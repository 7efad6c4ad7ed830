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

// inspect runs in virtual time, so that the pauses between reads cost nothing.
func inspect(t *testing.T, fsys wal.FS) (found wal.Inspection, err error) {
	synctest.Test(t, func(*testing.T) { found, err = wal.InspectFS(fsys, dataDir) })
	return found, err
}

func mustInspect(t *testing.T, fsys wal.FS) wal.Inspection {
	found, err := inspect(t, fsys)
	require.NoError(t, err)
	return found
}

func indexes(found wal.Inspection) (all []raft.Index) {
	for _, e := range found.Entries {
		all = append(all, e.Index)
	}
	return all
}

// threeFrames returns a directory whose only segment has one entry in each frame, and the frames' offsets.
func threeFrames(t *testing.T) (disk *simdisk.Disk, segment string, offsets []int64) {
	disk, d := newLog(t, large)
	segment = segments(disk)[0]
	offset := wal.HeaderBytes
	for i := range raft.Index(3) {
		offsets = append(offsets, int64(offset))
		save(t, d, raft.Save{Term: 1, Entries: []raft.Entry{entry(i+1, 1, 10)}})
		offset = used(read(t, disk, segment))
	}
	return disk, segment, offsets
}

func TestInspectLeavesOutWhatTheSnapshotCovers(t *testing.T) {
	found := mustInspect(t, golden())
	require.Equal(t, wal.Inspection{
		Identity: wal.Identity{Node: "node1", Instance: "01020304", Cluster: "3f2a91bc", Founding: true},
		Restored: raft.Restored{Term: 301, VotedFor: "node2.0a0b0c0d", Snapshot: goldenSnapshot, Entries: found.Entries},
	}, found)
	require.Equal(t, []raft.Index{3}, indexes(found))
}

func TestInspectReportsATornWrite(t *testing.T) {
	disk, segment, offsets := threeFrames(t)
	disk.Corrupt(segment, offsets[2]+wal.FrameHeaderBytes, 1)
	found := mustInspect(t, disk)
	require.Equal(t, []raft.Index{1, 2}, indexes(found))
	require.Equal(t, offsets[2], found.Torn.Offset)
	require.Nil(t, found.Corrupt)
}

func TestInspectReturnsTheEntriesBeforeCorruption(t *testing.T) {
	disk, segment, offsets := threeFrames(t)
	disk.Corrupt(segment, offsets[1]+wal.FrameHeaderBytes, 1)
	found := mustInspect(t, disk)
	require.Equal(t, []raft.Index{1}, indexes(found))
	require.Equal(t, segment, found.Corrupt.File)
	require.Equal(t, offsets[1], found.Corrupt.Offset)
}

func TestInspectFindsTheSnapshotOfACorruptWAL(t *testing.T) {
	disk := golden()
	disk.Corrupt(segments(disk)[0], wal.HeaderBytes, 1)
	found := mustInspect(t, disk)
	require.NotNil(t, found.Corrupt)
	require.Equal(t, goldenSnapshot, found.Snapshot)
}

func TestInspectVerifiesTheWholeSnapshot(t *testing.T) {
	disk := golden()
	name := snapshotPath(goldenSnapshot)
	disk.Corrupt(name, int64(len(read(t, disk, name))-1), 1)
	found := mustInspect(t, disk)
	require.Equal(t, name, found.Corrupt.File)
	require.Equal(t, []raft.Index{3}, indexes(found))
}

func TestInspectReadsTheLogWithoutAnIdentity(t *testing.T) {
	disk, _, _ := threeFrames(t)
	name := path.Join(dataDir, "identity.json")
	disk.RemoveFile(name)
	found := mustInspect(t, disk)
	require.Equal(t, name, found.Corrupt.File)
	require.Equal(t, []raft.Index{1, 2, 3}, indexes(found))
}

func TestInspectReportsAnInterruptedInstallation(t *testing.T) {
	disk, _, _ := threeFrames(t)
	m := snapshotOf(2, 1)
	disk.WriteFile(snapshotPath(m), fileOf(t, m, stateOf(m)))
	found := mustInspect(t, disk)
	require.True(t, found.Installing)
	require.Equal(t, m, found.Snapshot)
	require.Equal(t, []raft.Index{3}, indexes(found))
}

// busyFS lets a node take a step before each call with which a reader lists or opens files.
type busyFS struct {
	wal.FS
	step func()
}

func (b busyFS) ReadDir(dir string) ([]string, error) {
	b.step()
	return b.FS.ReadDir(dir)
}

func (b busyFS) Open(name string) (wal.File, error) {
	b.step()
	return b.FS.Open(name)
}

// compact appends an entry, and installs a snapshot of all entries before it.
func compact(t *testing.T, d *wal.Dir, last raft.Index) {
	save(t, d, raft.Save{Term: 1, Entries: []raft.Entry{entry(last, 1, 100)}})
	install(t, d, 1, snapshotOf(last-1, 1))
	require.NoError(t, d.Log().MarkIdle())
}

func TestInspectTakesNoCompactionForDamage(t *testing.T) {
	const entries = 7
	for moment, reached := 1, true; reached; moment++ {
		disk, d := grown(t, entries)
		install(t, d, 1, snapshotOf(1, 1))
		calls := 0
		found := mustInspect(t, busyFS{disk, func() {
			calls++
			if calls == moment {
				compact(t, d, entries+1)
				compact(t, d, entries+2)
			}
		}})
		require.Nil(t, found.Corrupt, "compaction before call %d", moment)
		require.False(t, found.Installing)
		require.Equal(t, found.Snapshot.Index+1, found.Entries[0].Index)
		reached = calls >= moment
	}
}

func TestInspectTakesNoWriteInProgressForTorn(t *testing.T) {
	disk, segment, offsets := threeFrames(t)
	flip := func() { disk.Corrupt(segment, offsets[2]+wal.FrameHeaderBytes, 1) }
	flip()
	var found wal.Inspection
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		finishWrite := sync.OnceFunc(flip)
		found, _ = wal.InspectFS(busyFS{disk, func() {
			if time.Since(begin) > 0 { // Virtual time passes only in the pause after the first read.
				finishWrite()
			}
		}}, dataDir)
	})
	require.Nil(t, found.Torn)
	require.Equal(t, []raft.Index{1, 2, 3}, indexes(found))
}

func TestInspectGivesUpOnANodeThatItCannotFollow(t *testing.T) {
	disk, d := grown(t, 1)
	last := raft.Index(1)
	_, err := inspect(t, busyFS{disk, func() {
		last++
		compact(t, d, last)
	}})
	require.ErrorContains(t, err, "changes faster than it can be read")
}

func TestInspectCreatesNoDirectory(t *testing.T) {
	dir := path.Join(t.TempDir(), "missing")
	_, err := wal.Inspect(dir)
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.NoDirExists(t, dir)
}

func TestInspectDoesNotWaitForANamedPipe(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, syscall.Mkfifo(path.Join(dir, "identity.json"), 0o600))
	found, err := wal.Inspect(dir)
	require.NoError(t, err)
	require.NotNil(t, found.Corrupt)
}
