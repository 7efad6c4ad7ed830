package rpc

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// These tests run whole nodes in virtual time. A leader is stalled if it cannot commit, although a majority still
// replies to its heartbeats. A stalled leader must step down, but a leader that is only slow must not.

// These are the indexes of firstLeader's followers. A cluster of three has only the first two.
const (
	followerA = firstLeader + 1 + iota
	followerB
	followerC
	followerD
)

// recoveryTime is how long a cluster may take to commit again, after a write has timed out at its stalled leader.
const recoveryTime = 9 * time.Second

// writeAtAnyNode tries the nodes in turn until a write succeeds. After the timeout, it returns the last error.
func (c *testCluster) writeAtAnyNode(timeout time.Duration) (err error) {
	began := time.Now()
	for time.Since(began) < timeout {
		for i := range c.nodes {
			err = c.write(i, tinyValueBytes, time.Second)
			if err == nil {
				return nil
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	return err
}

// Only followerA can store the leader's entries, but the two followers could form a majority without the leader.
func TestStallEndsIfLeaderDiskHangsAndLinkIsCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := startClusterWithLeader(t, clusterConfig{nodes: 3})
		cluster.hangDisk(firstLeader)
		cluster.cutFromLeader(followerB)
		err := cluster.write(firstLeader, tinyValueBytes, time.Second)
		require.Error(t, err, "the faults must stall the leader")

		err = cluster.writeAtAnyNode(recoveryTime)

		assert.NoError(t, err)
	})
}

// Only the leader and followerB can store entries. Under another leader, followerC and followerD could too.
func TestStallEndsIfFollowerDiskHangsAndLinksAreCut(t *testing.T) {
	for _, firstValueBytes := range []int{tinyValueBytes, 100_000} {
		t.Run(fmt.Sprint(firstValueBytes, " bytes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := startClusterWithLeader(t, clusterConfig{nodes: 5})
				cluster.hangDisk(followerA)
				cluster.cutFromLeader(followerC, followerD)
				err := cluster.write(firstLeader, firstValueBytes, 100*time.Millisecond)
				require.Error(t, err, "the first value must not be committed")
				err = cluster.write(firstLeader, tinyValueBytes, time.Second)
				require.Error(t, err, "the faults must stall the leader")

				err = cluster.writeAtAnyNode(recoveryTime)

				assert.NoError(t, err)
			})
		})
	}
}

// The hung follower's transport still acks large frames. These acks must not postpone the timeouts of earlier entries.
func TestStallEndsAlthoughWritesKeepArriving(t *testing.T) {
	const ackedValueBytes = 20_000 // This exceeds largeFrameBytes.
	for _, valueBytes := range []int{10, ackedValueBytes} {
		t.Run(fmt.Sprint(valueBytes, " bytes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := startClusterWithLeader(t, clusterConfig{nodes: 5})
				cluster.hangDisk(followerA)
				cluster.cutFromLeader(followerC, followerD)

				// No write can commit. The last write causes an ack after 4.5 s, shortly before the first
				// AppendEntries reaches its timeout of 5 s.
				for range 9 {
					_ = cluster.write(firstLeader, valueBytes, 500*time.Millisecond)
				}
				_ = cluster.write(firstLeader, ackedValueBytes, time.Second)
				time.Sleep(500 * time.Millisecond)

				assert.NotEqual(t, raft.Leader, cluster.status(firstLeader).State)
			})
		})
	}
}

func TestStallEndsIfLeaderCannotReadItsSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := startClusterWithLeader(t, clusterConfig{nodes: 3})
		cluster.makeFollowerNeedSnapshot(followerA)
		cluster.hangDisk(firstLeader)
		cluster.cutFromLeader(followerB) // The leader now reaches only followerA.
		err := cluster.write(firstLeader, tinyValueBytes, time.Second)
		require.Error(t, err, "the faults must stall the leader")

		err = cluster.writeAtAnyNode(recoveryTime)

		assert.NoError(t, err)
	})
}

func TestLargeValueOnASlowLinkCausesNoElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const valueBytes = 1_000_000 // Sending this value to two followers takes 8 s.
		cluster := startClusterWithLeader(t, clusterConfig{nodes: 5, uplinkSpeed: 2 * megabit})
		cluster.cutFromLeader(followerC, followerD)

		err := cluster.write(firstLeader, valueBytes, time.Minute)

		require.NoError(t, err)
		assert.Equal(t, cluster.firstLeaderTerm, cluster.status(firstLeader).Term)
	})
}

// The write cannot commit until followerA has the snapshot. Each full chunk takes longer than the stall timeout.
func TestLongSnapshotTransferCausesNoElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := startClusterWithLeader(t, clusterConfig{nodes: 5, uplinkSpeed: megabit})
		cluster.makeFollowerNeedSnapshot(followerA)
		cluster.cutFromLeader(followerC, followerD)

		err := cluster.write(firstLeader, tinyValueBytes, time.Minute)

		require.NoError(t, err)
		assert.Equal(t, cluster.firstLeaderTerm, cluster.status(firstLeader).Term)
	})
}

func TestSlowDiskCausesNoElection(t *testing.T) {
	allThree := []int{firstLeader, followerA, followerB}
	tests := map[string]struct {
		nodes     int
		latency   time.Duration
		slowDisks []int
		cutOff    []int
	}{
		"single voter":  {nodes: 1, latency: 10 * time.Second, slowDisks: []int{firstLeader}},
		"all disks":     {nodes: 3, latency: 1500 * time.Millisecond, slowDisks: allThree},
		"all followers": {nodes: 3, latency: 6 * time.Second, slowDisks: []int{followerA, followerB}},
		"all disks, one link cut": {
			nodes: 3, latency: 6 * time.Second, slowDisks: allThree, cutOff: []int{followerB},
		},
		"leader, one link cut": {
			nodes: 3, latency: 3 * time.Second, slowDisks: []int{firstLeader}, cutOff: []int{followerB},
		},
		"one follower, one link cut": {
			nodes: 3, latency: 6 * time.Second, slowDisks: []int{followerA}, cutOff: []int{followerB},
		},
		"one follower, two links cut": {
			nodes: 5, latency: 3 * time.Second, slowDisks: []int{followerA}, cutOff: []int{followerC, followerD},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := startClusterWithLeader(t, clusterConfig{nodes: test.nodes})
				cluster.delayDisks(test.latency, test.slowDisks...)
				cluster.cutFromLeader(test.cutOff...)

				for range 3 {
					err := cluster.write(firstLeader, tinyValueBytes, time.Minute)

					require.NoError(t, err)
					require.Equal(t, cluster.firstLeaderTerm, cluster.status(firstLeader).Term)
				}
			})
		})
	}
}
