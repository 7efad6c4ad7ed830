package timing

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/tests/simnet"
	"dbdb/tests/testkit/simcluster"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the handovers of firewall_test.go with a successor that could lose its election. Each election
// restarts all TTLs, so a handover must not fail again and again.

// withFirewalledLeader runs a test in which nobody can connect to node1, and one follower's fsyncs take this long.
// The cluster is idle, so no write has revealed that.
func withFirewalledLeader(t *testing.T, fsync time.Duration, test func(*testing.T, *watchedCluster)) {
	for _, slow := range []int{2, 3} {
		t.Run(fmt.Sprintf("node%d has fsyncs of %v", slow, fsync), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newWatchedCluster(t, 3, fastLinks)
				c.Delays.Store(&simcluster.Delays{Link: ms, Fsync: ms, NodeFsync: map[int]time.Duration{slow: fsync}})
				defer c.Delays.Store(&fastLinks)
				block(c.Cluster, simnet.Drop, toLeader(2, 3))
				test(t, c)
			})
		})
	}
}

// node1 can still commit with the other follower, and no successor could.
func TestVoterWithAHungDiskSupportsNoSuccessor(t *testing.T) {
	for _, fsync := range []time.Duration{maxFsync + 200*ms, 6 * time.Second, time.Minute} {
		withFirewalledLeader(t, fsync, func(t *testing.T, c *watchedCluster) {
			time.Sleep(2 * maxHandover)
			c.Timed(c.Leader, simcluster.Request{Method: "PUT", Path: "/v1/kv/lock?ttl=15"})
			time.Sleep(time.Minute)
			assert.Zero(t, c.elections())
			_, err := c.Send(c.Leader, simcluster.Request{Method: "GET", Path: "/v1/kv/lock"})
			assert.ErrorContains(t, err, "404")
		})
	}
}

func TestLeaderGivesWayOnceTheHungDiskHasRecovered(t *testing.T) {
	const fsync = 6 * time.Second
	withFirewalledLeader(t, fsync, func(t *testing.T, c *watchedCluster) {
		time.Sleep(2 * maxHandover)
		delays := *c.Delays.Load()
		delays.NodeFsync = nil
		c.Delays.Store(&delays)
		time.Sleep(fsync) // The last slow fsync ends.
		requireHandover(t, c.Cluster, 2, 3)
	})
}

// A crash in the middle of that test leaves its file behind.
func TestLeaderGivesWayAfterAnInterruptedDiskTest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simcluster.New(t, 3, fastLinks)
		leftover, err := c.Processes[1].Config.FS.Create("/simulated/node2/disktest.tmp")
		require.NoError(t, err)
		require.NoError(t, leftover.Close())
		block(c, simnet.Drop, toLeader(2, 3))
		requireHandover(t, c, 2, 3)
	})
}

// node1 has the fastest disk, and could win again long before the slow follower has saved its vote.
func TestFormerLeaderDoesNotOvertakeItsSuccessor(t *testing.T) {
	for _, fsync := range []time.Duration{500 * ms, maxFsync * 9 / 10} {
		withFirewalledLeader(t, fsync, func(t *testing.T, c *watchedCluster) {
			time.Sleep(2 * maxHandover)
			require.Contains(t, []string{"node2", "node3"}, reportOf(t, c.Cluster, 2).Leader)
			elections := c.elections()
			time.Sleep(time.Minute)
			assert.Equal(t, elections, c.elections())
		})
	}
}

// The service cannot reach the leader either, so its renewals fail until the handover.
func TestKeyWithTheDefaultTTLOutlastsAHandover(t *testing.T) {
	withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
		c := simcluster.New(t, 3, fastLinks)
		c.Timed(c.Leader, simcluster.Request{Method: "PUT", Path: "/v1/kv/worker?ttl=10"})
		time.Sleep(time.Second) // The next renewal is due.
		block(c, firewall, toLeader(2, 3))
		requireHandover(t, c, 2, 3)
		c.Timed(simcluster.Address(2), simcluster.Request{Method: "POST", Path: "/v1/kv/worker?renew=true"})
	})
}
