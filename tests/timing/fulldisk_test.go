package timing

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/raft/wal"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit/simcluster"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests a follower that needs a snapshot, but cannot store even its first chunk.

// longestBackoff is the leader's longest pause between two attempts to send a snapshot.
const longestBackoff = 6500 * time.Millisecond

// fullDisk has no room for a new file while isFull is set.
type fullDisk struct {
	wal.FS
	isFull   atomic.Bool
	rejected atomic.Int32 // how many files it could not create
}

func (d *fullDisk) Create(name string) (wal.File, error) {
	if d.isFull.Load() {
		d.rejected.Add(1)
		return nil, syscall.ENOSPC
	}
	return d.FS.Create(name)
}

// withFullFollower runs a test once node3 has been unable to store the leader's snapshot for a minute.
func withFullFollower(t *testing.T, test func(*testing.T, *simcluster.Cluster, *fullDisk)) {
	const snapshotBytes = 4 << 10
	synctest.Test(t, func(t *testing.T) {
		var disk *fullDisk
		c := simcluster.New(t, 3, fastLinks, func(number int, config *dbdbtest.ServeConfig) {
			config.SnapshotBytes = snapshotBytes
			if number == 3 {
				disk = &fullDisk{FS: config.FS}
				config.FS = disk
			}
		})
		c.Kill(3)
		for range 10 {
			c.Timed(c.Leader, simcluster.Request{Method: "PUT", Path: "/v1/kv/x", Body: strings.Repeat("v", snapshotBytes)})
		}
		block(c, simnet.Drop, fromLeader(3)) // No chunk may arrive before the disk is full.
		c.Restart(3)
		time.Sleep(time.Second)
		disk.isFull.Store(true)
		c.Delays.Store(&fastLinks)
		time.Sleep(time.Minute)
		require.Positive(t, disk.rejected.Load())

		test(t, c, disk)
	})
}

func TestLeaderRarelyResendsToAFullFollower(t *testing.T) {
	withFullFollower(t, func(t *testing.T, _ *simcluster.Cluster, disk *fullDisk) {
		disk.rejected.Store(0)

		time.Sleep(time.Minute)

		assert.LessOrEqual(t, disk.rejected.Load(), int32(10))
	})
}

func TestFullFollowerIsNeverReady(t *testing.T) {
	withFullFollower(t, func(t *testing.T, c *simcluster.Cluster, _ *fullDisk) {
		for began := time.Now(); time.Since(began) < 2*longestBackoff; time.Sleep(100 * time.Millisecond) {
			require.ErrorContains(t, c.Readiness(3), "catching up")
		}
	})
}

func TestFullFollowerCatchesUpOnceItHasRoom(t *testing.T) {
	withFullFollower(t, func(t *testing.T, c *simcluster.Cluster, disk *fullDisk) {
		disk.isFull.Store(false)

		time.Sleep(longestBackoff + time.Second)

		assert.NoError(t, c.Readiness(3))
	})
}
