package apptest

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

// NewTrio starts a cluster of three voters.
func (m *Machine) NewTrio() (node1, node2, node3 *Node) {
	node1, node2 = m.NewPair()
	node3 = node1.GrowBy("node3")[0]
	return node1, node2, node3
}

// NewPeers prepares three nodes, and returns the --peers flag that lists them.
func (m *Machine) NewPeers() (nodes []*Node, flag string) {
	nodes = m.NewNodes(3)
	return nodes, PeersFlag(nodes...)
}

// AwaitOneCluster waits until all nodes are voters, and checks that they serve the same data.
func AwaitOneCluster(t *testing.T, nodes ...*Node) {
	t.Helper()
	for _, n := range nodes {
		n.AwaitReady()
		testkit.Eventually(t, "all nodes are voters", func() bool { return n.Voters() == len(nodes) })
	}
	CheckServing(t, nodes...)
}

// NewNodes prepares the nodes node1, node2 and so on.
func (m *Machine) NewNodes(count int) (nodes []*Node) {
	for k := range count {
		nodes = append(nodes, m.NewNode(fmt.Sprint("node", k+1)))
	}
	return nodes
}

// PeersFlag returns a --peers that lists the nodes.
func PeersFlag(nodes ...*Node) string {
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.Addr())
	}
	return "--peers=" + strings.Join(addrs, ",")
}

// StartAll starts the nodes with the same flags, and does not wait for them.
func StartAll(nodes []*Node, flags ...string) {
	for _, n := range nodes {
		n.Start(flags...)
	}
}

// ShutDownAll stops the nodes one after the other.
func ShutDownAll(nodes ...*Node) {
	for _, n := range nodes {
		n.ShutDown()
	}
}

// LoseData deletes the data directories of stopped nodes.
func LoseData(nodes ...*Node) {
	for _, n := range nodes {
		require.NoError(n.T, os.RemoveAll(n.Dir))
	}
}

// RequireX checks the value of the key that CheckServing sets.
func (n *Node) RequireX(want string) {
	n.T.Helper()
	_, body := n.Call("GET", "/get?key=x", "")
	require.Equal(n.T, `{"data":"`+want+`"}`+"\n", body)
}

// ServingTrio returns a cluster of three nodes in which x is "node1".
func (m *Machine) ServingTrio() (node1, node2, node3 *Node) {
	node1, node2, node3 = m.NewTrio()
	CheckServing(m.T, node1, node2, node3)
	return node1, node2, node3
}

// Revive starts stopped nodes with their data, and waits until they serve.
func Revive(nodes ...*Node) {
	StartAll(nodes)
	for _, n := range nodes {
		n.AwaitReady()
	}
}

// GrowBy adds new voters to the cluster of n.
func (n *Node) GrowBy(names ...string) (added []*Node) {
	voters := n.Voters() + len(names)
	for _, name := range names {
		added = append(added, n.Machine.NewNode(name).Start("--join", n.Addr()).AwaitReady())
	}
	testkit.Eventually(n.T, "the new nodes vote", func() bool { return n.Voters() == voters })
	return added
}

// NewPair starts a cluster of two voters.
func (m *Machine) NewPair(bootstrapFlags ...string) (node1, node2 *Node) {
	node1 = m.NewNode("node1").Start(append(bootstrapFlags, "--bootstrap")...).AwaitReady()
	node2 = node1.GrowBy("node2")[0]
	return node1, node2
}

// CheckServing sets the key x to the first node's name, through that node, and checks that every node returns the
// value.
func CheckServing(t *testing.T, nodes ...*Node) {
	t.Helper()
	status, answer := nodes[0].Call("POST", "/apply", `{"op":"set","key":"x","value":"`+nodes[0].Name+`"}`)
	require.Equal(t, http.StatusOK, status, answer)
	for _, n := range nodes {
		n.RequireX(nodes[0].Name)
	}
}

// StoppedPair starts a cluster of two voters, sets x to "node1", and stops both nodes.
func (m *Machine) StoppedPair() (node1, node2 *Node) {
	node1, node2 = m.NewPair()
	CheckServing(m.T, node1, node2)
	ShutDownAll(node2, node1)
	return node1, node2
}
