package wal_test

import (
	"fmt"
	"io/fs"
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file tests which data directories Open accepts, and the errors with which it rejects the others.

func TestOpenRejectsTheDirectoryOfAnotherNode(t *testing.T) {
	disk, dir := newDir(t, tinySegment)
	require.NoError(t, dir.Close())
	otherNode := options(tinySegment)
	otherNode.Node = "node2"

	_, err := wal.Open(disk, dataDir, otherNode)

	var mismatch *wal.MismatchError
	require.ErrorAs(t, err, &mismatch)
	require.Equal(t, &wal.MismatchError{Path: dataDir, Have: "node1", Want: "node2"}, mismatch)
	mustOpen(t, disk, tinySegment) // The directory's own node can still open it.
}

func TestOpenRejectsAnEmptyOrOverlongNodeName(t *testing.T) {
	const maxNameBytes = 63
	for _, name := range []string{"", string(make([]byte, maxNameBytes+1))} {
		_, err := wal.Open(newDisk(), dataDir, wal.Options{Node: name})

		require.Error(t, err, "a name of %d bytes", len(name))
	}
}

func TestOpenReportsMissingPermissionAsAnAccessError(t *testing.T) {
	disk := newDisk()
	disk.FailNext(simdisk.OpLock, fs.ErrPermission)

	_, err := wal.Open(disk, dataDir, options(tinySegment))

	require.ErrorAs(t, err, new(*wal.AccessError))
	require.ErrorIs(t, err, fs.ErrPermission)
}

func TestUnknownFormatIsAFormatError(t *testing.T) {
	const futureFormat = 7
	for _, name := range []string{wal.SegmentPath(dataDir, 1), snapshotPath(sampleSnapshot), identityPath} {
		t.Run(path.Base(name), func(t *testing.T) {
			disk := diskWithSnapshot(t, sampleSnapshot, dataFor(sampleSnapshot))
			file := readFile(t, disk, name)
			if name == identityPath {
				file = fmt.Appendf(nil, `{"format":%d,"future":true}`, futureFormat)
			} else {
				wal.SetHeaderField(file, wal.AtFormat, futureFormat)
			}
			disk.WriteFile(name, file)

			_, _, err := restartAndLoad(disk)

			var formatErr *wal.FormatError
			require.ErrorAs(t, err, &formatErr)
			require.Equal(t, &wal.FormatError{File: name, Version: futureFormat}, formatErr)
		})
	}
}

func TestOpenDoesNotReportAReadErrorAsCorruption(t *testing.T) {
	complete := diskWithWorkload(t, workloadOfLength(10), tinySegment)
	// A crash during the creation of a directory can leave an empty segment without an identity.
	unfinished := diskWithWorkload(t, newWorkload(), tinySegment)
	unfinished.RemoveFile(identityPath)

	for name, original := range map[string]*simdisk.Disk{"complete": complete, "unfinished": unfinished} {
		t.Run(name, func(t *testing.T) {
			// Each read fails in turn, until Open finishes before the fault.
			for goodReads := 0; ; goodReads++ {
				disk := cloneDisk(original)
				disk.FailLater(simdisk.OpRead, goodReads, errInjected)

				_, err := wal.Open(disk, dataDir, options(tinySegment))

				if err == nil {
					require.Greater(t, goodReads, 10, "Open needs more reads, so it must have ignored the error")
					break
				}
				require.ErrorIs(t, err, errInjected)
				require.NotErrorAs(t, err, new(*wal.CorruptError))
			}
		})
	}
}

func TestLeftoverTemporaryFilesDoNotBlockLaterWrites(t *testing.T) {
	disk, dir := newDir(t, tinySegment)
	require.NoError(t, dir.Close())
	disk.WriteFile(path.Join(dataDir, "identity.json.tmp"), []byte("{"))
	disk.WriteFile(path.Join(dataDir, "wal/next.tmp"), []byte("dbdb"))

	dir = mustOpen(t, disk, tinySegment)

	// SetCluster needs the name identity.json.tmp. The Saves make the WAL roll, which needs the name next.tmp.
	require.NoError(t, dir.SetCluster("3f2a", notFounding))
	mustSave(t, dir, workloadOfLength(20).saves...)
}

func TestOpenIgnoresAndKeepsUnrelatedFiles(t *testing.T) {
	disk := diskWithSnapshot(t, sampleSnapshot, dataFor(sampleSnapshot))
	unrelated := []string{
		"snapshots/notes",
		"snapshots/7-3.snapshot",
		"snapshots/0000000000000009-0000000000000003.snapshot.bak",
		"wal/notes",
		"wal/2.wal",
		"wal/0000000000000002.wal.bak",
		"wal/000000000000000A.wal", // A segment's name is in lower case.
	}
	for _, name := range unrelated {
		disk.WriteFile(path.Join(dataDir, name), []byte("x"))
	}

	dir := mustOpen(t, disk, largeSegment)

	require.Equal(t, sampleSnapshot, dir.Log().Restored().Snapshot)
	for _, name := range unrelated {
		require.Contains(t, disk.Files(), path.Join(dataDir, name))
	}
}

// cmd/dbdb shows these messages to the operator unchanged.
func TestErrorMessagesAreOneLineAndNameThePath(t *testing.T) {
	for _, tc := range []struct {
		err  error
		want string
	}{
		{
			err:  &wal.LockedError{Path: "./data/node1", PID: 4242},
			want: "data directory ./data/node1 is in use by another dbdb (pid 4242)",
		},
		{
			err:  &wal.LockedError{Path: "./data/node1"},
			want: "data directory ./data/node1 is in use by another dbdb",
		},
		{
			err:  &wal.MismatchError{Path: "./data/node1", Have: "node1", Want: "node2"},
			want: `data directory ./data/node1 holds the data of "node1", not "node2"`,
		},
		{
			err:  &wal.FormatError{File: "data/identity.json", Version: 7},
			want: "data/identity.json has format 7, which this version of dbdb does not support",
		},
		{
			err: &wal.CorruptError{
				File: "data/wal/0000000000000001.wal", Offset: 512, What: "the frame's checksum differs",
			},
			want: "data/wal/0000000000000001.wal is corrupt at offset 512: the frame's checksum differs",
		},
		{
			err:  &wal.AccessError{Path: "data", Err: fs.ErrPermission},
			want: "cannot use data directory data: permission denied",
		},
	} {
		assert.EqualError(t, tc.err, tc.want)
	}
}

func TestAccessErrorWrapsItsCause(t *testing.T) {
	require.ErrorIs(t, &wal.AccessError{Err: fs.ErrPermission}, fs.ErrPermission)
}
