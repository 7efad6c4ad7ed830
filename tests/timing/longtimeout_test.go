package timing

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/simcluster"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests a long --election-timeout: what waits for it, and what must not.

// longTimeout is longer than anything that these tests wait for.
const longTimeout = 10 * time.Minute

// withTimeouts runs a test on a fast cluster, with one node for each election timeout.
func withTimeouts(t *testing.T, timeouts []time.Duration, test func(*testing.T, *watchedCluster)) {
	synctest.Test(t, func(t *testing.T) {
		setTimeout := func(number int, config *dbdbtest.ServeConfig) { config.ElectionTimeout = timeouts[number-1] }
		test(t, newWatchedCluster(t, len(timeouts), fastLinks, setTimeout))
	})
}

func withPatientTrio(t *testing.T, test func(*testing.T, *watchedCluster)) {
	withTimeouts(t, []time.Duration{longTimeout, longTimeout, longTimeout}, test)
}

func TestPausesWithinTheElectionTimeoutCauseNoElection(t *testing.T) {
	withPatientTrio(t, func(t *testing.T, c *watchedCluster) {
		for _, pause := range []time.Duration{time.Second, 2300 * ms, 4100 * ms, 15 * time.Second, time.Minute} {
			c.Processes[0].Pause(true)
			time.Sleep(pause)
			c.Processes[0].Pause(false)
			time.Sleep(3 * time.Second) // The nodes reconnect.
			c.Timed(c.Followers[0], simcluster.Write)
		}
		assert.Zero(t, c.elections())
	})
}

func TestSilentLeaderIsReplacedAfterTheLongestTimeoutThatTheElectionNeeds(t *testing.T) {
	const needed = 5 * time.Second
	withTimeouts(t, []time.Duration{longTimeout, time.Second, needed}, func(t *testing.T, c *watchedCluster) {
		powerOffLeader(c)
		assert.InDelta(t, needed.Seconds(), c.timeUntilWrite().Seconds(), 2*electionTimeout().Seconds())
	})
}

func TestKilledLeaderIsReplacedAtOnceWhateverTheTimeout(t *testing.T) {
	withPatientTrio(t, func(t *testing.T, c *watchedCluster) {
		killLeader(c)
		assert.Less(t, c.timeUntilWrite(), electionTimeout())
	})
}

// The followers notice neither the closed connections nor the refused port at first.
func TestLeaderThatEndsUnseenIsReplacedOnceItsPortRefuses(t *testing.T) {
	withPatientTrio(t, func(t *testing.T, c *watchedCluster) {
		block(c.Cluster, simnet.Drop, toLeader(2, 3))
		killLeader(c)
		time.Sleep(time.Minute)
		block(c.Cluster, simnet.Drop, nil)
		assert.Less(t, c.timeUntilWrite(), 4*time.Second, "a dial that times out, and a pause before the next")
	})
}

// If the accept queue at 127.0.0.1 is full, a dial of localhost times out there, but returns the refusal at ::1.
func TestPausedLeaderIsNotMistakenForDeadByARefusalAtAnotherAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queueIsFull atomic.Bool
		c := newWatchedCluster(t, 3, fastLinks, func(_ int, config *dbdbtest.ServeConfig) {
			config.ElectionTimeout = longTimeout
			dial := config.Dial
			config.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if queueIsFull.Load() && addr == simnet.Host(1).String()+":2221" {
					<-ctx.Done()
					return nil, syscall.ECONNREFUSED
				}
				return dial(ctx, addr)
			}
		})
		queueIsFull.Store(true)
		c.Processes[0].Pause(true)
		defer c.Processes[0].Pause(false)
		time.Sleep(time.Minute)
		assert.Zero(t, c.elections())
	})
}

func TestRemovedNodeLearnsOfItsRemovalWhateverTheTimeout(t *testing.T) {
	withPatientTrio(t, func(t *testing.T, c *watchedCluster) {
		c.Timed(c.Leader, simcluster.Request{Method: "DELETE", Path: "/v1/members/node3"})
		time.Sleep(time.Second)
		assert.ErrorContains(t, c.Readiness(3), "node3 was removed")
	})
}

func TestLeaderWithAHungDiskGivesWayWhateverTheTimeout(t *testing.T) {
	withPatientTrio(t, func(t *testing.T, c *watchedCluster) {
		c.Delays.Store(&simcluster.Delays{Link: ms, Fsync: ms, HungNode: 1})
		c.Timed(c.Leader, simcluster.Write)
		time.Sleep(maxFsync + electionTimeout())
		assert.NotEqual(t, "node1", reportOf(t, c.Cluster, 2).Leader)
		assert.Equal(t, 1, c.elections())
	})
}

func TestTransferToADeadNodeEndsWhateverTheTimeout(t *testing.T) {
	withPatientTrio(t, func(t *testing.T, c *watchedCluster) {
		c.PowerOff(3)
		begin := time.Now()
		_, err := c.Send(c.Leader, simcluster.Request{Method: "POST", Path: "/v1/leader/transfer?to=node3"})
		require.Error(t, err)
		c.Timed(c.Leader, simcluster.Write)
		assert.Less(t, time.Since(begin), time.Second)
	})
}

// node3 still waits for its leader, which has fallen silent, but it must support node2.
func TestLeaderBehindAFirewallGivesWayWhateverTheTimeout(t *testing.T) {
	withPatientTrio(t, func(t *testing.T, c *watchedCluster) {
		block(c.Cluster, simnet.Drop, append(toLeader(2, 3), connection{From: 1, To: 3}))
		requireHandover(t, c.Cluster, 2, 3)
	})
}

func TestFollowerThatWaitsForItsLeaderSaysSo(t *testing.T) {
	withPatientTrio(t, func(t *testing.T, c *watchedCluster) {
		powerOffLeader(c)
		time.Sleep(time.Second)
		assert.ErrorContains(t, c.Readiness(2), "last contact with node1")
		assert.Equal(t, "This node does not serve: node2 hears nothing from its leader, node1, and waits for its --election-timeout.",
			reportOf(t, c.Cluster, 2).Summary.Text)
	})
}

// withLeaderThatAwaitsAQuorum runs a test while only node1 and node2 of five nodes are up.
func withLeaderThatAwaitsAQuorum(t *testing.T, test func(*testing.T, *watchedCluster)) {
	withTimeouts(t, []time.Duration{longTimeout, 0, 0, 0, 0}, func(t *testing.T, c *watchedCluster) {
		for node := 3; node <= 5; node++ {
			c.PowerOff(node)
		}
		time.Sleep(3 * time.Second)
		require.Equal(t, "leader", reportOf(t, c.Cluster, 1).State)
		test(t, c)
	})
}

func TestNoNodeIsHealthyWhileTheLeaderAwaitsAQuorum(t *testing.T) {
	withLeaderThatAwaitsAQuorum(t, func(t *testing.T, c *watchedCluster) {
		for node := 1; node <= 2; node++ {
			assert.ErrorContains(t, c.Readiness(node), "the leader, node1, is waiting for a quorum")
			assert.Equal(t, "bad", reportOf(t, c.Cluster, node).Summary.Level)
		}
	})
}

func TestLeaderThatAwaitsAQuorumAppendsNoWrites(t *testing.T) {
	withLeaderThatAwaitsAQuorum(t, func(t *testing.T, c *watchedCluster) {
		before := reportOf(t, c.Cluster, 1).LastIndex
		for node := 1; node <= 2; node++ {
			_, err := c.Send(simcluster.Address(node), simcluster.Write)
			assert.ErrorContains(t, err, "503")
		}
		assert.Equal(t, before, reportOf(t, c.Cluster, 1).LastIndex)
	})
}

func TestLeaderThatAwaitsAQuorumStopsAtOnce(t *testing.T) {
	withLeaderThatAwaitsAQuorum(t, func(t *testing.T, c *watchedCluster) {
		begin := time.Now()
		c.Processes[0].Terminate()
		<-c.Processes[0].Exited
		assert.Less(t, time.Since(begin), time.Second)
	})
}

// node2 reaches a quorum, so nothing that it says may suggest a recovery.
func TestEveryNodeNamesTheNodeThatWaits(t *testing.T) {
	const reason = "node3 hears nothing from its leader, node1, and waits for its --election-timeout"
	synctest.Test(t, func(t *testing.T) {
		var logs [3]testkit.Buffer
		c := newWatchedCluster(t, 3, fastLinks, func(number int, config *dbdbtest.ServeConfig) {
			config.Logger = slog.New(slog.NewTextHandler(&logs[number-1], nil))
			if number == 3 {
				config.ElectionTimeout = longTimeout
			}
		})
		powerOffLeader(c)
		time.Sleep(10 * time.Second)
		for node := 2; node <= 3; node++ {
			assert.Equal(t, "This node does not serve: "+reason+".", reportOf(t, c.Cluster, node).Summary.Text)
			assert.Contains(t, logs[node-1].String(), "waiting for a leader: "+reason)
			quorumWarning := testkit.Phrase("cmd/dbdb/internal/server/quorum.go", "waiting for a quorum")
			assert.NotContains(t, logs[node-1].String(), quorumWarning)
			for _, request := range []simcluster.Request{simcluster.Read, simcluster.Write} {
				_, err := c.Send(simcluster.Address(node), request)
				assert.ErrorContains(t, err, reason)
			}
		}
	})
}

// node1 reaches only node2, which ignores the other nodes while it hears node1.
func TestOtherNodesNameTheLeaderThatWaits(t *testing.T) {
	withTimeouts(t, []time.Duration{longTimeout, 0, 0, 0, 0}, func(t *testing.T, c *watchedCluster) {
		c.PowerOff(5)
		block(c.Cluster, simnet.Drop, append(toLeader(3, 4), connection{From: 1, To: 3}, connection{From: 1, To: 4}))
		time.Sleep(10 * time.Second)
		assert.Equal(t, "This node does not serve: the leader, node1, has no quorum, and waits for its --election-timeout.",
			reportOf(t, c.Cluster, 3).Summary.Text)
	})
}

// node1 still serves, so the end of node3's wait would change nothing.
func TestFollowerThatIsCutOffDoesNotBlameItsTimeout(t *testing.T) {
	withPatientTrio(t, func(t *testing.T, c *watchedCluster) {
		block(c.Cluster, simnet.Drop, append(toLeader(3), connection{From: 1, To: 3}))
		time.Sleep(5 * time.Second)
		assert.Contains(t, reportOf(t, c.Cluster, 3).Summary.Text, "This node is cut off from the leader")
		_, err := c.Send(simcluster.Address(3), simcluster.Write)
		assert.ErrorContains(t, err, "not reachable: node1")
	})
}

// The end of the wait would bring no election.
func TestPairWithASilentLeaderLacksAQuorum(t *testing.T) {
	withTimeouts(t, []time.Duration{longTimeout, longTimeout}, func(t *testing.T, c *watchedCluster) {
		powerOffLeader(c)
		time.Sleep(3 * time.Second)
		_, err := c.Send(simcluster.Address(2), simcluster.Write)
		assert.ErrorContains(t, err, "node2 can reach 1 of 2 voters; not reachable: node1")
	})
}

// interruptQuorum pauses both followers for a while, and waits until the leader has reconnected.
func interruptQuorum(c *watchedCluster, outage time.Duration) {
	c.Processes[1].Pause(true)
	c.Processes[2].Pause(true)
	time.Sleep(outage)
	c.Processes[1].Pause(false)
	c.Processes[2].Pause(false)
	time.Sleep(2 * time.Second)
}

// A key's owner cannot renew it without a quorum.
func TestKeyOutlastsTheLeadersWaitForAQuorum(t *testing.T) {
	withPatientTrio(t, func(t *testing.T, c *watchedCluster) {
		c.Timed(c.Leader, simcluster.Request{Method: "PUT", Path: "/v1/kv/worker?ttl=10"})
		interruptQuorum(c, time.Minute)
		c.Timed(c.Leader, simcluster.Request{Method: "POST", Path: "/v1/kv/worker?renew=true"})
	})
}

func TestTTLContinuesAfterTheLeadersWaitForAQuorum(t *testing.T) {
	withPatientTrio(t, func(t *testing.T, c *watchedCluster) {
		c.Timed(c.Leader, simcluster.Request{Method: "PUT", Path: "/v1/kv/worker?ttl=20"})
		time.Sleep(20 * time.Second)
		interruptQuorum(c, time.Minute)
		time.Sleep(10 * time.Second) // half a TTL
		_, err := c.Send(c.Leader, simcluster.Request{Method: "GET", Path: "/v1/kv/worker"})
		assert.ErrorContains(t, err, "404")
	})
}

// The key expires after the followers have fallen silent, but before the leader notices.
func TestKeyWhoseDeletionAwaitsAQuorumCannotBeRenewed(t *testing.T) {
	withPatientTrio(t, func(t *testing.T, c *watchedCluster) {
		c.Timed(c.Leader, simcluster.Request{Method: "PUT", Path: "/v1/kv/lock?ttl=1"})
		time.Sleep(time.Second)
		// Slow disks keep the deletion uncommitted for a while after the quorum has returned.
		c.Delays.Store(&simcluster.Delays{Link: ms, Fsync: ms, NodeFsync: map[int]time.Duration{2: 4 * time.Second, 3: 4 * time.Second}})
		defer c.Delays.Store(&fastLinks)
		interruptQuorum(c, 10*time.Second)
		_, err := c.Send(c.Leader, simcluster.Request{Method: "POST", Path: "/v1/kv/lock?renew=true"})
		assert.ErrorContains(t, err, "404")
	})
}

// "dbdb lock" ends its command when half of the TTL has passed without a renewal. troubleshooting.md advises a
// TTL of five election timeouts, and a timeout that fits the default TTL.
func TestLockOutlastsAFrozenLeaderWithTheAdvisedTTL(t *testing.T) {
	for _, timeout := range []time.Duration{2 * time.Second, 5 * time.Second, 20 * time.Second} {
		// A lease is renewed once a second, so the moment of the fault matters.
		for phase := 50 * ms; phase < time.Second; phase += 300 * ms {
			withTimeouts(t, []time.Duration{timeout, timeout, timeout}, func(t *testing.T, c *watchedCluster) {
				db, err := client.New(client.Config{Endpoints: append([]string{c.Leader}, c.Followers...), Dial: c.Dial})
				require.NoError(t, err)
				defer db.Close()
				ttl := 5 * timeout
				lease, err := db.Lock(t.Context(), "job", client.LockOptions{TTL: ttl})
				require.NoError(t, err)
				time.Sleep(time.Second + phase)
				powerOffLeader(c)
				for range ttl / (50 * ms) {
					time.Sleep(50 * ms)
					require.Greater(t, lease.Remaining(), ttl/2, "timeout %v, phase %v", timeout, phase)
				}
			})
		}
	}
}
