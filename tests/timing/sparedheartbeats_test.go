package timing

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit/simcluster"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests a stateful firewall that spares the connections with the leader's heartbeats, and cuts the leader's
// other connections. No follower then starts an election. In every test, node1 leads at first.

// spareHeartbeats lets node1's Raft connections pass every firewall. Each is node1's oldest connection to its peer,
// because a leader replicates to a new member before it polls that member.
func spareHeartbeats(c *simcluster.Cluster) {
	seen := map[netip.AddrPort]bool{}
	c.Processes[0].Spare(func(peer netip.AddrPort) bool {
		isOldest := !seen[peer]
		seen[peer] = true
		return isOldest
	})
}

// fromLeader returns the connections from node1 to these nodes.
func fromLeader(nodes ...int) (connections []connection) {
	for _, node := range nodes {
		connections = append(connections, connection{From: 1, To: node})
	}
	return connections
}

func TestLeaderGivesWayIfOnlyItsHeartbeatsPass(t *testing.T) {
	for _, followers := range [][]int{{2, 3}, {2, 3, 4, 5}} {
		for _, links := range []simcluster.Delays{fastLinks, slowLinks} {
			t.Run(fmt.Sprintf("%d followers, links of %v", len(followers), links.Link), func(t *testing.T) {
				withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
					c := simcluster.New(t, 1+len(followers), fastLinks)
					c.Delays.Store(&links)
					time.Sleep(2 * time.Second)
					spareHeartbeats(c)

					block(c, firewall, append(toLeader(followers...), fromLeader(followers...)...))

					requireHandover(t, c, followers...)
				})
			})
		}
	}
}

func TestFollowerGetsASnapshotIfOnlyTheHeartbeatsPass(t *testing.T) {
	const (
		snapshotBytes = 4 << 10
		writes        = 200 // This overfills the leader's pipeline to node3, so the later entries are compacted unsent.
	)
	snapshotOften := func(_ int, config *dbdbtest.ServeConfig) { config.SnapshotBytes = snapshotBytes }
	largeWrite := simcluster.Request{Method: "PUT", Path: "/v1/kv/x", Body: strings.Repeat("v", snapshotBytes)}
	withEachFirewall(t, func(t *testing.T, firewall simnet.Firewall) {
		c := simcluster.New(t, 3, fastLinks, snapshotOften)
		spareHeartbeats(c)
		block(c, firewall, fromLeader(3))
		withFastDisks := *c.Delays.Load()
		withSlowDisk := withFastDisks
		withSlowDisk.NodeFsync = map[int]time.Duration{3: maxFsync}

		// node3 falls so far behind that it needs a snapshot.
		c.Delays.Store(&withSlowDisk)
		for range writes {
			c.Timed(c.Leader, largeWrite)
		}
		c.Delays.Store(&withFastDisks)
		time.Sleep(maxHandover)

		_, err := c.Send(simcluster.Address(3), simcluster.Read)
		require.NoError(t, err)
		assert.Equal(t, "node1", reportOf(t, c, 3).Leader)
	})
}
