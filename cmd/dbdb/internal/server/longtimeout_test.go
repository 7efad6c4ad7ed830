package server_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/internal/server"

	"github.com/stretchr/testify/assert"
)

// A long --election-timeout delays the replacement of a leader, but must not delay the first election after a
// restart.
//
// The node with the shorter log starts first, and fails several pre-votes before the other node starts.
func TestRestartedClusterElectsALeaderWhateverTheElectionTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(cfg *server.Config) { cfg.ElectionTimeout = 10 * time.Minute })
		behind, ahead := c.Nodes[2], c.Nodes[1]
		behind.Stop()
		c.requireResponse(ahead, "PUT", "/v1/kv/x", http.StatusNoContent, "")
		ahead.Stop()
		c.Nodes[0].Stop()

		behind.Start()
		time.Sleep(3 * time.Second)
		ahead.Start()
		begin := time.Now()
		c.awaitResponse(behind, "GET", "/v1/kv/x", http.StatusOK, "")

		// Two seconds cover the longest backoff between dials, plus one election.
		assert.Less(t, time.Since(begin), 2*time.Second, "the nodes must not wait for the election timeout")
	})
}
