package wal_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file tests a directory's identity: the node's name, its random instance ID and its cluster's ID.

func TestNewDirectoryGetsAnIdentityAndKeepsIt(t *testing.T) {
	disk, dir := newDir(t, tinySegment)

	identity := dir.Identity()
	require.Equal(t, "node1", identity.Node)
	require.Regexp(t, "^[0-9a-f]{8}$", identity.Instance)
	require.Equal(t, raft.NodeID("node1."+identity.Instance), identity.NodeID())
	require.Empty(t, identity.Cluster)

	require.NoError(t, dir.Close())
	reopened := mustOpen(t, disk, tinySegment)

	require.Equal(t, identity, reopened.Identity())
}

// A node that has lost its disk has forgotten its votes, so other servers must not mistake it for its former self.
func TestWipedNodeGetsAnotherID(t *testing.T) {
	opt := options(tinySegment)
	original, err := wal.Open(newDisk(), dataDir, opt)
	require.NoError(t, err)

	wiped, err := wal.Open(newDisk(), dataDir, opt)

	require.NoError(t, err)
	require.NotEqual(t, original.Identity().NodeID(), wiped.Identity().NodeID())
}

func TestSetClusterIsDurableWhenItReturns(t *testing.T) {
	disk, dir := newDir(t, tinySegment)

	err := dir.SetCluster("3f2a", founding)

	require.NoError(t, err)
	identity := dir.Identity()
	require.Equal(t, "3f2a", identity.Cluster)
	require.True(t, identity.Founding)
	reopened, _ := crashAndReopen(t, disk, tinySegment)
	require.Equal(t, identity, reopened.Identity())
}

func TestSetClusterKeepsFailingAfterAnIOError(t *testing.T) {
	for _, op := range []simdisk.Op{
		simdisk.OpRemove, simdisk.OpCreate, simdisk.OpWrite, simdisk.OpSync, simdisk.OpRename, simdisk.OpSyncDir,
	} {
		t.Run(op.String(), func(t *testing.T) {
			disk, dir := newDir(t, tinySegment)
			disk.FailNext(op, errInjected)

			firstErr := dir.SetCluster("3f2a", notFounding)
			retryErr := dir.SetCluster("3f2a", notFounding)

			require.ErrorIs(t, firstErr, errInjected)
			require.Equal(t, firstErr, retryErr)
			require.Empty(t, dir.Identity().Cluster)
		})
	}
}

// forEachPowerCut runs a scenario on new disks, with each crash policy and seed. The scenario calls scheduleCut
// just before the action that it tests. The power then fails at the action's first disk operation, in the next run
// at the second operation, and so on until the scenario has no more operations.
func forEachPowerCut(scenario func(disk *simdisk.Disk, policy simdisk.CrashPolicy, scheduleCut func())) {
	for _, crash := range crashPolicies {
		for seed := range crash.seeds {
			for cutAt := 1; ; cutAt++ {
				disk := simdisk.New(seededRand(seed))
				setupOps := 0
				scenario(disk, crash.policy, func() {
					setupOps = disk.Ops()
					disk.CutPower(cutAt)
				})
				if disk.Ops() < setupOps+cutAt {
					break
				}
			}
		}
	}
}

// Once Open has returned, other servers may learn the instance ID, so the ID must never change again.
func TestIdentitySurvivesACrashOnceOpenHasReturned(t *testing.T) {
	forEachPowerCut(func(disk *simdisk.Disk, policy simdisk.CrashPolicy, scheduleCut func()) {
		// All three calls of Open share one random source, so an identity that is created again gets a different ID.
		opt := options(tinySegment)
		scheduleCut()
		first, firstErr := wal.Open(disk, dataDir, opt)
		disk.Crash(policy)

		second, err := wal.Open(disk, dataDir, opt)
		require.NoError(t, err)
		if firstErr == nil {
			require.Equal(t, first.Identity(), second.Identity())
		}

		mustSave(t, second, raft.Save{Term: 1})
		disk.Crash(simdisk.LoseUnsynced)
		third, err := wal.Open(disk, dataDir, opt)
		require.NoError(t, err)
		require.Equal(t, second.Identity(), third.Identity())
	})
}

func TestSetClusterIsAtomic(t *testing.T) {
	forEachPowerCut(func(disk *simdisk.Disk, policy simdisk.CrashPolicy, scheduleCut func()) {
		dir := mustOpen(t, disk, tinySegment)
		require.NoError(t, dir.SetCluster("old", founding))
		oldIdentity := dir.Identity()
		newIdentity := wal.Identity{Node: oldIdentity.Node, Instance: oldIdentity.Instance, Cluster: "new"}

		scheduleCut()
		err := dir.SetCluster("new", notFounding)
		disk.Crash(policy)

		recovered := mustOpen(t, disk, tinySegment).Identity()
		if err == nil {
			require.Equal(t, newIdentity, recovered)
		} else {
			require.Contains(t, []wal.Identity{oldIdentity, newIdentity}, recovered)
		}
		reopened, _ := crashAndReopen(t, disk, tinySegment)
		require.Equal(t, recovered, reopened.Identity(), "the recovered identity must be durable")
	})
}
