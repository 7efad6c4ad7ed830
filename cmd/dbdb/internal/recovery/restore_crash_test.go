package recovery

import (
	"context"
	"io"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/internal/backup"
	"dbdb/cmd/dbdb/internal/replay"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/kvstore"
	"dbdb/kvstore/clockindex"
	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file interrupts a restore. The tests in restore_test.go run the whole command.

var savedKey = kvstore.Entry{Key: "x", Value: "1", Index: 2, TTL: 60}

// restoreTo restores a backup of savedKey into /data.
func restoreTo(disk *simdisk.Disk) error {
	r := restoration{
		Config:       Config{DataDir: "/data", NodeID: "node1", Out: io.Discard},
		marker:       backup.Marker{Since: "3f2a-2"},
		store:        kvstore.NewWith([]kvstore.Entry{savedKey}),
		segmentBytes: 4096,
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
	r := recovery{Config: Config{DataDir: "/data", Out: io.Discard}}
	require.NoError(t, r.read(disk, "node1"))
	require.Equal(t, []raft.Member{r.self}, r.before.Members)
	require.Equal(t, raft.Voter, r.self.Role)
	require.Greater(t, r.state.Snapshot.Index, raft.Index(clockindex.Now())/2)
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
		hasBegun := dir.Identity().Cluster != ""
		require.NoError(t, dir.Close())
		if !hasBegun {
			require.Empty(t, snapshotFiles, "only a restore that has not begun may leave an empty node")
			return
		}

		runWithBootstrap(t, disk)

		dir, err = wal.Open(disk, "/data", wal.Options{Node: "node1", ReadOnly: true})
		require.NoError(t, err)
		canLead := len(replay.Configuration(dir.Log().Restored()).Members) > 0
		require.NoError(t, dir.Close())
		if canLead {
			requireRestored(t, disk)
		}
	})
}

// runWithBootstrap runs node1 on the disk, for long enough that an empty node would create a cluster.
func runWithBootstrap(t *testing.T, disk *simdisk.Disk) {
	synctest.Test(t, func(t *testing.T) {
		process := testkit.NewNetwork(t).Start(simnet.Host(1))
		ctx, stop := context.WithTimeout(t.Context(), 5*time.Second)
		defer stop()
		err := server.Run(ctx, server.Config{
			NodeID: "node1", DataDir: "/data", Bootstrap: true, SnapshotBytes: 64 << 10,
			Bind: simnet.Host(1).String(), RaftPort: 2221, HTTPPort: 8221,
			Listen: process.Listen, Dial: process.Dial, FS: disk, Logger: slog.New(slog.DiscardHandler),
		})
		require.NoError(t, err)
	})
}

func TestRestoreKeepsALogThatAppearsAfterThePlan(t *testing.T) {
	disk := survivorDisk(t, 1)

	err := restoreTo(disk)

	assert.ErrorIs(t, err, server.ErrData)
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
