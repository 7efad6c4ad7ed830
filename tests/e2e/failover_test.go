package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	dbdb "dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// While a leader is killed or frozen, the clients of the other nodes get no error. Each of their
// writes takes effect once, even if two leaders had it in their logs.
func TestClientsOfOtherNodesNoticeNoDeadLeader(t *testing.T) {
	servers := startCluster(t, 3)
	c := newStoredCounter(t, servers[0])
	for k := range *kills {
		leader := leaderOf(t, servers)
		c.startRawClients(without(servers, leader))
		time.Sleep(200 * time.Millisecond)
		[]func(){leader.kill, leader.pause}[k%2]()
		before := c.acknowledged()
		time.Sleep(1500 * time.Millisecond)
		c.stop()
		assert.Greater(t, c.acknowledged(), before)
		leader.resume()
		awaitVoters(servers)
	}
	c.finish(servers[0])
}

func TestCounterIsExactWhileTheClientsNodesFail(t *testing.T) {
	servers := startCluster(t, 3)
	c := newCounter(t)
	c.startGoClients(servers)
	for k := range *kills {
		c.awaitProgress()
		victim := nodeOf(t, c.goClients[k/2%len(c.goClients)], servers)
		[]func(){victim.kill, victim.pause}[k%2]()
		time.Sleep(time.Second)
		c.awaitProgress()
		victim.resume()
		awaitVoters(servers)
	}
	c.finish(servers[0])
	assert.Zero(t, c.calls[unknown])
}

// nodeOf returns the server that a client talks to.
func nodeOf(t *testing.T, db *dbdb.Client, servers []*server) *server {
	resp, err := db.Do(t.Context(), dbdb.Request{Path: "/healthz"})
	require.NoError(t, err)
	return servers[slices.IndexFunc(servers, func(s *server) bool {
		return strings.HasSuffix(resp.Node, fmt.Sprint(":", s.httpPort))
	})]
}
