package server_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check that a follower is not ready while it lacks few entries, but needs long to receive them.

// slowLinkToNode3 is a dbdbtest.Option that limits each connection to node3 to 100 kB/s while isSlow is set.
func slowLinkToNode3(isSlow *atomic.Bool) dbdbtest.Option {
	names := map[string]string{} // by host
	return func(cfg *server.Config) {
		names[cfg.Bind] = cfg.NodeID
		dial := cfg.Dial
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dial(ctx, addr)
			host, _, _ := net.SplitHostPort(addr)
			if err != nil || names[host] != "node3" {
				return conn, err
			}
			return slowConn{conn, isSlow}, nil
		}
	}
}

type slowConn struct {
	net.Conn
	isSlow *atomic.Bool
}

func (c slowConn) Write(p []byte) (int, error) {
	if c.isSlow.Load() {
		time.Sleep(time.Duration(len(p)) * time.Second / 100_000)
	}
	return c.Conn.Write(p)
}

// writeMegabyte writes the keys k0 to k199.
func (c testCluster) writeMegabyte() {
	db := c.Client()
	for k := range 200 {
		_, err := db.Set(c.t.Context(), fmt.Sprint("k", k), strings.Repeat("v", 5000))
		require.NoError(c.t, err)
	}
}

func TestRestartedFollowerIsReadyOnlyOnceItServesReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isSlow atomic.Bool
		c := newCluster(t, 3, slowLinkToNode3(&isSlow))
		node3 := c.Nodes[2]
		node3.Stop()
		c.writeMegabyte()
		isSlow.Store(true)

		node3.Start()
		started := time.Now()
		c.awaitResponse(node3, "GET", "/readyz", http.StatusOK, "")

		assert.Greater(t, time.Since(started), 5*time.Second, "the link must have been slow")
		c.requireResponse(node3, "GET", "/v1/kv/k199", http.StatusOK, "")
	})
}

func TestFollowerThatFallsBehindIsNotReadyUntilItHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isSlow atomic.Bool
		c := newCluster(t, 3, slowLinkToNode3(&isSlow))
		node3 := c.Nodes[2]
		isSlow.Store(true)
		c.writeMegabyte()

		c.requireResponse(node3, "GET", "/v1/kv/k199", http.StatusServiceUnavailable, "")
		time.Sleep(1500 * time.Millisecond) // node3 needs one more poll of the leader, which comes once a second.

		c.requireResponse(node3, "GET", "/readyz", http.StatusServiceUnavailable, "[-]applied failed: this node is catching up")
		c.requireResponse(c.Nodes[0], "GET", "/v1/cluster", http.StatusOK, "No other node may fail until node3 has caught up.")
		testkit.Eventually(t, "node3 has caught up", func() bool {
			status, _ := c.call(node3, "GET", "/v1/kv/k199")
			return status == http.StatusOK
		})
		c.requireResponse(node3, "GET", "/readyz", http.StatusOK, "")
	})
}
