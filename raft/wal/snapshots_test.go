package wal_test

import (
	"bytes"
	"errors"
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

const mebibyte = 1 << 20

// pieces is a state that is written in pieces of a size, and perhaps ignores errors or fails at
// the end.
type pieces struct {
	data          contents
	size          int
	ignoresErrors bool
	err           error
}

func (s pieces) WriteTo(w io.Writer) (n int64, err error) {
	for piece := range slices.Chunk(s.data, s.size) {
		if _, err := w.Write(piece); err != nil && !s.ignoresErrors {
			return n, err
		}
		n += int64(len(piece))
	}
	return n, s.err
}

func TestSnapshotOfAnySizeComesBack(t *testing.T) {
	m := snapshotOf(7, 3)
	for _, size := range []int{0, 1, 64<<10 - 1, 64 << 10, 64<<10 + 1, 128 << 10, 300_000} {
		disk := putInForce(t, m, pieces{data: varied(size), size: 999})
		require.True(t, bytes.Equal(fileOf(t, m, varied(size)), read(t, disk, snapshotPath(m))), "the same state gives the same file")
		d := mustOpen(t, disk, large)
		require.Equal(t, m, d.Log().Restored().Snapshot)
		var state []byte
		require.NoError(t, d.Snapshots().Load(m, into(&state)))
		require.True(t, bytes.Equal(varied(size), state), "%d bytes", size)
	}
}

func TestLargestConfigurationFits(t *testing.T) {
	m := snapshotOf(7, 3)
	m.Configuration.Members = nil
	for k := range raft.MaxMembers {
		id := fmt.Sprintf("%03d%0*d", k, raft.MaxNodeIDBytes-3, 0)
		addr := fmt.Sprintf("%0*d", raft.MaxAddrBytes, k)
		m.Configuration.Members = append(m.Configuration.Members, raft.Member{ID: raft.NodeID(id), Role: raft.Voter, RaftAddr: addr, HTTPAddr: addr})
	}
	require.Equal(t, m, mustOpen(t, putInForce(t, m, stateOf(m)), large).Log().Restored().Snapshot)
}

func TestSnapshotThatCouldNotBeReadIsNotWritten(t *testing.T) {
	for name, change := range map[string]func(*raft.Snapshot){
		"no index":                          func(m *raft.Snapshot) { m.Index = 0 },
		"no term":                           func(m *raft.Snapshot) { m.Term = 0 },
		"index beyond any":                  func(m *raft.Snapshot) { m.Index = 1 << 63 },
		"term beyond any":                   func(m *raft.Snapshot) { m.Term = 1 << 63 },
		"configuration from after its time": func(m *raft.Snapshot) { m.ConfigurationIndex = 8 },
		"no members":                        func(m *raft.Snapshot) { m.Configuration = raft.Configuration{} },
	} {
		disk, d := newLog(t, large)
		m := snapshotOf(7, 3)
		change(&m)
		require.Error(t, makeOwn(d, m), name)
		require.Empty(t, filesIn(disk, "snapshots", ""), name)
	}
}

func TestLargeSnapshotIsSyncedAsItIsWritten(t *testing.T) {
	disk, d := newLog(t, large)
	m := snapshotOf(7, 3)
	disk.FailLater(simdisk.OpSync, 2, errBroken)
	require.ErrorIs(t, d.Snapshots().Write(m, varied(9*mebibyte)), errBroken)
	disk.FailLater(simdisk.OpSync, 3, errBroken)
	require.NoError(t, d.Snapshots().Write(m, varied(9*mebibyte)))

	disk.FailLater(simdisk.OpSync, 1, errBroken)
	var failed error
	for off := 0; failed == nil; off += mebibyte {
		require.Less(t, off, 9*mebibyte)
		failed = d.Snapshots().Receive(uint64(off), make([]byte, mebibyte))
	}
	require.ErrorIs(t, failed, errBroken)
}

func TestSnapshotThatCannotBeWrittenCostsNothingElse(t *testing.T) {
	m := snapshotOf(4, 1)
	for name, fail := range map[string]func(*simdisk.Disk){
		"create":  func(d *simdisk.Disk) { d.FailNext(simdisk.OpCreate, errBroken) },
		"write":   func(d *simdisk.Disk) { d.FailLater(simdisk.OpWrite, 2, errBroken) },
		"header":  func(d *simdisk.Disk) { d.FailNext(simdisk.OpWrite, errBroken) },
		"sync":    func(d *simdisk.Disk) { d.FailNext(simdisk.OpSync, errBroken) },
		"rename":  func(d *simdisk.Disk) { d.FailNext(simdisk.OpRename, errBroken) },
		"syncdir": func(d *simdisk.Disk) { d.FailNext(simdisk.OpSyncDir, errBroken) },
		"short":   func(d *simdisk.Disk) { d.ShortWrite(9, errBroken) },
		"remove":  func(d *simdisk.Disk) { d.FailNext(simdisk.OpRemove, errBroken) },
	} {
		for from, try := range map[string]func(d *wal.Dir) error{
			"own": func(d *wal.Dir) error { return makeOwn(d, m) },
			"received": func(d *wal.Dir) error {
				_, _, err := receive(d, fileOf(t, m, stateOf(m)), 300)
				return err
			},
		} {
			t.Run(name+", "+from, func(t *testing.T) {
				disk, d := grown(t, 5)
				fail(disk)
				require.ErrorIs(t, try(d), errBroken)
				save(t, d, raft.Save{Term: 1, Entries: []raft.Entry{entry(6, 1, 5)}})
				require.NoError(t, try(d))
				save(t, d, raft.Save{Term: 1, Snapshot: m})
				d, r := restart(t, disk, tiny)
				require.Equal(t, m, r.Snapshot)
				require.Equal(t, raft.Index(6), lastIndex(r))
				requireLoads(t, d, m)
			})
		}
	}
}

// A file that failed may be what fills the disk.
func TestFailedSnapshotLeavesNoFile(t *testing.T) {
	disk, d := newLog(t, large)
	m := snapshotOf(4, 1)
	require.ErrorIs(t, d.Snapshots().Write(m, pieces{varied(10), 5, false, errBroken}), errBroken)
	require.Empty(t, filesIn(disk, "snapshots", ""))
	disk.FailLater(simdisk.OpWrite, 2, errBroken)
	require.ErrorIs(t, d.Snapshots().Write(m, pieces{varied(200_000), 1000, true, nil}), errBroken, "although the state ignores it")
	require.Empty(t, filesIn(disk, "snapshots", ""))
}

func TestSnapshotTravelsInChunks(t *testing.T) {
	m, state := snapshotOf(7, 3), varied(2*mebibyte+500)
	from := mustOpen(t, putInForce(t, m, state), large)
	_, to := newLog(t, large)
	for offset, chunks := uint64(0), 1; ; chunks++ {
		chunk, size, err := from.Snapshots().ReadAt(m.Index, m.Term, offset)
		require.NoError(t, err)
		require.LessOrEqual(t, len(chunk), raft.MaxChunkBytes)
		require.NoError(t, to.Snapshots().Receive(offset, chunk))
		offset += uint64(len(chunk))
		if offset == size {
			require.Equal(t, 3, chunks)
			break
		}
	}
	var got []byte
	received, err := to.Snapshots().Received(into(&got))
	require.NoError(t, err)
	require.Equal(t, m, received)
	require.True(t, bytes.Equal(state, got))
	_, _, err = from.Snapshots().ReadAt(m.Index, m.Term, 99*mebibyte)
	require.ErrorContains(t, err, "offset")
}

func TestChunksArriveInOrderOrBeginAgainAtZero(t *testing.T) {
	m := snapshotOf(7, 3)
	file := fileOf(t, m, stateOf(m))
	disk, d := newLog(t, large)
	require.Error(t, d.Snapshots().Receive(5, file[5:9]), "nothing was begun")
	require.NoError(t, d.Snapshots().Receive(0, []byte("another snapshot")))
	require.NoError(t, d.Snapshots().Receive(0, file[:100]))
	require.Error(t, d.Snapshots().Receive(99, file[99:200]), "again")
	require.Error(t, d.Snapshots().Receive(101, file[101:200]), "a hole")
	require.NoError(t, d.Snapshots().Receive(100, file[100:]))
	var state []byte
	got, err := d.Snapshots().Received(into(&state))
	require.NoError(t, err)
	require.Equal(t, m, got)
	require.Equal(t, stateOf(m), contents(state))
	_, err = d.Snapshots().Received(into(&state))
	require.ErrorContains(t, err, "no snapshot was being received")

	require.NoError(t, d.Snapshots().Receive(0, file[:100]))
	require.NoError(t, d.Close())
	d = mustOpen(t, disk, large)
	require.Empty(t, filesIn(disk, "snapshots", ""))
	require.Error(t, d.Snapshots().Receive(100, file[100:]), "after a restart")
}

// What a leader sends must not look like damage to what is stored here.
func TestDamagedFileFromALeaderCostsOnlyItself(t *testing.T) {
	m := snapshotOf(7, 3)
	good, configuration := fileOf(t, m, stateOf(m)), m.Configuration.Encode()
	changed := func(change func(b []byte)) []byte {
		b := bytes.Clone(good)
		change(b)
		return b
	}
	for name, bad := range map[string][]byte{
		"flipped bit":       changed(func(b []byte) { b[len(b)-20] ^= 1 }),
		"cut":               good[:len(good)-1],
		"longer":            append(bytes.Clone(good), 0),
		"unknown format":    changed(func(b []byte) { wal.SetHeader(b, wal.AtFormat, 7) }),
		"nothing":           {},
		"no snapshot":       []byte("no snapshot at all"),
		"no configuration":  wal.SnapshotOf(0, m),
		"wrong total":       wal.SnapshotOf(4, m, configuration, []byte("state")),
		"block too large":   wal.SnapshotOf(64<<10+1, m, configuration, make([]byte, 64<<10+1)),
		"bad configuration": wal.SnapshotOf(0, m, []byte{1, 2}),
		"no index":          wal.SnapshotOf(0, raft.Snapshot{Term: 1}, configuration),
	} {
		t.Run(name, func(t *testing.T) {
			disk, d := newLog(t, large)
			require.NoError(t, d.Snapshots().Receive(0, bad))
			_, err := d.Snapshots().Received(into(new([]byte)))
			require.ErrorContains(t, err, "cannot be used")
			var corrupt *wal.CorruptError
			require.False(t, errors.As(err, &corrupt))
			require.Empty(t, filesIn(disk, "snapshots", ""))
			_, _, err = receive(d, good, 100)
			require.NoError(t, err)
		})
	}
}

func TestLoadThatFailsOrStopsEarly(t *testing.T) {
	m, state := snapshotOf(7, 3), varied(200_000)
	disk := putInForce(t, m, state)
	d := mustOpen(t, disk, large)
	refuse := func(io.Reader) error { return errBroken }
	nothing := func(io.Reader) error { return nil }
	require.ErrorIs(t, d.Snapshots().Load(m, refuse), errBroken)
	require.NoError(t, d.Snapshots().Load(m, nothing))

	var corrupt *wal.CorruptError
	disk.Corrupt(snapshotPath(m), int64(len(state)), 1)
	require.ErrorAs(t, d.Snapshots().Load(m, nothing), &corrupt, "what load did not read is verified, too")
	require.ErrorAs(t, d.Snapshots().Load(m, refuse), &corrupt, "the damage may be why load failed")
}

func TestReadErrorIsNotTakenForADamagedSnapshot(t *testing.T) {
	m := snapshotOf(7, 3)
	disk := putInForce(t, m, stateOf(m))
	d := mustOpen(t, disk, large)
	for n := 0; ; n++ {
		disk.FailLater(simdisk.OpRead, n, errBroken)
		err := d.Snapshots().Load(m, into(new([]byte)))
		if err == nil {
			require.Greater(t, n, 5)
			break
		}
		require.ErrorIs(t, err, errBroken)
		var corrupt *wal.CorruptError
		require.False(t, errors.As(err, &corrupt))
	}
}

func TestOtherFilesAreLeftAlone(t *testing.T) {
	m := snapshotOf(7, 3)
	disk := putInForce(t, m, stateOf(m))
	others := []string{
		"snapshots/notes", "snapshots/7-3.snapshot", "snapshots/0000000000000009-0000000000000003.snapshot.bak",
		"wal/notes", "wal/2.wal", "wal/0000000000000002.wal.bak", "wal/000000000000000A.wal",
	}
	for _, name := range others {
		disk.WriteFile(path.Join(dataDir, name), []byte("x"))
	}
	require.Equal(t, m, mustOpen(t, disk, large).Log().Restored().Snapshot)
	for _, name := range others {
		require.Contains(t, disk.Files(), path.Join(dataDir, name))
	}
}

// A Save may name a snapshot as soon as Write or Received has returned.
func TestCompleteSnapshotIsDurableBeforeItsSave(t *testing.T) {
	own, received := snapshotOf(4, 1), snapshotOf(9, 2)
	state := varied(200_000)
	disk, d := newLog(t, large)
	require.NoError(t, d.Snapshots().Write(own, state))
	_, _, err := receive(d, fileOf(t, received, state), 1000)
	require.NoError(t, err)
	disk.Crash(simdisk.LoseUnsynced)
	names := filesIn(disk, "snapshots", ".complete")
	require.Len(t, names, 2)
	require.True(t, bytes.Equal(fileOf(t, own, state), read(t, disk, names[0])))
	require.True(t, bytes.Equal(fileOf(t, received, state), read(t, disk, names[1])))
}

func TestCorruptReceivedSnapshotNamesTheLeadersFile(t *testing.T) {
	file := fileOf(t, snapshotOf(5, 1), varied(1000))
	file[len(file)-500] ^= 1
	_, d := newLog(t, tiny)
	_, _, err := receive(d, file, 100)
	require.Regexp(t, `leader.* snapshots/ .*corrupt.* transfer`, err)
}
