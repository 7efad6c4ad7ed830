package recovery

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"dbdb/cmd/dbdb/internal/replay"
	"dbdb/kvstore"
	"dbdb/kvstore/clockindex"
	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests single steps of a recovery, and interrupts one. The tests in recover_test.go run the whole command.

// Clients use log indexes as fencing tokens, so the new cluster must not reuse any. It usually jumps to clockindex.Now,
// the Unix time in microseconds.
func TestNextIndexWithClockBehind(t *testing.T) {
	r := recovery{Config: Config{Out: io.Discard}}
	last := 2 * raft.Index(clockindex.Now()) // An earlier recovery took its index from a clock that was far ahead.

	next := r.nextIndex(last)

	assert.Greater(t, next, last+1e9, "the index must still jump far beyond the last entry")
}

// survivorDisk returns the disk of node1, a learner in the two-node cluster 3f2a. Its log sets the key x at
// index 2.
func survivorDisk(t *testing.T, seed uint64) *simdisk.Disk {
	disk := simdisk.New(rand.New(rand.NewPCG(seed, 0)))
	dir, err := wal.Open(disk, "/data", wal.Options{Node: "node1", SegmentBytes: 4096})
	require.NoError(t, err)
	c := raft.Configuration{Version: raft.MaxVersion(), Members: []raft.Member{
		{ID: dir.Identity().NodeID(), Role: raft.Learner}, {ID: "node2.b", Role: raft.Voter},
	}}
	setX := kvstore.Operation{Op: kvstore.Set, Key: []byte("x"), Value: []byte("1"), TTL: 60}
	set, err := kvstore.Encode(kvstore.Command{Operations: []kvstore.Operation{setX}})
	require.NoError(t, err)
	require.NoError(t, dir.SetCluster("3f2a", false))
	require.NoError(t, dir.Log().Save(raft.Save{Term: 9, VotedFor: "node2.b", Entries: []raft.Entry{
		{Index: 1, Term: 1, Kind: raft.EntryConfiguration, Data: c.Encode()},
		{Index: 2, Term: 4, Kind: raft.EntryCommand, Data: set},
	}}))
	require.NoError(t, dir.Close())
	return disk
}

// A newer binary has raised the cluster version, and the operator has then gone back to this binary.
func TestDataOfANewerClusterVersionIsNotRecovered(t *testing.T) {
	disk := survivorDisk(t, 1)
	dir, err := wal.Open(disk, "/data", wal.Options{Node: "node1", SegmentBytes: 4096})
	require.NoError(t, err)
	raised := replay.Configuration(dir.Log().Restored())
	raised.Version++
	raise := raft.Entry{Index: 3, Term: 4, Kind: raft.EntryConfiguration, Data: raised.Encode()}
	require.NoError(t, dir.Log().Save(raft.Save{Term: 9, VotedFor: "node2.b", Entries: []raft.Entry{raise}}))
	require.NoError(t, dir.Close())
	r := recovery{Config: Config{DataDir: "/data", Out: io.Discard}}

	err = r.read(disk, "node1")

	assert.ErrorIs(t, err, raft.ErrNewerVersion)
	assert.ErrorContains(t, err, fmt.Sprint("/data has cluster version ", raised.Version))
}

func TestRecoveryWarnsOfACommandThatItSkips(t *testing.T) {
	disk := survivorDisk(t, 1)
	dir, err := wal.Open(disk, "/data", wal.Options{Node: "node1", SegmentBytes: 4096})
	require.NoError(t, err)
	malformed := raft.Entry{Index: 3, Term: 4, Kind: raft.EntryCommand, Data: []byte{1, 255}}
	require.NoError(t, dir.Log().Save(raft.Save{Term: 9, VotedFor: "node2.b", Entries: []raft.Entry{malformed}}))
	require.NoError(t, dir.Close())

	var out strings.Builder
	r := recovery{Config: Config{DataDir: "/data", Out: &out}}
	require.NoError(t, r.read(disk, ""))

	assert.Contains(t, out.String(), "index 3")
	assert.NotContains(t, out.String(), "index 2")
}

func notesOf(t *testing.T, disk *simdisk.Disk) wal.Notes {
	dir, err := wal.Open(disk, "/data", wal.Options{Node: "node1", ReadOnly: true})
	require.NoError(t, err)
	defer dir.Close()
	notes, err := dir.Notes()
	require.NoError(t, err)
	return notes
}

// The power fails at the first disk operation, then at the second, and so on until the recovery finishes.
// The policy decides which unsynced writes survive the crash.
func TestRecoverySurvivesACrashAtEveryDiskOperation(t *testing.T) {
	t.Parallel()
	begin := raft.Index(clockindex.Now())
	for policy := simdisk.LoseUnsynced; policy <= simdisk.KillProcess; policy++ {
		for step, finished := 1, false; !finished; step++ {
			t.Logf("policy %d, step %d", policy, step)
			disk := survivorDisk(t, uint64(step))
			r := recovery{Config: Config{DataDir: "/data", Out: io.Discard}}
			require.NoError(t, r.read(disk, ""))

			disk.CutPower(step)
			finished = r.rewrite(disk) == nil
			disk.Crash(policy)
			require.NoError(t, r.read(disk, ""))
			// The crash has left the old configuration, so the operator runs the recovery again.
			if !finished && len(r.before.Members) == 2 {
				require.NoError(t, r.rewrite(disk))
				require.NoError(t, r.read(disk, ""))
			}

			onlySurvivor := []raft.Member{{ID: r.self.ID, Role: raft.Voter, RaftAddr: ":0"}}
			require.Equal(t, raft.Configuration{Version: raft.MaxVersion(), Members: onlySurvivor}, r.before)
			require.NotEqual(t, "3f2a", r.cluster, "the recovered cluster must have a new ID")
			require.GreaterOrEqual(t, r.state.Snapshot.Index, begin)
			require.Contains(t, notesOf(t, disk).Replaces, "3f2a")
			x, _ := r.store.Entry("x")
			require.Equal(t, kvstore.Entry{Key: "x", Value: "1", Index: 2, TTL: 60}, x)
		}
	}
}
