package timing

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/tests/testkit/simcluster"

	"github.com/stretchr/testify/assert"
)

// This file tests how long a leader waits for a follower that stores nothing. In every test, node1 leads at first, and
// two of the five nodes are down. Each commit therefore needs both node2 and node3.

// newBareMajority returns five nodes, of which two are down. A WAL segment has 32 KiB, a quarter of SnapshotBytes.
func newBareMajority(t *testing.T) *simcluster.Cluster {
	smallLog := func(_ int, config *dbdbtest.ServeConfig) { config.SnapshotBytes = 128 << 10 }
	c := simcluster.New(t, 5, fastLinks, smallLog)
	c.Kill(4)
	c.Kill(5)
	return c
}

// A new segment takes several fsyncs in a row, during which a follower acknowledges nothing.
func TestLeaderStaysWhileSlowDisksStartNewSegments(t *testing.T) {
	const writes = 80 // These fill two segments, but cause no snapshot.
	write := simcluster.Request{Method: "PUT", Path: "/v1/kv/x", Body: strings.Repeat("v", 1<<10)}
	synctest.Test(t, func(t *testing.T) {
		c := newBareMajority(t)
		c.Delays.Store(&simcluster.Delays{Link: slowLinks.Link, Fsync: maxFsync * 9 / 10, UnevenDisks: true})

		requireSameLeader(t, c, func() {
			var writers sync.WaitGroup
			for range writes {
				writers.Go(func() { _, _ = c.Send(c.Leader, write) }) // A write may take longer than its deadline.
				time.Sleep(time.Second)
			}
			writers.Wait()
		})

		c.Timed(c.Leader, simcluster.Request{Method: "GET", Path: write.Path}) // The key exists only if writes have committed.
	})
}

func TestLeaderStepsDownInTimeIfAFollowersDiskHangs(t *testing.T) {
	const slowFsync = 1500 * ms
	for name, test := range map[string]struct {
		earlierFsync, lastFsync time.Duration
		maxWait                 time.Duration
	}{
		"one slow fsync":  {earlierFsync: ms, lastFsync: slowFsync, maxWait: 5 * time.Second},
		"recovered disks": {earlierFsync: slowFsync, lastFsync: ms, maxWait: 5 * time.Second},
		"slow disks":      {earlierFsync: 600 * ms, lastFsync: 600 * ms, maxWait: 7200 * ms},
		"very slow disks": {earlierFsync: slowFsync, lastFsync: slowFsync, maxWait: 12 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newBareMajority(t)
				c.Timed(c.Leader, simcluster.Write) // The first write also opens a session.
				c.Delays.Store(&simcluster.Delays{Link: ms, Fsync: test.earlierFsync})
				c.Timed(c.Leader, simcluster.Write)

				c.Delays.Store(&simcluster.Delays{Link: ms, Fsync: test.lastFsync, HungNode: 3})
				var writer sync.WaitGroup
				defer writer.Wait()
				writer.Go(func() { _, _ = c.Send(c.Leader, simcluster.Write) }) // This write cannot commit.

				time.Sleep(test.maxWait - 500*ms)
				assert.Equal(t, "leader", reportOf(t, c, 1).State)
				time.Sleep(time.Second)
				assert.NotEqual(t, "leader", reportOf(t, c, 1).State)
			})
		})
	}
}
