package recovery_test

import (
	"iter"
	"net/http"
	"os"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/app"
	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests what nodes and clients do if a majority that was given up as lost starts again with its data, and
// serves. That takes --overrule, or a release that does not halt. ../server/halt_test.go has the usual case.

// clientSettles is enough time for a client to poll its endpoints several times.
const clientSettles = time.Minute

// newClient returns a Go client whose endpoints are these nodes.
func newClient(m *apptest.Machine, nodes ...*apptest.Node) *client.Client {
	cfg := client.Config{Dial: m.Dial}
	for _, n := range nodes {
		cfg.Endpoints = append(cfg.Endpoints, n.Addr())
	}
	c, err := client.New(cfg)
	require.NoError(m.T, err)
	m.T.Cleanup(func() { c.Close() })
	return c
}

// settledX reads x once a second until the client has settled, and returns the last value. CheckServing sets x to the
// name of a node, so the value tells the clusters apart.
func settledX(t *testing.T, c *client.Client) (value string) {
	t.Helper()
	for range clientSettles / time.Second {
		time.Sleep(time.Second)
		e, err := c.Get(t.Context(), "x")
		require.NoError(t, err)
		value = e.Value
	}
	return value
}

// assertStaysUnavailable reads x until the client has settled, and expects each read to fail.
func assertStaysUnavailable(t *testing.T, c *client.Client) {
	t.Helper()
	for begin := time.Now(); time.Since(begin) < clientSettles; time.Sleep(time.Second) {
		_, err := c.Get(t.Context(), "x")
		require.ErrorIs(t, err, client.ErrUnavailable)
	}
}

// reviveBeside starts nodes of the old cluster so that they serve beside the running, recovered node.
func reviveBeside(recovered *apptest.Node, nodes ...*apptest.Node) {
	apptest.StartAll(nodes, recovered.OverruleFlag())
	for _, n := range nodes {
		n.AwaitReady()
	}
}

func TestClientStaysWithTheRecoveredCluster(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.ServingTrio()
		c := newClient(m, node1, node2, node3)
		require.Equal(t, "node1", settledX(t, c))
		apptest.ShutDownAll(node1, node2, node3)
		node3.RecoverAlone()
		require.Equal(t, "node3", settledX(t, c))

		reviveBeside(node3, node1, node2)

		assert.Equal(t, "node3", settledX(t, c))
	})
}

// The client has never used the old cluster, but its fencing tokens would fall there all the same.
func TestClientThatBeganInTheRecoveredClusterStaysThere(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.ServingTrio()
		apptest.ShutDownAll(node1, node2, node3)
		node3.RecoverAlone()
		c := newClient(m, node1, node2, node3)
		require.Equal(t, "node3", settledX(t, c))

		reviveBeside(node3, node1, node2)

		assert.Equal(t, "node3", settledX(t, c))
	})
}

// When the majority returns, the clusters share no member anymore, and no endpoint belongs to the recovered cluster.
func TestClientStaysWithARecoveredClusterThatHasMovedToNewHosts(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.ServingTrio()
		c := newClient(m, node1, node2, node3)
		require.Equal(t, "node1", settledX(t, c))
		apptest.ShutDownAll(node1, node2, node3)
		node3.RecoverAlone()
		added := node3.GrowBy("node4", "node5")
		require.Equal(t, "node3", settledX(t, c))
		added[0].Remove("node3")
		node3.ShutDown()

		apptest.Revive(node1, node2)

		assert.Equal(t, "node3", settledX(t, c))
	})
}

// The operator has given up the recovered cluster, but one of its nodes still runs. Only a restart moves the client.
func TestClientStaysWithARecoveredClusterWithoutAQuorum(t *testing.T) {
	for name, isConfigured := range map[string]bool{"at an endpoint": true, "at a discovered address": false} {
		t.Run(name, func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				node1, node2, node3 := m.ServingTrio()
				c := newClient(m, node1, node2, node3)
				apptest.ShutDownAll(node1, node2, node3)
				node3.RecoverAlone()
				node4 := node3.GrowBy("node4")[0]
				require.Equal(t, "node3", settledX(t, c))

				reviveBeside(node3, node1, node2)
				if isConfigured {
					node4.ShutDown()
				} else {
					node3.ShutDown()
				}

				assertStaysUnavailable(t, c)
			})
		})
	}
}

func TestClientAwaitsTheRecoveredClusterWhileOnlyTheOldOneServes(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.ServingTrio()
		apptest.ShutDownAll(node1, node2, node3)
		node3.RecoverAlone()
		node4 := node3.GrowBy("node4")[0]
		c := newClient(m, node1, node3, node4)
		require.Equal(t, "node3", settledX(t, c))
		apptest.ShutDownAll(node3, node4)
		apptest.Revive(node1, node2)
		assertStaysUnavailable(t, c)

		apptest.Revive(node3, node4)

		assert.Equal(t, "node3", settledX(t, c))
	})
}

// The shared member does not say which cluster is the recovered one, so the old cluster must not hold a client.
func TestClientLeavesTheOldClusterOnceMostEndpointsBelongToTheRecoveredOne(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.ServingTrio()
		apptest.ShutDownAll(node1, node2, node3)
		node3.RecoverAlone()
		node4 := node3.GrowBy("node4")[0]
		apptest.ShutDownAll(node3, node4)
		apptest.Revive(node1, node2)
		c := newClient(m, node1, node3, node4)
		require.Equal(t, "node1", settledX(t, c))

		apptest.Revive(node3, node4)

		assert.Equal(t, "node3", settledX(t, c))
	})
}

// A watch gets no positions, so only its markers tell the client how far the restored cluster's index has jumped.
func TestWatchDoesNotReturnToAnOldMajorityWhoseIndexHasJumpedToo(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		old := m.NewNode("old").RestoreFrom(apptest.EmptyBackup).Start().AwaitReady()
		old.ShutDown()
		restored := m.NewNode("restored").RestoreFrom(apptest.WholeBackup).Start().AwaitReady()
		next, stop := iter.Pull2(newClient(m, old, restored).Watch(t.Context(), ""))
		defer stop()
		_, err, _ := next()
		require.NoError(t, err)

		restored.ShutDown()
		apptest.Revive(old)
		_, err, _ = next()

		assert.ErrorIs(t, err, client.ErrUnavailable)
	})
}

func TestClientWithOneEndpointStaysWhileItsClusterServesElsewhere(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, _ := m.ServingTrio()
		c := newClient(m, node1)
		require.Equal(t, "node1", settledX(t, c))
		node2.Remove("node1")
		node1.ShutDown()

		stranger := m.NewNode("stranger")
		stranger.HTTPPort = node1.HTTPPort
		apptest.CheckServing(t, stranger.RestoreFrom(apptest.EmptyBackup).Start().AwaitReady())

		assert.Equal(t, "node1", settledX(t, c))
	})
}

// The other cluster has the higher index, so the client cannot tell it from a restored cluster.
func TestStrayedClientDoesNotReturn(t *testing.T) {
	for other, name := range map[string]string{"from an accidental cluster": "node3", "from an unrelated cluster": "stranger"} {
		t.Run(other, func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				node1, node2, node3 := m.ServingTrio()
				c := newClient(m, node1, node2, node3)
				require.Equal(t, "node1", settledX(t, c))
				apptest.ShutDownAll(node1, node2, node3)
				stray := m.NewNode(name)
				stray.HTTPPort = node3.HTTPPort // Its Raft port is new, so the first cluster's leader cannot stop it.
				apptest.CheckServing(t, stray.RestoreFrom(apptest.EmptyBackup).Start().AwaitReady())
				require.Equal(t, name, settledX(t, c))

				apptest.Revive(node1, node2)

				assert.Equal(t, name, settledX(t, c))
				node1.RequireX("node1")
			})
		})
	}
}

func TestBothClustersReportTheReturnOfTheMajority(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.ServingTrio()
		apptest.ShutDownAll(node1, node2, node3)
		node3.RecoverAlone()
		node4 := node3.GrowBy("node4")[0]

		reviveBeside(node3, node1, node2)

		reports := map[*apptest.Node]string{
			node1: "^Split brain: node[12] leads this cluster, but node3 was recovered into another cluster",
			node2: "^Split brain: node[12] leads this cluster, but node3 was recovered into another cluster",
			node3: "^Split brain: node3 was recovered into cluster .*, but its old cluster .* is running, and node[12] leads it",
			node4: "^Split brain: node3 was recovered into cluster ",
		}
		time.Sleep(2 * time.Second)
		for range 30 {
			time.Sleep(time.Second)
			for n, report := range reports {
				code, status, _ := m.RunOnce(nil, "status", "--http", n.Addr())
				require.Regexp(t, report, status)
				require.Equal(t, app.ExitFailure, code)
				readiness, _ := n.Call("GET", "/readyz", "")
				require.Equal(t, http.StatusOK, readiness, "%s must keep serving", n.Name)
			}
		}
		_, metrics := node3.Call("GET", "/metrics", "")
		assert.Contains(t, metrics, "\ndbdb_split_brain 1\n")
	})
}

// A leftover node keeps asking for votes, but its cluster accepts no writes.
func TestReportEndsWhenTheOldClusterHasNoLeader(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.ServingTrio()
		apptest.ShutDownAll(node1, node2, node3)
		node3.RecoverAlone()
		reviveBeside(node3, node1, node2)
		node3.AwaitSummary("Split brain")

		node2.ShutDown()

		node3.AwaitSummary("The cluster serves")
		for range 30 {
			time.Sleep(time.Second)
			require.Empty(t, node3.Status().SplitBrain)
		}
	})
}

// The test follows "Two clusters" in recovery.md, for a recovered node that no client has reached.
func TestOldClusterCanBeKeptIfItReturnsBeforeTheRecoveredNodeStarts(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.ServingTrio()
		apptest.ShutDownAll(node1, node2, node3)
		code, _, stderr := node3.RunRecover("--yes")
		require.Zero(t, code, stderr)
		apptest.Revive(node1, node2)

		node3.Start("--join", node1.Addr())
		node3.AwaitHalt("another cluster")
		node3.ShutDown()
		node1.Remove("node3")
		require.NoError(t, os.Rename(node3.Dir, node3.Dir+".damaged"))
		node3.Start("--join", node1.Addr())

		node3.AwaitSummary("The cluster serves. One node may fail.")
		node3.RequireX("node1")
	})
}
