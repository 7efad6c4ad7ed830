package timing

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/raft"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit/simcluster"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the handovers of firewall_test.go with a successor that could lose its election. Each election
// restarts all TTLs, so a handover must not fail again and again.

// withFirewalledLeader runs a test in which nobody can connect to node1, and one follower's fsyncs take this long.
// If isBusy is set, that disk has work before the firewall appears.
func withFirewalledLeader(t *testing.T, fsync time.Duration, isBusy bool, test func(*testing.T, *watchedCluster)) {
	for _, slow := range []int{2, 3} {
		t.Run(fmt.Sprintf("node%d has fsyncs of %v", slow, fsync), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newWatchedCluster(t, 3, fastLinks)
				c.Delays.Store(&simcluster.Delays{Link: ms, Fsync: ms, NodeFsync: map[int]time.Duration{slow: fsync}})
				defer c.Delays.Store(&fastLinks)
				if isBusy {
					c.Timed(c.Leader, simcluster.Write)
				}
				block(c.Cluster, simnet.Drop, toLeader(2, 3))
				test(t, c)
			})
		})
	}
}

// hungFsync outlasts each test.
const hungFsync = 2 * time.Minute

func TestVoterWithAHungDiskSupportsNoSuccessor(t *testing.T) {
	withFirewalledLeader(t, hungFsync, true, func(t *testing.T, c *watchedCluster) {
		c.Timed(c.Leader, simcluster.Request{Method: "PUT", Path: "/v1/kv/lock?ttl=15"})
		time.Sleep(time.Minute)
		assert.Zero(t, c.elections())
		_, err := c.Send(c.Leader, simcluster.Request{Method: "GET", Path: "/v1/kv/lock"})
		assert.ErrorContains(t, err, "404")
	})
}

// An idle disk hangs unnoticed until the first handover needs it.
func TestDiskThatHangsUnnoticedSpoilsOneHandover(t *testing.T) {
	withFirewalledLeader(t, hungFsync, false, func(t *testing.T, c *watchedCluster) {
		time.Sleep(time.Minute)
		assert.LessOrEqual(t, c.elections(), 2, "the successor's election, and node1's")
		c.Timed(c.Leader, simcluster.Write)
	})
}

// node1 has the fastest disk, and could win again long before the slow follower has saved its vote.
func TestFormerLeaderDoesNotOvertakeItsSuccessor(t *testing.T) {
	for _, fsync := range []time.Duration{500 * ms, maxFsync * 9 / 10} {
		withFirewalledLeader(t, fsync, false, func(t *testing.T, c *watchedCluster) {
			time.Sleep(2 * maxHandover)
			require.Contains(t, []string{"node2", "node3"}, reportOf(t, c.Cluster, 2).Leader)
			elections := c.elections()
			time.Sleep(time.Minute)
			assert.Equal(t, elections, c.elections())
		})
	}
}

// This disk is idle and looks healthy between the handovers, but each vote comes too late.
func TestHandoversThatKeepFailingBecomeRare(t *testing.T) {
	withFirewalledLeader(t, 6*time.Second, false, func(t *testing.T, c *watchedCluster) {
		failures := 0
		c.observe(func(number int, rule raft.Rule) {
			if number == 1 && rule == raft.RuleWonElection {
				failures++
			}
		})
		time.Sleep(3 * time.Minute)
		c.observe(nil)
		assert.LessOrEqual(t, failures, 5, "pauses of 0, 8, 16, 32 and 64 s, between attempts of about 12 s")
	})
}
