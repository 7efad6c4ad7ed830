package server_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/internal/server"
	"dbdb/raft"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

// node2 gets only the first part of the log, so it never learns that its addition was committed.
func TestNewcomerThatIsRemovedWhileItCatchesUpStaysOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hasEntries atomic.Bool
		cutLeader := cutLinks(func(from, _ string) bool { return from == "node1" && hasEntries.Load() })
		c := newUnstarted(t, 2, cutLeader, func(cfg *server.Config) {
			cfg.Bootstrap = cfg.NodeID == "node1"
			if !cfg.Bootstrap {
				cfg.Join = cfg.Peers[:1]
				cfg.Tracer = func(e raft.Event) { hasEntries.CompareAndSwap(false, e.Rule == raft.RuleAppend) }
			}
			cfg.Peers = nil
		})
		node1, node2 := c.Nodes[0], c.Nodes[1]
		node1.Start()
		c.awaitResponse(node1, "GET", "/readyz", http.StatusOK, "")
		for range 8 {
			_, err := c.Client().Set(t.Context(), "large", strings.Repeat("x", 512<<10))
			require.NoError(t, err)
		}
		node2.Start()
		testkit.Eventually(t, "node2 has entries", hasEntries.Load)
		c.requireResponse(node1, "DELETE", "/v1/members/node2", http.StatusOK, "")
		time.Sleep(10 * time.Second)

		require.NotZero(t, node2.Status().RemovedAt)
		require.Len(t, node1.Status().Members, 1)
	})
}
