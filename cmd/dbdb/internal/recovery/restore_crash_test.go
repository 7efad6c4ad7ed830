package server

import (
	"io"
	"log/slog"
	"math/rand/v2"
	"testing"

	"dbdb/cmd/dbdb/internal/backup"
	"dbdb/cmd/dbdb/internal/clockindex"
	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file interrupts a restore. The tests of package main run the whole command.

var savedKey = kvstore.Entry{Key: "x", Value: "1", Index: 2, TTL: 60}

// restoreTo restores a backup of savedKey into /data.
func restoreTo(disk *simdisk.Disk) error {
	r := restoration{
		RecoverConfig: RecoverConfig{DataDir: "/data", NodeID: "node1", Out: io.Discard},
		marker:        backup.Marker{Since: "3f2a-2"},
		store:         kvstore.NewWith([]kvstore.Entry{savedKey}),
		segmentBytes:  4096,
	}
	return r.write(disk)
}

// interruptEverywhere cuts the power at the first disk operation of a restore, then at the second, and so on until
// the restore finishes. The policy decides which unsynced writes survive the crash.
func interruptEverywhere(t *testing.T, check func(disk *simdisk.Disk)) {
	for policy := simdisk.LoseUnsynced; policy <= simdisk.KillProcess; policy++ {
		for step, finished := 1, false; !finished; step++ {
			t.Logf("policy %d, step %d", policy, step)
			disk := simdisk.New(rand.New(rand.NewPCG(uint64(step), 0)))
			disk.CutPower(step)
			finished = restoreTo(disk) == nil
			disk.Crash(policy)
			check(disk)
		}
	}
}

// requireRestored requires /data to hold a cluster of one voter, with savedKey and a high index.
func requireRestored(t *testing.T, disk *simdisk.Disk) {
	r := recovery{RecoverConfig: RecoverConfig{DataDir: "/data", Out: io.Discard}}
	require.NoError(t, r.read(disk, "node1"))
	require.Equal(t, []raft.Member{r.self}, r.before.Members)
	require.Equal(t, raft.Voter, r.self.Role)
	require.Greater(t, r.state.Snapshot.Index, clockindex.Now()/2)
	x, _ := r.store.Entry("x")
	require.Equal(t, savedKey, x)
}

func TestRestoreCanBeRepeatedAfterACrashAtEveryDiskOperation(t *testing.T) {
	t.Parallel()
	interruptEverywhere(t, func(disk *simdisk.Disk) {
		require.NoError(t, restoreTo(disk))

		requireRestored(t, disk)
	})
}

// A supervisor may start the node before the operator repeats the restore.
func TestBootstrapFoundsNoClusterOnAnInterruptedRestore(t *testing.T) {
	t.Parallel()
	interruptEverywhere(t, func(disk *simdisk.Disk) {
		snapshotFiles, _ := disk.ReadDir("/data/snapshots")
		dir, err := wal.Open(disk, "/data", wal.Options{Node: "node1", SegmentBytes: 4096})
		require.NoError(t, err)
		if dir.Identity().Cluster == "" {
			require.Empty(t, snapshotFiles, "only a restore that has not begun may leave an empty node")
			require.NoError(t, dir.Close())
			return
		}
		cfg := Config{NodeID: "node1", Bootstrap: true}.withDefaults()
		s := &server{cfg: cfg, log: slog.New(slog.DiscardHandler), backend: newBackend(cfg), identity: dir.Identity}

		log, err := s.ensureMember(t.Context(), dir)

		require.NoError(t, err)
		require.NoError(t, dir.Close())
		if canLead := len(configurationOf(log).Members) > 0; canLead {
			requireRestored(t, disk)
		}
	})
}

func TestRestoreKeepsALogThatAppearsAfterThePlan(t *testing.T) {
	disk := survivorDisk(t, 1)

	err := restoreTo(disk)

	assert.ErrorIs(t, err, ErrData)
	assert.ErrorContains(t, err, "holds a log of node1")
}

func TestRestoreForgetsTheTermOfANodeThatHadBegunToJoin(t *testing.T) {
	disk := simdisk.New(rand.New(rand.NewPCG(1, 0)))
	dir, err := wal.Open(disk, "/data", wal.Options{Node: "node1", SegmentBytes: 4096})
	require.NoError(t, err)
	require.NoError(t, dir.SetCluster("3f2a", false))
	require.NoError(t, dir.Log().Save(raft.Save{Term: 9, VotedFor: "node2.b"}))
	require.NoError(t, dir.Close())

	require.NoError(t, restoreTo(disk))

	requireRestored(t, disk)
}
