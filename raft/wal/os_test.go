package wal_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"dbdb/raft"
	"dbdb/raft/wal"
)

// This file uses the real file system. It tests what the simulated disk cannot show, such as file locks, file modes,
// special files and concurrent use.

// newRealDir opens a new data directory on the real file system. The caller must close the directory.
func newRealDir(t *testing.T, segmentBytes int64) (dirPath string, dir *wal.Dir) {
	t.Helper()
	dirPath = filepath.Join(t.TempDir(), "node1")
	dir, err := wal.Open(wal.OS{}, dirPath, options(segmentBytes))
	require.NoError(t, err)
	return dirPath, dir
}

func TestDirectoryIsLockedUntilItIsClosed(t *testing.T) {
	dirPath, first := newRealDir(t, tinySegment)

	// A second Open fails, and names the process that holds the lock.
	_, err := wal.Open(wal.OS{}, dirPath, options(tinySegment))
	var locked *wal.LockedError
	require.ErrorAs(t, err, &locked)
	require.Equal(t, &wal.LockedError{Path: dirPath, PID: os.Getpid()}, locked)

	// The lock holds even if the lock file has no valid PID.
	require.NoError(t, os.WriteFile(filepath.Join(dirPath, "LOCK"), []byte("no number"), 0o600))
	_, err = wal.Open(wal.OS{}, dirPath, options(tinySegment))
	require.ErrorAs(t, err, &locked)
	require.Equal(t, &wal.LockedError{Path: dirPath, PID: 0}, locked)

	// Close releases the lock.
	require.NoError(t, first.Close())
	second, err := wal.Open(wal.OS{}, dirPath, options(tinySegment))
	require.NoError(t, err)
	require.NoError(t, second.Close())
}

func TestOpenRejectsAPathAtOrBelowARegularFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))

	for _, dirPath := range []string{file, filepath.Join(file, "node1")} {
		_, err := wal.Open(wal.OS{}, dirPath, options(tinySegment))

		require.ErrorAs(t, err, new(*wal.AccessError))
		require.ErrorContains(t, err, file)
	}
}

func TestNewSegmentHasItsFullSizeAndIsPrivate(t *testing.T) {
	const unalignedSize int64 = 3*mebibyte + 5

	dirPath, dir := newRealDir(t, unalignedSize)

	info, err := os.Stat(wal.SegmentPath(dirPath, 1))
	require.NoError(t, err)
	require.Equal(t, unalignedSize, info.Size())
	require.Equal(t, fs.FileMode(0o600), info.Mode())
	require.NoError(t, dir.Close())
}

// An AccessError tells the operator to fix the directory. A plain I/O error would suggest a failing disk.
func TestWrongTypeOfFileIsAnAccessError(t *testing.T) {
	namedPipe := func(name string) error { return unix.Mkfifo(name, 0o600) }
	emptyDirectory := func(name string) error { return os.Mkdir(name, 0o700) }
	nonEmptyDirectory := func(name string) error {
		if err := os.Mkdir(name, 0o700); err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(name, "file"), nil, 0o600)
	}

	for name, tc := range map[string]struct {
		file   string
		create func(name string) error
	}{
		"lock is a named pipe":              {file: "LOCK", create: namedPipe},
		"lock is a directory":               {file: "LOCK", create: emptyDirectory},
		"temporary segment is a directory":  {file: "wal/next.tmp", create: nonEmptyDirectory},
		"temporary snapshot is a directory": {file: "snapshots/own.tmp", create: nonEmptyDirectory},
	} {
		t.Run(name, func(t *testing.T) {
			dirPath, dir := newRealDir(t, tinySegment)
			require.NoError(t, dir.Close())
			filePath := filepath.Join(dirPath, tc.file)
			require.NoError(t, os.RemoveAll(filePath))
			require.NoError(t, tc.create(filePath))

			_, err := wal.Open(wal.OS{}, dirPath, options(tinySegment))

			require.ErrorAs(t, err, new(*wal.AccessError))
			require.ErrorContains(t, err, filePath)
		})
	}
}

func TestOSReportsAMissingDirectory(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing", "file")
	fsys := wal.OS{}

	errs := map[string]error{}
	_, errs["Open"] = fsys.Open(missing)
	_, errs["Create"] = fsys.Create(missing)
	_, errs["ReadDir"] = fsys.ReadDir(missing)
	_, errs["Lock"] = fsys.Lock(missing)
	errs["SyncDir"] = fsys.SyncDir(missing)
	errs["Rename"] = fsys.Rename(missing, missing+"2")
	errs["Remove"] = fsys.Remove(missing)

	for method, err := range errs {
		require.ErrorIs(t, err, fs.ErrNotExist, method)
	}
}

func TestOSCreateRejectsAnExistingFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	file, err := wal.OS{}.Create(name)
	require.NoError(t, err)

	_, err = wal.OS{}.Create(name)

	require.ErrorIs(t, err, fs.ErrExist)
	require.NoError(t, file.Close())
}

func TestOSFileFailsAfterClose(t *testing.T) {
	file, err := wal.OS{}.Create(filepath.Join(t.TempDir(), "file"))
	require.NoError(t, err)
	require.NoError(t, file.Close())

	_, sizeErr := file.Size()
	allocateErr := file.Allocate(200)
	syncErr := file.Sync()

	require.ErrorIs(t, sizeErr, fs.ErrClosed)
	require.Error(t, allocateErr)
	require.Error(t, syncErr)
}

// Nodes that start at the same time race to create the common parent of their directories.
func TestOSMkdirAllToleratesConcurrentCalls(t *testing.T) {
	const attempts, nodes = 100, 4
	for range attempts {
		parent := filepath.Join(t.TempDir(), "data")

		var group errgroup.Group
		for node := range nodes {
			dirPath := filepath.Join(parent, fmt.Sprint("node", node))
			group.Go(func() error { return wal.OS{}.MkdirAll(dirPath) })
		}

		require.NoError(t, group.Wait())
	}
}

func TestConcurrentSnapshotsAndSavesSucceedAndLeakNoFiles(t *testing.T) {
	const snapshots, entriesAfterSnapshot = 20, 2
	t.Chdir(t.TempDir())
	openBefore := countOpenFiles()
	dir := mustOpen(t, wal.OS{}, tinySegment)

	// Another goroutine writes snapshots, while this goroutine appends entries and installs the snapshots.
	written := make(chan raft.Snapshot, snapshots)
	var group errgroup.Group
	group.Go(func() error { return writeAndReadSnapshots(dir, snapshots, written) })
	var last raft.Index
	for snapshot := range written {
		for last < snapshot.Index+entriesAfterSnapshot {
			last++
			mustAppend(t, dir, entry{index: last, term: 1, size: 50})
		}
		mustSave(t, dir, raft.Save{Term: 1, Snapshot: snapshot})
	}
	require.NoError(t, group.Wait())
	require.NoError(t, dir.Close())

	dir = mustOpen(t, wal.OS{}, tinySegment)
	newest := snapshotAt(entry{index: snapshots, term: 1})
	require.Equal(t, dataFor(newest), mustLoad(t, dir, newest))

	// Close must also close the file of an unfinished transfer.
	require.NoError(t, dir.Snapshots().Receive(0, []byte("the first chunk")))
	require.NoError(t, dir.Close())
	require.Equal(t, openBefore, countOpenFiles())
}

// writeAndReadSnapshots writes a snapshot at each index up to last. It sends each snapshot on the channel, and then
// tries to read the snapshot as a leader would. It closes the channel when it returns.
func writeAndReadSnapshots(dir *wal.Dir, last raft.Index, written chan<- raft.Snapshot) error {
	defer close(written)
	for index := raft.Index(1); index <= last; index++ {
		snapshot := snapshotAt(entry{index: index, term: 1})
		if err := writeSnapshot(dir, snapshot); err != nil {
			return err
		}
		written <- snapshot

		// The read races with the installation, so the snapshot may not be published yet.
		_, _, err := dir.Snapshots().ReadAt(snapshot.Index, snapshot.Term, 0)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// countOpenFiles returns the number of files that this process has open, or 0 on a system without /proc.
func countOpenFiles() int {
	files, _ := os.ReadDir("/proc/self/fd")
	return len(files)
}
