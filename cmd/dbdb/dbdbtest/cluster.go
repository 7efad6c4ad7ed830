// Package dbdbtest runs real dbdb nodes inside a test, in the spirit of net/http/httptest. They need neither
// root nor the dbdb binary. [New] starts them on loopback ports, and [NewVirtual] in virtual time.
//
// Call the methods of Cluster and Node from the test's goroutine. Only the methods that dial or create
// clients may run on other goroutines. The nodes log to the test's output.
//
// Reading order: cluster.go, options.go, node.go, client.go, faults.go, then the two networks, loopback.go
// and virtual.go. Harnesses that bring their own network and disk use serve.go.
package dbdbtest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"

	"dbdb/cmd/dbdb/internal/server"
	"dbdb/httpapi/client"
	"dbdb/kvstore/api"
	"dbdb/tests/testkit"
)

// Cluster is a set of nodes that stop when the test ends.
type Cluster struct {
	Nodes []*Node // node1, node2, …

	t       testing.TB
	network network

	mu      sync.Mutex
	dialers []*Dialer
	clients map[*client.Client]*Dialer
}

// network is where a cluster's nodes and clients run: on loopback ports, or in memory.
type network interface {
	// place gives a node its addresses, sockets and file system.
	place(cfg *server.Config)
	// listen and dial are for the test's own servers and clients.
	listen() (net.Listener, error)
	dial(ctx context.Context, addr string) (net.Conn, error)
}

// New starts a cluster on loopback ports, and returns once all its nodes are ready voters.
//
// To share one cluster between tests, start it in TestMain, and pass a struct that embeds a nil testing.TB. The struct
// must define Cleanup, TempDir and Output, and for failures also Errorf, Fatal and Fatalf. To stop the nodes, call the
// functions that Cleanup has received.
func New(t testing.TB, size int, options ...Option) *Cluster {
	t = withHelper(t)
	t.Helper()
	c := NewUnstarted(t, size, options...)
	c.start()
	return c
}

// NewUnstarted prepares nodes that form a cluster once all have been started.
func NewUnstarted(t testing.TB, size int, options ...Option) *Cluster {
	t = withHelper(t)
	t.Helper()
	if inBubble() { // A goroutine that waits on a real socket would keep virtual time from advancing.
		t.Fatal("dbdbtest: inside synctest.Test, use NewVirtual or NewVirtualUnstarted")
	}
	return newCluster(t, loopback{t}, size, options)
}

// withHelper adds the Helper method if t lacks it. TestMain has no test, so it passes a struct that embeds a nil
// testing.TB, whose missing methods panic.
func withHelper(t testing.TB) (complete testing.TB) {
	complete = noHelper{t}
	defer func() { _ = recover() }()
	t.Helper()
	return t
}

type noHelper struct{ testing.TB }

func (noHelper) Helper() {}

// NewVirtual is like New, but in virtual time: the clock jumps ahead whenever all goroutines wait. Call it inside
// [testing/synctest.Test]. The nodes are on a network in memory, which only the cluster's Client, HTTPClient and
// Dial can reach.
func NewVirtual(t testing.TB, size int, options ...Option) *Cluster {
	t.Helper()
	c := NewVirtualUnstarted(t, size, options...)
	c.start()
	return c
}

// NewVirtualUnstarted is like NewUnstarted, but in virtual time.
func NewVirtualUnstarted(t testing.TB, size int, options ...Option) *Cluster {
	t.Helper()
	return newCluster(t, newVirtualNetwork(t), size, options)
}

func newCluster(t testing.TB, network network, size int, options []Option) *Cluster {
	t.Helper()
	if size < 1 {
		t.Fatalf("dbdbtest: invalid cluster size %d", size)
	}
	c := &Cluster{t: t, network: network, clients: map[*client.Client]*Dialer{}}
	peers := make([]string, size)
	for k := range size {
		n := &Node{Name: fmt.Sprint("node", k+1), Dir: t.TempDir(), t: t, network: network}
		n.cfg = server.Config{NodeID: n.Name, DataDir: n.Dir, Peers: peers, Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}
		network.place(&n.cfg)
		n.cfg.Listen = n.party.listener(n.cfg.Listen)
		n.cfg.Dial = c.withFaults(&n.party, n.cfg.Dial)
		host := n.cfg.Bind // Save the host first, because an option may change Bind to 0.0.0.0.
		for _, apply := range options {
			apply(&n.cfg)
		}
		n.connect(host)
		peers[k] = n.Addr
		c.Nodes = append(c.Nodes, n)
		t.Cleanup(n.Stop)
	}
	return c
}

// start starts all nodes, and waits until each is ready, has applied its log, and sees all nodes as voters.
func (c *Cluster) start() {
	c.t.Helper()
	for _, n := range c.Nodes {
		n.Start()
	}
	isLearner := func(m api.MemberStatus) bool { return m.Role != "voter" }
	for _, n := range c.Nodes {
		testkit.Eventually(c.t, n.Name+" is ready", func() bool {
			st := n.Status()
			return st.Ready && st.AppliedIndex == st.LastIndex && len(st.Members) == len(c.Nodes) && !slices.ContainsFunc(st.Members, isLearner)
		})
	}
}

// Leader waits for a leader on the majority side of any partition, and returns it. It also waits for
// nodes that are joining that leader: until they are voters, the cluster cannot fail over.
func (c *Cluster) Leader() *Node {
	c.t.Helper()
	leader := -1
	testkit.Eventually(c.t, "the cluster has a leader", func() bool {
		leader = slices.IndexFunc(c.Nodes, c.leadsMajority)
		return leader >= 0
	})
	return c.Nodes[leader]
}

// leadsMajority reports whether a majority of the members follow leader, and no node that it can reach is
// still joining. Nodes that are partitioned from leader, stopped, frozen or removed do not count.
func (c *Cluster) leadsMajority(leader *Node) bool {
	st := leader.Status()
	if st.State != "leader" {
		return false
	}
	supporters := 0
	for _, n := range c.Nodes {
		own := n.Status()
		switch {
		case !connected(&n.party, &leader.party) || own.Name == "" || own.RemovedAt != 0:
		case !n.votesIn(st): // The node is still joining.
			return false
		case n.votesIn(own) && own.Leader == leader.Name:
			supporters++
		}
	}
	return 2*supporters > len(st.Members)
}

// votesIn reports whether st lists n as a voter.
func (n *Node) votesIn(st api.StatusReply) bool {
	return slices.ContainsFunc(st.Members, func(m api.MemberStatus) bool { return m.Name == n.Name && m.Role == "voter" })
}
