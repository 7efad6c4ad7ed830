package server_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/cmd/dbdb/internal/recovery"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Two empty nodes of three must not create a cluster, because the third node may hold an existing cluster's data.
func TestEmptyMajorityWaitsForEveryPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newUnstarted(t, 3, func(cfg *server.Config) { cfg.Bootstrap = true })
		c.Nodes[0].Start()
		c.Nodes[1].Start()
		time.Sleep(time.Minute)

		for _, n := range c.Nodes[:2] {
			c.requireResponse(n, "GET", "/readyz", http.StatusServiceUnavailable, c.Nodes[2].Addr+" is unreachable")
		}

		c.Nodes[2].Start()
		testkit.Eventually(t, "all nodes are members", func() bool { return len(c.Leader().Status().Members) == 3 })
	})
}

// The only address in --peers is a load balancer. It routes each node's first three connections back to that
// node, which therefore seems to be alone. It then moves on to the next node after every three connections.
func TestLoadBalancerInPeersBlocksBootstrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c testCluster
		var started sync.WaitGroup
		started.Add(1)
		c = newUnstarted(t, 3, func(cfg *server.Config) {
			var dials atomic.Int32
			cfg.Peers = []string{"balancer:8221"}
			cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
				started.Wait()
				self := slices.IndexFunc(c.Nodes, func(n *dbdbtest.Node) bool { return n.Name == cfg.NodeID })
				turn := int(dials.Add(1)-1) / 3
				return c.Dial(ctx, c.Nodes[(self+turn)%3].Addr)
			}
		})
		for _, n := range c.Nodes {
			n.Start()
			c.awaitResponse(n, "GET", "/v1/members", http.StatusOK, "founder")
		}

		started.Done()
		for _, n := range c.Nodes {
			c.awaitResponse(n, "GET", "/readyz", http.StatusServiceUnavailable,
				"balancer:8221 has responded as both node")
			assert.Empty(t, n.Status().Cluster)
		}
	})
}

// The node's --peers has only an alias that leads back to the node. newCluster fails the test unless the node
// becomes a ready voter.
func TestSingleNodeListedByAnAliasBootstraps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newCluster(t, 1, func(cfg *server.Config) {
			cfg.Peers = []string{"alias:8221"}
			dial := cfg.Dial
			cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
				return dial(ctx, fmt.Sprint(cfg.Bind, ":", cfg.HTTPPort))
			}
		})
	})
}

// The restore of an empty backup begins with a snapshot of an empty store. A node that restarts alone has
// applied only that snapshot, and must not serve stale reads from it.
func TestStaleReadNeedsLeaderAfterRestartFromEmptySnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newUnstarted(t, 2)
		restore := recovery.Config{DataDir: c.Nodes[0].Dir, NodeID: "node1", Confirmed: true, Out: t.Output()}
		require.NoError(t, recovery.Restore(t.Context(), restore, strings.NewReader(apptest.EmptyBackup)))
		c.Nodes[0].Start()
		c.Nodes[1].Start()
		c.awaitResponse(c.Nodes[1], "GET", "/readyz", http.StatusOK, "")
		c.Leader()
		c.requireResponse(c.Nodes[0], "PUT", "/v1/kv/x", http.StatusNoContent, "")

		for _, n := range c.Nodes { // node1 wrote the snapshot, and node2 received it.
			c.Nodes[0].Stop()
			c.Nodes[1].Stop()
			n.Start()
			testkit.Eventually(t, "the snapshot is loaded", func() bool { return n.Status().AppliedIndex > 0 })
			c.requireResponse(n, "GET", "/v1/kv/x?consistency=stale", http.StatusServiceUnavailable, "")
		}
		c.Nodes[0].Start()
		c.awaitResponse(c.Nodes[1], "GET", "/v1/kv/x?consistency=stale", http.StatusOK, "")
	})
}

func TestShutdownTransfersLeadershipWhileServing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cfg server.Config
		c := newCluster(t, 2, saveConfig("node1", &cfg))
		n, successor := c.Nodes[0], c.Nodes[1]
		n.Stop()
		var log testkit.Buffer
		cfg.Logger = log.Logger()
		stop := start(t, cfg)
		c.awaitResponse(n, "POST", "/v1/leader/transfer?to=node1", http.StatusOK, "")

		successor.Freeze() // The transfer cannot finish until the successor thaws.
		var running sync.WaitGroup
		running.Go(stop)
		testkit.Eventually(t, "the transfer begins", func() bool {
			return strings.Contains(log.String(), "node1 transfers leadership")
		})
		c.requireResponse(n, "GET", "/readyz", http.StatusServiceUnavailable,
			"[-]running failed: this node is stopping\n")

		var status int
		running.Go(func() { status, _ = c.call(n, "PUT", "/v1/kv/x") })
		time.Sleep(10 * time.Millisecond) // Let the write reach node1 during the transfer.
		successor.Thaw()
		running.Wait()

		assert.Equal(t, http.StatusNoContent, status)
		assert.Equal(t, "node2", successor.Status().Leader)
		_, err := c.Dial(t.Context(), n.Addr)
		assert.ErrorIs(t, err, syscall.ECONNREFUSED)
	})
}

// A harness calls Run without a command line, so Run itself must ignore the host.
func TestRunIgnoresAnUnspecifiedAdvertiseHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(cfg *server.Config) { cfg.AdvertiseHost = "0.0.0.0" })
		for _, n := range c.Nodes {
			c.awaitResponse(c.Nodes[0], "GET", "/v1/members", http.StatusOK, n.Addr)
		}
	})
}

// Removing node2 would leave node1 and the frozen node3, which cannot commit. The leader must notice that
// even in a new cluster, where it has not yet opened the connection on which it asks for node3's status.
func TestFrozenVoterOfANewClusterPreventsARemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.Nodes[2].Freeze()

		c.requireResponse(c.Nodes[0], "DELETE", "/v1/members/node2", http.StatusConflict, "would_lose_quorum")
	})
}
