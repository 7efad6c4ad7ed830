package server_test

import (
	"context"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/internal/server"

	"github.com/stretchr/testify/require"
)

// These tests check the diagnosis and the advice that GET /v1/cluster gives under various faults.

func TestNodeThatReachesOnlyTheLeaderReportsAWorkingCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cut atomic.Bool
		c := newCluster(t, 5, cutLinks(func(from, to string) bool {
			return cut.Load() && from == "node5" && to != "node1"
		}))
		c.requireResponse(c.Nodes[0], "POST", "/v1/leader/transfer?to=node1", http.StatusOK, "")

		cut.Store(true)
		c.awaitResponse(c.Nodes[4], "GET", "/v1/cluster", http.StatusOK, "The cluster serves, but node5 cannot reach ")
		c.requireResponse(c.Nodes[4], "PUT", "/v1/kv/x", http.StatusNoContent, "")
	})
}

func TestAdviceAfterLostDisksNeedsNoQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for _, n := range c.Nodes[1:] {
			n.Stop()
			require.NoError(t, os.RemoveAll(n.Dir))
		}
		c.Nodes[1].Start()
		c.awaitResponse(c.Nodes[0], "GET", "/v1/cluster", http.StatusOK,
			"node2 runs without its data. If node3 is down, start node3;")

		c.Nodes[2].Start()
		time.Sleep(20 * time.Second)
		c.requireResponse(c.Nodes[0], "GET", "/v1/cluster", http.StatusOK,
			"node2 and node3 run without their data, and 2 of 3 are needed. "+
				"If a majority of the voters are lost for good, delete nothing")
		c.requireResponse(c.Nodes[1], "GET", "/v1/cluster", http.StatusOK,
			"node1 reaches 1 of 3 voters. If a majority of the voters are lost for good, delete nothing")
	})
}

func TestNodeThatTheLeaderCannotReachIsNotReportedHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cut atomic.Bool
		c := newCluster(t, 3, cutLinks(func(from, to string) bool {
			return cut.Load() && from == "node1" && to == "node3"
		}))
		require.Equal(t, "node1", c.Leader().Name)
		time.Sleep(3 * time.Second)

		cut.Store(true)
		time.Sleep(5 * time.Second)

		c.requireResponse(c.Nodes[2], "GET", "/v1/cluster", http.StatusOK, "This node is cut off from the leader")
		c.requireResponse(c.Nodes[2], "GET", "/v1/kv/x", http.StatusServiceUnavailable,
			"the leader cannot reach this node")
		c.requireResponse(c.Nodes[1], "GET", "/v1/cluster", http.StatusOK, "No other node may fail")
	})
}

// A firewall blocks new connections to the leader, node1, but spares open connections. It does no harm until
// node2 restarts, as in a rolling upgrade. While the firewall stays, the report must not say that another node
// may fail.
func TestNoNodeMayFailAfterARestartedNodeCannotConnectToTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const node1Host = "127.77.0.1" // on the simulated network
		var hasFirewall atomic.Bool
		c := newCluster(t, 3, func(cfg *server.Config) {
			dial := cfg.Dial
			cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if hasFirewall.Load() && strings.HasPrefix(addr, node1Host+":") {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return dial(ctx, addr)
			}
		})
		c.awaitResponse(c.Nodes[0], "GET", "/v1/cluster", http.StatusOK, "One node may fail")
		time.Sleep(2 * time.Second)

		hasFirewall.Store(true)
		c.Nodes[1].Stop()
		c.Nodes[1].Start()

		for range 100 {
			_, report := c.call(c.Nodes[0], "GET", "/v1/cluster")
			require.NotContains(t, report, "One node may fail")
			time.Sleep(50 * time.Millisecond)
		}
		c.requireResponse(c.Nodes[0], "GET", "/v1/cluster", http.StatusOK,
			"The cluster serves, but node2 cannot connect to node1.")
	})
}

func TestWaitingBootstrapNamesADNSTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cfg server.Config
		c := newUnstarted(t, 1, saveConfig("node1", &cfg))
		cfg.Bootstrap = false
		cfg.Peers = []string{"node2.invalid:8221"}
		cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, &net.OpError{Op: "dial", Err: &net.DNSError{UnwrapErr: ctx.Err(), IsTimeout: true}}
		}

		start(t, cfg)
		c.awaitResponse(c.Nodes[0], "GET", "/v1/cluster", http.StatusOK,
			"node2.invalid:8221 is unreachable: the DNS lookup timed out")
	})
}
