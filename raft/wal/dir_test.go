package wal_test

import (
	"io/fs"
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

func TestNewDirectoryGetsAnIdentityThatStays(t *testing.T) {
	disk, d := newLog(t, tiny)
	require.Equal(t, "node1", d.Identity().Node)
	require.Regexp(t, "^[0-9a-f]{8}$", d.Identity().Instance)
	require.Equal(t, raft.NodeID("node1."+d.Identity().Instance), d.Identity().NodeID())
	require.Empty(t, d.Identity().Cluster)
	require.NoError(t, d.Close())
	require.Equal(t, d.Identity(), mustOpen(t, disk, tiny).Identity())
}

func TestWipedNodeGetsAnotherID(t *testing.T) {
	opt := options(tiny)
	one, err := wal.Open(simdisk.New(scripted()), dataDir, opt)
	require.NoError(t, err)
	two, err := wal.Open(simdisk.New(scripted()), dataDir, opt)
	require.NoError(t, err)
	require.NotEqual(t, one.Identity().NodeID(), two.Identity().NodeID())
}

func TestDirectoryOfAnotherNodeIsRefused(t *testing.T) {
	disk, d := newLog(t, tiny)
	require.NoError(t, d.Close())
	opt := options(tiny)
	opt.Node = "node2"
	_, err := wal.Open(disk, dataDir, opt)
	var mismatch *wal.MismatchError
	require.ErrorAs(t, err, &mismatch)
	require.Equal(t, &wal.MismatchError{Path: dataDir, Have: "node1", Want: "node2"}, mismatch)
	mustOpen(t, disk, tiny)
}

func TestNodeWithoutANameIsRefused(t *testing.T) {
	for _, name := range []string{"", string(make([]byte, 64))} {
		_, err := wal.Open(simdisk.New(scripted()), dataDir, wal.Options{Node: name})
		require.Error(t, err)
	}
}

func TestSetClusterIsDurableWhenItReturns(t *testing.T) {
	disk, d := newLog(t, tiny)
	require.NoError(t, d.SetCluster("3f2a", true))
	want := d.Identity()
	require.Equal(t, "3f2a", want.Cluster)
	require.True(t, want.Founding)
	d, _ = restart(t, disk, tiny)
	require.Equal(t, want, d.Identity())
}

func TestFailedSetClusterIsTheLastOne(t *testing.T) {
	for _, op := range []simdisk.Op{simdisk.OpRemove, simdisk.OpCreate, simdisk.OpWrite, simdisk.OpSync, simdisk.OpRename, simdisk.OpSyncDir} {
		disk, d := newLog(t, tiny)
		disk.FailNext(op, errBroken)
		err := d.SetCluster("3f2a", false)
		require.ErrorIs(t, err, errBroken, "%v", op)
		require.Equal(t, err, d.SetCluster("3f2a", false))
		require.Empty(t, d.Identity().Cluster)
	}
}

func TestFilesOfAnInterruptedReplacementDoNotMatter(t *testing.T) {
	disk, d := newLog(t, tiny)
	require.NoError(t, d.Close())
	disk.WriteFile(path.Join(dataDir, "identity.json.tmp"), []byte("{"))
	disk.WriteFile(path.Join(dataDir, "wal/next.tmp"), []byte("dbdb"))
	d = mustOpen(t, disk, tiny)
	require.NoError(t, d.SetCluster("3f2a", false))
	save(t, d, several(20).saves...)
}

// cmd/dbdb prints these errors as they are.
func TestErrorsAreOneLineWithTheFile(t *testing.T) {
	for want, err := range map[string]error{
		"data directory ./data/node1 is in use by another dbdb (pid 4242)":                     &wal.LockedError{Path: "./data/node1", PID: 4242},
		"data directory ./data/node1 is in use by another dbdb":                                &wal.LockedError{Path: "./data/node1"},
		`data directory ./data/node1 holds the data of "node1", not "node2"`:                   &wal.MismatchError{Path: "./data/node1", Have: "node1", Want: "node2"},
		"data/identity.json has format 7, which this version of dbdb does not support":         &wal.FormatError{File: "data/identity.json", Version: 7},
		"data/wal/0000000000000001.wal is corrupt at offset 512: the frame's checksum differs": &wal.CorruptError{File: "data/wal/0000000000000001.wal", Offset: 512, What: "the frame's checksum differs"},
		"cannot use data directory data: permission denied":                                    &wal.AccessError{Path: "data", Err: fs.ErrPermission},
	} {
		assert.EqualError(t, err, want)
	}
	require.ErrorIs(t, &wal.AccessError{Err: fs.ErrPermission}, fs.ErrPermission)
}
