package server_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/cmd/dbdb/internal/transport"
	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestMain raises the default of -parallel, because these tests mostly wait.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "16")
	m.Run()
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(10 * time.Millisecond) {
		require.True(t, time.Now().Before(deadline), "timed out waiting until %s", what)
	}
}

// call returns status 0 if there is no response.
func call(t *testing.T, n *dbdbtest.Node, method, path string) (status int, body string) {
	resp, _ := transport.Client{}.Send(t.Context(), n.Addr, client.Request{Method: method, Path: path})
	return resp.Status, string(resp.Body)
}

func awaitResponse(t *testing.T, n *dbdbtest.Node, method, path string, status int, text string) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s returns %d %q", path, status, text), func() bool {
		got, body := call(t, n, method, path)
		return got == status && strings.Contains(body, text)
	})
}

// saveConfig copies a node's configuration, for a test that calls Run itself.
func saveConfig(name string, to *server.Config) dbdbtest.Option {
	return func(cfg *server.Config) {
		if cfg.NodeID == name {
			*to = *cfg
		}
	}
}

// start runs a node, and returns a function that stops it gracefully.
func start(t *testing.T, cfg server.Config) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { assert.NoError(t, server.Run(ctx, cfg)) })
	t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

// The missing node may be the only one with data.
func TestEmptyMajorityWaitsForEveryPeer(t *testing.T) {
	t.Parallel()
	c := dbdbtest.NewUnstarted(t, 3, func(cfg *server.Config) { cfg.Bootstrap, cfg.PeersTimeout = true, time.Millisecond })
	c.Nodes[0].Start()
	c.Nodes[1].Start()
	time.Sleep(time.Second)
	for _, n := range c.Nodes[:2] {
		awaitResponse(t, n, "GET", "/readyz", 503, c.Nodes[2].Addr+" is unreachable")
	}
	c.Nodes[2].Start()
	eventually(t, "all nodes are members", func() bool { return len(c.Leader().Status().Members) == 3 })
}

// Every node reaches itself first, as if it were the only one in its list.
func TestLoadBalancerInPeersBlocksBootstrap(t *testing.T) {
	t.Parallel()
	var c *dbdbtest.Cluster
	var started sync.WaitGroup
	started.Add(1)
	c = dbdbtest.NewUnstarted(t, 3, func(cfg *server.Config) {
		var dials atomic.Int32
		cfg.Peers = []string{"balancer:8221"}
		cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
			started.Wait()
			self := slices.IndexFunc(c.Nodes, func(n *dbdbtest.Node) bool { return n.Name == cfg.NodeID })
			turn := int(dials.Add(1)-1) / 3
			return transport.Dial(ctx, c.Nodes[(self+turn)%3].Addr)
		}
	})
	for _, n := range c.Nodes {
		n.Start()
		awaitResponse(t, n, "GET", "/v1/members", 200, "founder")
	}
	started.Done()
	for _, n := range c.Nodes {
		awaitResponse(t, n, "GET", "/readyz", 503, "balancer:8221 has responded as both node")
		assert.Empty(t, n.Status().Cluster)
	}
}

func TestSingleNodeListedByAnAliasBootstraps(t *testing.T) {
	t.Parallel()
	dbdbtest.New(t, 1, func(cfg *server.Config) {
		cfg.Peers = []string{"alias:8221"}
		cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
			return transport.Dial(ctx, fmt.Sprint("127.0.0.1:", cfg.HTTPPort))
		}
	})
}

func TestStaleReadNeedsLeaderAfterRestartFromEmptySnapshot(t *testing.T) {
	t.Parallel()
	c := dbdbtest.New(t, 2, func(cfg *server.Config) { cfg.AdvanceIndex = true })
	awaitResponse(t, c.Nodes[0], "PUT", "/v1/kv/x", 204, "")
	for _, n := range c.Nodes { // one wrote the snapshot, and the other received it
		c.Nodes[0].Stop()
		c.Nodes[1].Stop()
		n.Start()
		eventually(t, "the snapshot is loaded", func() bool { return n.Status().AppliedIndex > 0 })
		status, body := call(t, n, "GET", "/v1/kv/x?consistency=stale")
		assert.Equal(t, 503, status, body)
	}
	c.Nodes[0].Start()
	awaitResponse(t, c.Nodes[1], "GET", "/v1/kv/x?consistency=stale", 200, "")
}

// logHook runs for each log line, and blocks the node meanwhile.
type logHook func(line string)

func (hook logHook) Write(line []byte) (int, error) {
	hook(string(line))
	return len(line), nil
}

func TestShutdownTransfersLeadershipWhileServing(t *testing.T) {
	t.Parallel()
	var cfg server.Config
	n := dbdbtest.New(t, 2, saveConfig("node1", &cfg)).Nodes[0]
	n.Stop()
	eventually(t, "a write succeeds during the transfer", func() bool { // an election may come first
		var writing sync.WaitGroup
		var status int
		cfg.Logger = slog.New(slog.NewTextHandler(logHook(func(line string) {
			if strings.Contains(line, "transfers leadership") {
				if code, body := call(t, n, "GET", "/readyz"); code == 503 && strings.Contains(body, "[-]running failed: this node is stopping\n") {
					writing.Go(func() { status, _ = call(t, n, "PUT", "/v1/kv/x") })
				}
			}
		}), nil))
		stop := start(t, cfg)
		awaitResponse(t, n, "POST", "/v1/leader/transfer?to=node1", 200, "")
		stop()
		writing.Wait()
		return status == 204
	})
	_, err := net.Dial("tcp", n.Addr)
	assert.ErrorIs(t, err, syscall.ECONNREFUSED)
}
