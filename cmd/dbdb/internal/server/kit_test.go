package server_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/cmd/dbdb/internal/httpclient"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// testCluster is a cluster with helpers that send a request to one node, without a client's retries and failover.
type testCluster struct {
	*dbdbtest.Cluster
	t      *testing.T
	sender httpclient.Client
}

func wrap(t *testing.T, c *dbdbtest.Cluster) testCluster {
	return testCluster{c, t, httpclient.Client{}.WithDial(c.Dial)}
}

// newCluster starts nodes in virtual time.
func newCluster(t *testing.T, size int, options ...dbdbtest.Option) testCluster {
	return wrap(t, dbdbtest.NewVirtual(t, size, options...))
}

func newUnstarted(t *testing.T, size int, options ...dbdbtest.Option) testCluster {
	return wrap(t, dbdbtest.NewVirtualUnstarted(t, size, options...))
}

// call sends one request without a body to n. The status is 0 if there is no response.
func (c testCluster) call(n *dbdbtest.Node, method, path string) (status int, body string) {
	resp, _ := c.sender.Send(c.t.Context(), n.Addr, client.Request{Method: method, Path: path})
	return resp.Status, string(resp.Body)
}

// requireResponse sends one request to n, and requires a response with this status whose body contains text.
func (c testCluster) requireResponse(n *dbdbtest.Node, method, path string, status int, text string) {
	c.t.Helper()
	got, body := c.call(n, method, path)
	require.Equal(c.t, status, got, body)
	require.Contains(c.t, body, text)
}

// awaitResponse repeats a request to n until the response has this status and its body contains text.
func (c testCluster) awaitResponse(n *dbdbtest.Node, method, path string, status int, text string) {
	c.t.Helper()
	testkit.Eventually(c.t, fmt.Sprintf("%s returns %d %q", path, status, text), func() bool {
		got, body := c.call(n, method, path)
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

// cutLinks drops what one node sends on its connections to another while isCut returns true. Unlike a
// partition, it can cut a single link.
func cutLinks(isCut func(from, to string) bool) dbdbtest.Option {
	names := map[string]string{} // by host
	return func(cfg *server.Config) {
		names[cfg.Bind] = cfg.NodeID
		dial := cfg.Dial
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			host, _, _ := net.SplitHostPort(addr)
			return testkit.DropWrites(conn, func() bool { return isCut(cfg.NodeID, names[host]) }), nil
		}
	}
}
