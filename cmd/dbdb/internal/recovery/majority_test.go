package main

import (
	"net/http"
	"os"
	"testing"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests what nodes and clients do if a majority that was given up as lost starts again with its data, and
// serves. That takes --overrule, or a release that does not halt. halt_test.go has the usual case.

// clientSettles is enough time for a client to poll its endpoints several times.
const clientSettles = time.Minute

// newClient returns a Go client whose endpoints are these nodes.
func (m *machine) newClient(nodes ...*testNode) *client.Client {
	cfg := client.Config{Dial: m.dial}
	for _, n := range nodes {
		cfg.Endpoints = append(cfg.Endpoints, n.addr())
	}
	c, err := client.New(cfg)
	require.NoError(m.t, err)
	m.t.Cleanup(func() { c.Close() })
	return c
}

// settledX reads x once a second until the client has settled, and returns the last value. checkServing sets x to the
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

// servingTrio returns a cluster of three nodes in which x is "node1".
func (m *machine) servingTrio() (node1, node2, node3 *testNode) {
	node1, node2, node3 = m.newTrio()
	checkServing(m.t, node1, node2, node3)
	return node1, node2, node3
}

// recoverAlone recovers a stopped node, starts it, and sets x to its name.
func (n *testNode) recoverAlone() {
	n.t.Helper()
	code, _, stderr := n.runRecover("--yes")
	require.Zero(n.t, code, stderr)
	checkServing(n.t, n.start().awaitReady())
}

// revive starts stopped nodes with their data, and waits until they serve.
func revive(nodes ...*testNode) {
	startAll(nodes)
	for _, n := range nodes {
		n.awaitReady()
	}
}

// reviveBeside starts nodes of the old cluster so that they serve beside the running, recovered node.
func reviveBeside(recovered *testNode, nodes ...*testNode) {
	startAll(nodes, recovered.overruleFlag())
	for _, n := range nodes {
		n.awaitReady()
	}
}

// growBy adds new voters to the cluster of n.
func (n *testNode) growBy(names ...string) (added []*testNode) {
	voters := n.voters() + len(names)
	for _, name := range names {
		added = append(added, n.machine.newNode(name).start("--join", n.addr()).awaitReady())
	}
	testkit.Eventually(n.t, "the new nodes vote", func() bool { return n.voters() == voters })
	return added
}

func TestClientStaysWithTheRecoveredCluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.servingTrio()
		c := m.newClient(node1, node2, node3)
		require.Equal(t, "node1", settledX(t, c))
		shutDownAll(node1, node2, node3)
		node3.recoverAlone()
		require.Equal(t, "node3", settledX(t, c))

		reviveBeside(node3, node1, node2)

		assert.Equal(t, "node3", settledX(t, c))
	})
}

// The client has never used the old cluster, but its fencing tokens would fall there all the same.
func TestClientThatBeganInTheRecoveredClusterStaysThere(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.servingTrio()
		shutDownAll(node1, node2, node3)
		node3.recoverAlone()
		c := m.newClient(node1, node2, node3)
		require.Equal(t, "node3", settledX(t, c))

		reviveBeside(node3, node1, node2)

		assert.Equal(t, "node3", settledX(t, c))
	})
}

// When the majority returns, the clusters share no member anymore, and no endpoint belongs to the recovered cluster.
func TestClientStaysWithARecoveredClusterThatHasMovedToNewHosts(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.servingTrio()
		c := m.newClient(node1, node2, node3)
		require.Equal(t, "node1", settledX(t, c))
		shutDownAll(node1, node2, node3)
		node3.recoverAlone()
		added := node3.growBy("node4", "node5")
		require.Equal(t, "node3", settledX(t, c))
		added[0].remove("node3")
		node3.shutDown()

		revive(node1, node2)

		assert.Equal(t, "node3", settledX(t, c))
	})
}

// The operator has given up the recovered cluster, but one of its nodes still runs.
func TestRecoveredClusterWithoutAQuorumHoldsNoClient(t *testing.T) {
	for name, isConfigured := range map[string]bool{"at an endpoint": true, "at a discovered address": false} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				node1, node2, node3 := m.servingTrio()
				c := m.newClient(node1, node2, node3)
				shutDownAll(node1, node2, node3)
				node3.recoverAlone()
				node4 := node3.growBy("node4")[0]
				require.Equal(t, "node3", settledX(t, c))

				reviveBeside(node3, node1, node2)
				if isConfigured {
					node4.shutDown()
				} else {
					node3.shutDown()
				}

				assert.Equal(t, "node1", settledX(t, c))
			})
		})
	}
}

// The shared member does not say which cluster is the recovered one, so the old cluster must not hold a client.
func TestClientLeavesTheOldClusterOnceMostEndpointsBelongToTheRecoveredOne(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.servingTrio()
		shutDownAll(node1, node2, node3)
		node3.recoverAlone()
		node4 := node3.growBy("node4")[0]
		c := m.newClient(node1, node3, node4)
		require.Equal(t, "node3", settledX(t, c))
		shutDownAll(node3, node4)
		revive(node1, node2)
		require.Equal(t, "node1", settledX(t, c))

		revive(node3, node4)

		assert.Equal(t, "node3", settledX(t, c))
	})
}

func TestClientWithOneEndpointStaysWhileItsClusterServesElsewhere(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, _ := m.servingTrio()
		c := m.newClient(node1)
		require.Equal(t, "node1", settledX(t, c))
		node2.remove("node1")
		node1.shutDown()

		stranger := m.newNode("stranger")
		stranger.httpPort = node1.httpPort
		checkServing(t, stranger.start("--bootstrap").awaitReady())

		assert.Equal(t, "node1", settledX(t, c))
	})
}

// The other cluster is ready, and has the higher index, as a recovered cluster would.
func TestStrayedClientReturns(t *testing.T) {
	for other, name := range map[string]string{"from an accidental cluster": "node3", "from an unrelated cluster": "stranger"} {
		t.Run(other, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				node1, node2, node3 := m.servingTrio()
				c := m.newClient(node1, node2, node3)
				require.Equal(t, "node1", settledX(t, c))
				shutDownAll(node1, node2, node3)
				stray := m.newNode(name)
				stray.httpPort = node3.httpPort // Its Raft port is new, so the first cluster's leader cannot stop it.
				checkServing(t, stray.start("--bootstrap", "--advance-index").awaitReady())
				require.Equal(t, name, settledX(t, c))

				revive(node1, node2)

				assert.Equal(t, "node1", settledX(t, c))
				stray.requireX(name)
			})
		})
	}
}

func TestBothClustersReportTheReturnOfTheMajority(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.servingTrio()
		shutDownAll(node1, node2, node3)
		node3.recoverAlone()
		node4 := node3.growBy("node4")[0]

		reviveBeside(node3, node1, node2)

		reports := map[*testNode]string{
			node1: "^Split brain: node[12] leads this cluster, but node3 was recovered into another cluster",
			node2: "^Split brain: node[12] leads this cluster, but node3 was recovered into another cluster",
			node3: "^Split brain: node3 was recovered into cluster .*, but its old cluster .* is running, and node[12] leads it",
			node4: "^Split brain: node3 was recovered into cluster ",
		}
		time.Sleep(2 * time.Second)
		for range 30 {
			time.Sleep(time.Second)
			for n, report := range reports {
				code, status, _ := m.runOnce(nil, "status", "--http", n.addr())
				require.Regexp(t, report, status)
				require.Equal(t, exitFailure, code)
				readiness, _ := n.call("GET", "/readyz", "")
				require.Equal(t, http.StatusOK, readiness, "%s must keep serving", n.name)
			}
		}
		_, metrics := node3.call("GET", "/metrics", "")
		assert.Contains(t, metrics, "\ndbdb_split_brain 1\n")
	})
}

// A leftover node keeps asking for votes, but its cluster accepts no writes.
func TestReportEndsWhenTheOldClusterHasNoLeader(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.servingTrio()
		shutDownAll(node1, node2, node3)
		node3.recoverAlone()
		reviveBeside(node3, node1, node2)
		node3.awaitSummary("Split brain")

		node2.shutDown()

		node3.awaitSummary("The cluster serves")
		for range 30 {
			time.Sleep(time.Second)
			require.Empty(t, node3.status().SplitBrain)
		}
	})
}

// The test follows "Two clusters" in recovery.md, for a recovered node that no client has reached.
func TestOldClusterCanBeKeptIfItReturnsBeforeTheRecoveredNodeStarts(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.servingTrio()
		shutDownAll(node1, node2, node3)
		code, _, stderr := node3.runRecover("--yes")
		require.Zero(t, code, stderr)
		revive(node1, node2)

		node3.start("--join", node1.addr())
		node3.awaitHalt("another cluster")
		node3.shutDown()
		node1.remove("node3")
		require.NoError(t, os.Rename(node3.dir, node3.dir+".damaged"))
		node3.start("--join", node1.addr())

		node3.awaitSummary("The cluster serves. One node may fail.")
		node3.requireX("node1")
	})
}
