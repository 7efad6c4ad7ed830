// Package dbdbtest runs real dbdb nodes inside a test, in the spirit of net/http/httptest. They use
// loopback ports and temporary directories, and need neither root nor the dbdb binary.
//
// Call its methods from the test's goroutine. The nodes log to the test's output.
package dbdbtest

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/server"
	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/kvstore/api"
	"dbdb/raft/wal"
)

// Cluster is a set of nodes that stop when the test ends.
type Cluster struct {
	Nodes []*Node // node1, node2, …
	t     testing.TB
}

// Node keeps its addresses and data across restarts.
type Node struct {
	Name string
	Addr string // host:port of the HTTP API
	URL  string // "http://" + Addr
	Dir  string // the data directory

	t    testing.TB
	cfg  server.Config
	side atomic.Int64 // nodes reach each other only if this is equal
	stop func()       // nil while the node is stopped
}

// An Option changes the configuration of each node.
type Option func(*server.Config)

// RequestTimeout sets how long reads and writes wait for a quorum: short to test failures quickly,
// or long to step through a request in a debugger.
func RequestTimeout(d time.Duration) Option {
	return func(cfg *server.Config) { cfg.RequestTimeout = d }
}

// TokenFile makes the nodes require the tokens in this file, like --token-file. They reload it every second.
func TokenFile(t testing.TB, path string) Option {
	return func(cfg *server.Config) {
		var err error
		if cfg.Client.Tokens, err = tokens.Open(path); err != nil {
			t.Fatalf("dbdbtest: %s: %v", path, err)
		}
	}
}

// Environment is what a node runs on.
type Environment struct {
	Listen func(addr string) (net.Listener, error)                  // for both ports
	Dial   func(ctx context.Context, addr string) (net.Conn, error) // for connections to other nodes
	FS     wal.FS
	Logger *slog.Logger
}

// WithEnvironment lets edit wrap or replace parts of each node's environment, to inject faults.
func WithEnvironment(edit func(node string, env *Environment)) Option {
	return func(cfg *server.Config) {
		env := Environment{cfg.Listen, cfg.Dial, wal.OS{}, cfg.Logger}
		edit(cfg.NodeID, &env)
		cfg.Listen, cfg.Dial, cfg.FS, cfg.Logger = env.Listen, env.Dial, env.FS, env.Logger
	}
}

// New starts a cluster, and returns once all its nodes are ready voters.
func New(t testing.TB, size int, options ...Option) *Cluster {
	c := NewUnstarted(t, size, options...)
	for _, n := range c.Nodes {
		n.Start()
	}
	for _, n := range c.Nodes {
		await(t, n.Name+" to be ready", func() bool {
			st := n.Status()
			isLearner := func(m api.MemberStatus) bool { return m.Role != "voter" }
			return st.Ready && st.AppliedIndex == st.LastIndex && len(st.Members) == size && !slices.ContainsFunc(st.Members, isLearner)
		})
	}
	return c
}

// NewUnstarted prepares nodes that form a cluster once all have been started.
func NewUnstarted(t testing.TB, size int, options ...Option) *Cluster {
	if size < 1 {
		t.Fatalf("dbdbtest: invalid cluster size %d", size)
	}
	c, peers := &Cluster{t: t}, make([]string, size)
	for k := range size {
		n := &Node{Name: fmt.Sprint("node", k+1), Dir: t.TempDir(), t: t}
		n.cfg = server.Config{
			NodeID: n.Name, DataDir: n.Dir, Bind: host, HTTPPort: reservePort(t), RaftPort: reservePort(t), Peers: peers,
			Listen: listen, Dial: c.dialer(n), Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		}
		for _, apply := range options {
			apply(&n.cfg)
		}
		n.Addr = address(n.cfg.HTTPPort)
		n.URL, peers[k], c.Nodes = "http://"+n.Addr, n.Addr, append(c.Nodes, n)
		t.Cleanup(n.Stop)
	}
	return c
}

// Leader waits for a leader on the majority side of any partition, and returns it. It also waits for
// nodes that are joining that leader: until they are voters, the cluster cannot fail over.
func (c *Cluster) Leader() (leader *Node) {
	await(c.t, "a leader", func() bool {
		for _, leader = range c.Nodes {
			st, supporters, joining := leader.Status(), 0, false
			for _, n := range c.Nodes {
				own := n.Status()
				switch {
				case !connected(n, leader) || own.Name == "" || own.RemovedAt != 0:
				case !n.votesIn(st):
					joining = true
				case n.votesIn(own) && own.Leader == leader.Name:
					supporters++
				}
			}
			if st.State == "leader" && 2*supporters > len(st.Members) && !joining {
				return true
			}
		}
		return false
	})
	return leader
}

func (n *Node) votesIn(st api.StatusReply) bool {
	return slices.ContainsFunc(st.Members, func(m api.MemberStatus) bool { return m.Name == n.Name && m.Role == "voter" })
}

// Start starts or restarts the node, and returns once it responds, even without a quorum.
func (n *Node) Start() {
	n.Stop()
	ctx, cancel := context.WithCancelCause(context.Background())
	done := make(chan struct{})
	n.stop = func() { cancel(server.ErrAbort); <-done }
	go func() {
		defer close(done)
		if err := server.Run(ctx, n.cfg); err != nil {
			n.t.Errorf("dbdbtest: %s failed: %v", n.Name, err)
			cancel(err)
		}
	}()
	await(n.t, n.Name+" to respond", func() bool { return ctx.Err() != nil || n.Status().Name != "" })
}

// Stop stops the node abruptly: it neither transfers leadership nor waits for requests.
func (n *Node) Stop() {
	if n.stop != nil {
		n.stop()
		n.stop = nil
	}
}

// Status returns the node's GET /v1/status, or the zero value if it is stopped.
func (n *Node) Status() (st api.StatusReply) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second) // t.Context ends before cleanups run
	defer cancel()
	resp, _ := n.cfg.Client.Get(ctx, n.Addr, "/v1/status")
	_ = json.Unmarshal(resp.Body, &st)
	return st
}

// await counts polls rather than time, so that a breakpoint does not fail the test.
func await(t testing.TB, what string, done func() bool) {
	for polls := 0; !done(); polls++ {
		if polls == 6000 {
			t.Fatalf("dbdbtest: timed out waiting for %s", what)
		}
		time.Sleep(5 * time.Millisecond)
	}
}
