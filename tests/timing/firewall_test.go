package timing

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore/api"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/simcluster"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests a leader whose heartbeats arrive, although its followers cannot connect to it. In every test,
// node1 leads at first.

// maxHandover is how long troubleshooting.md lets such a leader stay.
const maxHandover = 10 * time.Second

var (
	fastLinks = simcluster.Delays{Link: ms, Fsync: ms}
	slowLinks = simcluster.Delays{Link: maxRoundTrip / 2 * 4 / 5, Fsync: ms} // Jitter adds up to a quarter.
)

type connection = simcluster.Connection

// toLeader returns the connections from these nodes to node1.
func toLeader(nodes ...int) (connections []connection) {
	for _, node := range nodes {
		connections = append(connections, connection{From: node, To: 1})
	}
	return connections
}

// block replaces the cluster's firewall rules.
func block(c *simcluster.Cluster, firewall simnet.Firewall, blocked []connection) {
	delays := *c.Delays.Load()
	delays.Firewalls = map[connection]simnet.Firewall{}
	for _, conn := range blocked {
		delays.Firewalls[conn] = firewall
	}
	c.Delays.Store(&delays)
}

// withEachFirewall runs a test in virtual time, once with dropped and once with rejected connections.
func withEachFirewall(t *testing.T, test func(*testing.T, simnet.Firewall)) {
	t.Run("drop", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, simnet.Drop) }) })
	t.Run("reject", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, simnet.Reject) }) })
}

func reportOf(t *testing.T, c *simcluster.Cluster, node int) (report api.ClusterReply) {
	resp, err := c.Send(simcluster.Address(node), simcluster.Request{Method: "GET", Path: "/v1/cluster"})
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal([]byte(resp.Body), &report))
	return report
}

// requireHandover waits for maxHandover, and requires that one of these nodes leads and all of them serve.
func requireHandover(t *testing.T, c *simcluster.Cluster, majority ...int) {
	time.Sleep(maxHandover)
	var leaders []int
	for _, node := range majority {
		if reportOf(t, c, node).State == "leader" {
			leaders = append(leaders, node)
		}
	}
	require.Len(t, leaders, 1)
	for _, node := range majority {
		c.Timed(simcluster.Address(node), simcluster.Write)
		c.Timed(simcluster.Address(node), simcluster.Read)
	}
}

// requireSameLeader requires that node1 still leads the same term after a fault.
func requireSameLeader(t *testing.T, c *simcluster.Cluster, fault func()) {
	before := reportOf(t, c, 1)
	fault()
	time.Sleep(3 * maxHandover)
	after := reportOf(t, c, 1)
	require.Equal(t, "leader", after.State)
	require.Equal(t, before.Term, after.Term)
}

func TestLeaderThatNobodyCanConnectToGivesWay(t *testing.T) {
	for _, followers := range [][]int{{2, 3}, {2, 3, 4, 5}} {
		for _, links := range []simcluster.Delays{fastLinks, slowLinks} {
			// The nodes poll each other once a second, so the moment of the fault matters.
			for _, phase := range []time.Duration{0, 500 * ms} {
				t.Run(fmt.Sprintf("%d followers, links of %v, phase %v", len(followers), links.Link, phase), func(t *testing.T) {
					withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
						c := simcluster.New(t, 1+len(followers), links)
						time.Sleep(2*time.Second + phase)
						block(c, firewall, toLeader(followers...))
						requireHandover(t, c, followers...)
					})
				})
			}
		}
	}
}

// The leader's own clients may still reach it. Neither their writes nor the keys that expire may outdate the
// successor's log.
func TestBusyLeaderWithSlowDisksGivesWayInOneElection(t *testing.T) {
	defer explainLimits(t)
	withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
		c := simcluster.New(t, 3, fastLinks)
		term := reportOf(t, c, 1).Term
		c.Delays.Store(&simcluster.Delays{Link: 80 * ms, Fsync: maxFsync * 9 / 10})
		block(c, firewall, toLeader(2, 3))
		var writers sync.WaitGroup
		for k := range 100 {
			write := simcluster.Request{Method: "PUT", Path: fmt.Sprintf("/v1/kv/%d?ttl=1", k)}
			writers.Go(func() { _, _ = c.Send(c.Leader, write) }) // The later writes find no leader.
			time.Sleep(200 * ms)
		}
		writers.Wait()
		after := reportOf(t, c, 2)
		assert.Contains(t, []string{"node2", "node3"}, after.Leader)
		assert.Equal(t, term+1, after.Term)
	})
}

// The leader cannot ask node3, but node2 can.
func TestLeaderGivesWayToAMajorityOfWhichItReachesOnlyOneNode(t *testing.T) {
	withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
		c := simcluster.New(t, 3, fastLinks)
		block(c, firewall, append(toLeader(2, 3), connection{From: 1, To: 3}))
		requireHandover(t, c, 2, 3)
	})
}

func TestSuccessorCanConnectToAMajority(t *testing.T) {
	withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
		c := simcluster.New(t, 5, fastLinks)
		fromNode2 := []connection{{From: 2, To: 3}, {From: 2, To: 4}, {From: 2, To: 5}}
		term := reportOf(t, c, 1).Term
		block(c, firewall, slices.Concat(toLeader(2, 3, 4, 5), fromNode2))
		requireHandover(t, c, 3, 4, 5)
		assert.Equal(t, term+1, reportOf(t, c, 3).Term, "the first transfer had the right target")
	})
}

func TestLeaderStaysIfNoOtherNodeCouldServeAMajority(t *testing.T) {
	for name, blocked := range map[string][]connection{
		"only the leader can connect":        append(toLeader(2, 3), connection{From: 2, To: 3}, connection{From: 3, To: 2}),
		"each node can connect to the next":  {{From: 2, To: 1}, {From: 3, To: 2}, {From: 1, To: 3}},
		"one follower can connect to leader": toLeader(2),
	} {
		t.Run(name, func(t *testing.T) {
			withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
				c := simcluster.New(t, 3, fastLinks)
				requireSameLeader(t, c, func() { block(c, firewall, blocked) })
				c.Timed(simcluster.Address(1), simcluster.Write)
			})
		})
	}
}

// node3 returns without a leader, but the leader reaches it as soon as its backoff has ended.
func TestLeaderStaysIfANodeReturnsWhileAnotherCannotConnect(t *testing.T) {
	withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
		c := simcluster.New(t, 3, fastLinks)
		requireSameLeader(t, c, func() {
			for range 5 {
				block(c, firewall, toLeader(2))
				time.Sleep(maxHandover + 200*ms)
				block(c, firewall, append(toLeader(2), connection{From: 1, To: 3}))
				time.Sleep(1500 * ms)
			}
			block(c, firewall, toLeader(2))
		})
	})
}

// The followers then dial again, which takes longer than a poll may.
func TestLeaderStaysIfItsSlowConnectionsBreak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simcluster.New(t, 3, slowLinks)
		requireSameLeader(t, c, func() {
			for range 10 {
				block(c, simnet.Reject, toLeader(2, 3))
				time.Sleep(time.Second)
				block(c, simnet.Reject, nil)
				time.Sleep(3100 * ms)
			}
		})
	})
}

// A follower may probe its leader during the refusals, and judge it only after they have ended.
func TestFollowerStaysReadyIfItsLeaderRefusesConnectionsBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simcluster.New(t, 3, slowLinks)
		requireReadyFor := func(duration time.Duration) {
			for range duration / (50 * ms) {
				time.Sleep(50 * ms)
				require.NoError(t, c.Readiness(2))
			}
		}
		// Each round meets the polls at another phase.
		for range 10 {
			block(c, simnet.Reject, toLeader(2))
			requireReadyFor(1500 * ms)
			block(c, simnet.Reject, nil)
			requireReadyFor(4600 * ms)
		}
	})
}

// The leader pauses while node2 probes it, so the probes keep failing. The long election timeout keeps the term.
func TestPausedLeaderIsNotMistakenForAFirewall(t *testing.T) {
	withPatientTrio(t, func(t *testing.T, c *watchedCluster) {
		block(c.Cluster, simnet.Reject, toLeader(2))
		time.Sleep(1500 * ms)
		c.Processes[0].Pause(true)
		defer c.Processes[0].Pause(false)
		block(c.Cluster, simnet.Reject, nil)
		time.Sleep(4 * time.Second)
		err := c.Readiness(2)
		require.ErrorContains(t, err, "[-]leader failed")
		firewallReason := testkit.Phrase("kvstore/cluster/internal/monitor/readiness.go", "cannot connect")
		assert.NotContains(t, err.Error(), firewallReason)
	})
}

func TestFollowerThatCannotConnectToItsLeaderIsNotReady(t *testing.T) {
	withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
		c := simcluster.New(t, 3, fastLinks)
		block(c, firewall, toLeader(2))
		time.Sleep(maxHandover)
		require.ErrorContains(t, c.Readiness(2), "[-]forwarding failed: this node cannot connect to the leader, node1")
		require.NoError(t, c.Readiness(3))

		block(c, firewall, nil)
		time.Sleep(maxHandover)
		require.NoError(t, c.Readiness(2))
	})
}

func TestStatusSaysWhoCannotConnectToTheLeader(t *testing.T) {
	withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
		c := simcluster.New(t, 3, fastLinks)
		block(c, firewall, toLeader(2))
		time.Sleep(maxHandover)
		atOthers := api.Summary{Level: "warning", Text: "The cluster serves, but node2 cannot connect to node1."}
		assert.Equal(t, atOthers, reportOf(t, c, 1).Summary)
		assert.Equal(t, atOthers, reportOf(t, c, 3).Summary)
		atNode2 := api.Summary{Level: "bad", Text: "This node does not serve: node2 cannot connect to the leader, node1. Check the leader's firewall and address."}
		assert.Equal(t, atNode2, reportOf(t, c, 2).Summary)
	})
}

// If node1 failed, the other two could not elect a leader.
func TestNoNodeMayFailWhileTheFollowersCannotConnectToEachOther(t *testing.T) {
	withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
		c := simcluster.New(t, 3, fastLinks)
		block(c, firewall, []connection{{From: 2, To: 3}, {From: 3, To: 2}})
		time.Sleep(maxHandover)
		assert.Equal(t, "The cluster serves, but node3 cannot connect to node2, and node2 cannot connect to node3.", reportOf(t, c, 1).Summary.Text)
	})
}

// withEachSparedConnection runs a test behind a stateful firewall. A node has two connections to each peer. The
// firewall spares either the older or the newer one, and cuts the other.
func withEachSparedConnection(t *testing.T, blocked []connection, test func(*testing.T, *simcluster.Cluster)) {
	for spared, name := range []string{"older spared", "newer spared"} {
		t.Run(name, func(t *testing.T) {
			withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
				c := newTolerantCluster(t, fastLinks)
				for _, p := range c.Processes {
					seen := map[netip.AddrPort]int{}
					p.Spare(func(peer netip.AddrPort) bool {
						seen[peer]++
						return seen[peer] == spared+1
					})
				}
				block(c, firewall, blocked)
				test(t, c)
			})
		})
	}
}

func TestLeaderGivesWayWhicheverConnectionIsCut(t *testing.T) {
	withEachSparedConnection(t, toLeader(2, 3), func(t *testing.T, c *simcluster.Cluster) {
		requireHandover(t, c, 2, 3)
	})
}

func TestFollowerIsNotReadyWhicheverConnectionIsCut(t *testing.T) {
	const maxUnnoticed = 7 * time.Second // kvstore/DESIGN.md
	withEachSparedConnection(t, toLeader(2), func(t *testing.T, c *simcluster.Cluster) {
		time.Sleep(maxUnnoticed)
		assert.ErrorContains(t, c.Readiness(2), "this node cannot connect to the leader, node1")
		assert.Equal(t, "The cluster serves, but node2 cannot connect to node1.", reportOf(t, c, 3).Summary.Text)

		block(c, 0, nil)
		time.Sleep(maxHandover)
		assert.NoError(t, c.Readiness(2))
		c.Timed(simcluster.Address(2), simcluster.Read)
	})
}

// No request uses the Raft connections between the followers until the leader fails.
func TestNoNodeMayFailWhicheverConnectionBetweenTheFollowersIsCut(t *testing.T) {
	withEachSparedConnection(t, []connection{{From: 2, To: 3}, {From: 3, To: 2}}, func(t *testing.T, c *simcluster.Cluster) {
		time.Sleep(maxHandover)
		assert.Equal(t, "The cluster serves, but node3 cannot connect to node2, and node2 cannot connect to node3.", reportOf(t, c, 1).Summary.Text)
	})
}

// Each follower would need the other's vote.
func TestLeaderStaysWhicheverConnectionBetweenTheFollowersIsCut(t *testing.T) {
	blocked := append(toLeader(2, 3), connection{From: 2, To: 3})
	withEachSparedConnection(t, blocked, func(t *testing.T, c *simcluster.Cluster) {
		requireSameLeader(t, c, func() {})
	})
}

// The leader either commits over its Raft connections, or is replaced.
func TestLeaderReportsThatItServesWhicheverOfItsConnectionsIsCut(t *testing.T) {
	withEachSparedConnection(t, []connection{{From: 1, To: 2}, {From: 1, To: 3}}, func(t *testing.T, c *simcluster.Cluster) {
		time.Sleep(maxHandover)
		if report := reportOf(t, c, 1); report.State == "leader" {
			c.Timed(c.Leader, simcluster.Write)
			assert.Equal(t, "The cluster serves, but node1 cannot reach node2 and node3.", report.Summary.Text)
		} else {
			requireHandover(t, c, 2, 3)
		}
	})
}
