package timing

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/tests/simnet"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/simcluster"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests what status and the membership checks say right after a node has failed, and how long they take.

// maxStatusWait is how long kvstore/DESIGN.md lets a report wait for a node that hangs.
const maxStatusWait = 900 * ms

// afterEachFailure runs a test right after node3 has failed, in each way that a script can cause.
func afterEachFailure(t *testing.T, test func(*testing.T, *simcluster.Cluster)) {
	for name, fail := range map[string]func(*simcluster.Cluster){
		"stop": func(c *simcluster.Cluster) {
			c.Processes[2].Terminate()
			<-c.Processes[2].Exited
		},
		"kill":       func(c *simcluster.Cluster) { c.Kill(3) },
		"power loss": func(c *simcluster.Cluster) { c.PowerOff(3) },
		"pause":      func(c *simcluster.Cluster) { c.Processes[2].Pause(true) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTolerantCluster(t, fastLinks)
				defer c.Kill(3)
				fail(c)
				test(t, c)
			})
		})
	}
}

// newTolerantCluster returns three nodes that all say that one node may fail.
func newTolerantCluster(t *testing.T, links simcluster.Delays) *simcluster.Cluster {
	c := simcluster.New(t, 3, links)
	time.Sleep(3 * time.Second)
	for node := 1; node <= 3; node++ {
		require.Equal(t, "The cluster serves. One node may fail.", reportOf(t, c, node).Summary.Text)
	}
	return c
}

func TestNoOtherNodeMayFailRightAfterAFailure(t *testing.T) {
	afterEachFailure(t, func(t *testing.T, c *simcluster.Cluster) {
		testkit.Concurrently(2, func(k int) {
			assert.Equal(t, "The cluster serves. No other node may fail until node3 is back.", reportOf(t, c, k+1).Summary.Text)
		})
	})
}

// The leader's Raft connections stay open for another second.
func TestLeaderReportsNoQuorumRightAfterBothFollowersHaveFailed(t *testing.T) {
	afterEachFailure(t, func(t *testing.T, c *simcluster.Cluster) {
		c.PowerOff(2)
		assert.Equal(t, "bad", reportOf(t, c, 1).Summary.Level)
	})
}

// The pause makes the leader's latest polls time out.
func TestLeaderServesRightAfterBothFollowersHaveResumed(t *testing.T) {
	for pause := 2 * time.Second; pause < 3*time.Second; pause += 200 * ms {
		synctest.Test(t, func(t *testing.T) {
			c := newTolerantCluster(t, fastLinks)
			for _, follower := range c.Processes[1:] {
				follower.Pause(true)
				time.AfterFunc(pause, func() { follower.Pause(false) })
			}
			time.Sleep(pause)
			c.Timed(c.Leader, simcluster.Write)
			assert.Regexp(t, "^The cluster serves", reportOf(t, c, 1).Summary.Text)
		})
	}
}

func TestNoOtherNodeMayBeRemovedRightAfterAFailure(t *testing.T) {
	afterEachFailure(t, func(t *testing.T, c *simcluster.Cluster) {
		_, err := c.Send(c.Leader, simcluster.Request{Method: "DELETE", Path: "/v1/members/node2"})
		assert.ErrorContains(t, err, "would_lose_quorum")
	})
}

// The leader's heartbeats reach the restarted node while its other connection is still backing off. The leader
// then cannot send the question whether that node is well.
func TestNoOtherNodeMayBeRemovedIfARestartedNodeFailsAgain(t *testing.T) {
	requireNoRemovalAfterRestart(t, func(_ *testing.T, c *simcluster.Cluster) { c.PowerOff(3) })
}

// A request without its body keeps the stopping node running, and its Raft port open.
func TestNoOtherNodeMayBeRemovedIfARestartedNodeIsStopping(t *testing.T) {
	requireNoRemovalAfterRestart(t, func(t *testing.T, c *simcluster.Cluster) {
		upload, err := c.Dial(t.Context(), simcluster.Address(3))
		require.NoError(t, err)
		_, err = io.WriteString(upload, "PUT /v1/kv/x HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n")
		require.NoError(t, err)
		time.Sleep(ms)
		c.Processes[2].Terminate()
		time.Sleep(ms)
	})
}

// requireNoRemovalAfterRestart makes node3 fail as soon as it has returned, at each phase of the leader's backoff.
func requireNoRemovalAfterRestart(t *testing.T, fail func(*testing.T, *simcluster.Cluster)) {
	for phase := time.Duration(0); phase < time.Second; phase += 100 * ms {
		synctest.Test(t, func(t *testing.T) {
			c := newTolerantCluster(t, fastLinks)
			c.Kill(3)
			time.Sleep(8*time.Second + phase)
			c.Restart(3)
			testkit.Eventually(t, "node3 is ready", func() bool { return c.Readiness(3) == nil })
			fail(t, c)
			_, err := c.Send(c.Leader, simcluster.Request{Method: "DELETE", Path: "/v1/members/node2"})
			assert.ErrorContains(t, err, "would_lose_quorum")
		})
	}
}

func TestStatusWaitsForAFailedNodeOnlyAtFirst(t *testing.T) {
	afterEachFailure(t, func(t *testing.T, c *simcluster.Cluster) { requireWaitOnlyAtFirst(t, c, 1) })
}

func TestStatusWaitsOnlyAtFirstIfOnlyTheHeartbeatsPass(t *testing.T) {
	for _, reporter := range []int{1, 3} {
		withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
			c := newTolerantCluster(t, fastLinks)
			spareHeartbeats(c)
			block(c, firewall, append(fromLeader(3), toLeader(3)...))
			requireWaitOnlyAtFirst(t, c, reporter)
		})
	}
}

// requireWaitOnlyAtFirst requires that from two seconds after a fault, a node's reports take one round trip.
func requireWaitOnlyAtFirst(t *testing.T, c *simcluster.Cluster, reporter int) {
	status := simcluster.Request{Method: "GET", Path: "/v1/cluster"}
	require.LessOrEqual(t, c.Timed(simcluster.Address(reporter), status), maxStatusWait+ms)
	time.Sleep(2 * time.Second)
	for range 50 {
		require.LessOrEqual(t, c.Timed(simcluster.Address(reporter), status), fast.roundTrip+ms)
		time.Sleep(100 * ms)
	}
}

// A request waits for the report that is being built, and then for its own.
func TestManyStatusRequestsShareTheirRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTolerantCluster(t, slowLinks)
		testkit.Concurrently(100, func(int) {
			assert.LessOrEqual(t, c.Timed(c.Leader, simcluster.Request{Method: "GET", Path: "/v1/cluster"}), 2*maxRoundTrip+ms)
		})
	})
}
