package server_test

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests combine the lowest --snapshot-after with a much larger store. The threshold, which is how much
// the log grows between snapshots, must then rise with the size of the store. So must the WAL segments and
// the retained log.

const (
	lowestThreshold = 4 << 10
	largeStoreBytes = 1000 << 10
	// fewWrites of 1 KiB exceed lowestThreshold many times, but are only a twentieth of a large store.
	fewWrites = 50
)

// snapshottingCluster counts the snapshots of all its nodes.
type snapshottingCluster struct {
	testCluster
	taken, installed atomic.Int64
}

func newSnapshottingCluster(t *testing.T, size int) *snapshottingCluster {
	c := &snapshottingCluster{}
	c.testCluster = newCluster(t, size, func(cfg *server.Config) {
		cfg.SnapshotBytes = lowestThreshold
		cfg.Tracer = func(e raft.Event) {
			switch e.Rule {
			case raft.RuleSnapshotTaken:
				c.taken.Add(1)
			case raft.RuleSnapshotInstalled:
				c.installed.Add(1)
			}
		}
	})
	return c
}

// overwrite sets a key count times through the leader, and waits for the snapshots that follow.
func (c *snapshottingCluster) overwrite(key string, count, valueBytes int) {
	db := c.clientOf(c.Leader())
	for range count {
		_, err := db.Set(c.t.Context(), key, strings.Repeat("x", valueBytes))
		require.NoError(c.t, err)
	}
	time.Sleep(time.Second)
}

func (c *snapshottingCluster) writeLargeValue()     { c.overwrite("large", 1, largeStoreBytes) }
func (c *snapshottingCluster) writeFewSmallValues() { c.overwrite("small", fewWrites, 1<<10) }

// catchUp starts a stopped node, and gives it the time to get what it has missed.
func catchUp(n *dbdbtest.Node) {
	n.Start()
	time.Sleep(5 * time.Second)
}

func TestLargeStoreHasFewSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSnapshottingCluster(t, 1)
		c.writeLargeValue()
		c.writeFewSmallValues()

		segments, err := filepath.Glob(filepath.Join(c.Nodes[0].Dir, "wal", "*.wal"))
		require.NoError(t, err)
		assert.NotEmpty(t, segments)
		assert.Less(t, len(segments), 5, "the segment size must grow with the store")
	})
}

func TestFollowerThatMissedLittleOfALargeStoreNeedsNoSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSnapshottingCluster(t, 3)
		c.writeLargeValue()
		leader, successor, lagging := c.Nodes[0], c.Nodes[1], c.Nodes[2]
		require.Equal(t, leader, c.Leader())

		// Repeat until the successor takes a snapshot while the lagging node is stopped. A leader would
		// postpone its snapshot for that node, but the successor is still a follower, and does not know that
		// the node lags.
		before := successor.Status().SnapshotIndex
		for {
			lagging.Stop()
			c.writeFewSmallValues()
			if successor.Status().SnapshotIndex > before {
				break
			}
			catchUp(lagging)
		}

		leader.Stop()
		catchUp(lagging)

		require.Equal(t, successor.Status().LastIndex, lagging.Status().LastIndex)
		assert.Zero(t, c.installed.Load())
	})
}

func TestRestartKeepsTheThresholdOfALargeStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSnapshottingCluster(t, 1)
		c.writeLargeValue()
		c.Nodes[0].Stop()
		catchUp(c.Nodes[0])
		c.taken.Store(0)

		c.writeFewSmallValues()

		assert.Zero(t, c.taken.Load())
	})
}

func TestReceivedSnapshotRaisesTheThreshold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSnapshottingCluster(t, 3)
		c.Nodes[2].Stop()
		c.writeLargeValue()
		catchUp(c.Nodes[2])
		require.EqualValues(t, 1, c.installed.Load())
		c.taken.Store(0)

		c.writeFewSmallValues()

		assert.Zero(t, c.taken.Load())
	})
}

// The client sends an idempotency key with each write, so each write adds 37 bytes to the snapshot.
func TestStoredResultsRaiseTheThreshold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSnapshottingCluster(t, 1)
		const storedResults, laterWrites, valueBytes = 2500, 200, 1
		c.overwrite("x", storedResults, valueBytes)
		c.taken.Store(0)

		// The snapshot now has 2500 * 37 bytes = 92 kB. The next snapshot may come when the log has grown by
		// a sixth of that size, or 15 kB. These writes add about 24 kB to the log, which allows at most two
		// snapshots.
		c.overwrite("x", laterWrites, valueBytes)

		assert.LessOrEqual(t, c.taken.Load(), int64(2))
	})
}
