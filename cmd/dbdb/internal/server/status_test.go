package server_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestNodeThatReachesOnlyTheLeaderReportsAWorkingCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cut atomic.Bool
		c := newCluster(t, 5, cutLinks(func(from, to string) bool { return cut.Load() && from == "node5" && to != "node1" }))
		c.requireResponse(c.Nodes[0], "POST", "/v1/leader/transfer?to=node1", 200, "")
		cut.Store(true)
		c.awaitResponse(c.Nodes[4], "GET", "/v1/cluster", 200, "The cluster serves, but node5 cannot reach ")
		c.requireResponse(c.Nodes[4], "PUT", "/v1/kv/x", 204, "")
	})
}
