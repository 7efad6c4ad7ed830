package server_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"dbdb/cmd/dbdb/dbdbtest"
)

func TestNodeThatReachesOnlyTheLeaderReportsAWorkingCluster(t *testing.T) {
	t.Parallel()
	var cut atomic.Bool
	var owners sync.Map // of each address
	c := dbdbtest.New(t, 5, dbdbtest.WithEnvironment(func(node string, env *dbdbtest.Environment) {
		listen, dial := env.Listen, env.Dial
		env.Listen = func(addr string) (net.Listener, error) {
			owners.Store(addr, node)
			return listen(addr)
		}
		env.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dial(ctx, addr)
			peer, _ := owners.Load(addr)
			return cuttableConn{conn, func() bool { return cut.Load() && node == "node5" && peer != "node1" }}, err
		}
	}))
	awaitResponse(t, c.Nodes[0], "POST", "/v1/leader/transfer?to=node1", 200, "")
	cut.Store(true)
	awaitResponse(t, c.Nodes[4], "GET", "/v1/cluster", 200, "The cluster serves, but node5 cannot reach ")
	awaitResponse(t, c.Nodes[4], "PUT", "/v1/kv/x", 204, "")
}
