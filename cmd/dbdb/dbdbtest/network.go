package dbdbtest

import (
	"context"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/transport"
	"dbdb/kvstore/cluster"
)

const host = "127.0.0.1"

func address(port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

var sides atomic.Int64

// Partition cuts these nodes off from all others, in addition to earlier partitions. Their traffic
// is silently dropped. Clients still reach every node.
func (c *Cluster) Partition(nodes ...*Node) {
	side := sides.Add(1)
	for _, n := range nodes {
		n.side.Store(side)
	}
}

// Heal ends all partitions.
func (c *Cluster) Heal() { c.Partition(c.Nodes...) }

func connected(a, b *Node) bool { return a.side.Load() == b.side.Load() }

func (c *Cluster) dialer(from *Node) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		to := from // addresses outside the cluster are never cut off
		for _, n := range c.Nodes {
			if addr == n.Addr || addr == address(n.cfg.RaftPort) {
				to = n
			}
		}
		for !connected(from, to) && cluster.Pause(ctx, 5*time.Millisecond) {
		}
		conn, err := transport.Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return &link{Conn: conn, from: from, to: to}, nil
	}
}

// link is a connection between nodes. Once it has dropped data, it is reset when the partition heals.
type link struct {
	net.Conn
	from, to *Node
	broken   atomic.Bool
}

func (l *link) drops() bool {
	if !connected(l.from, l.to) {
		l.broken.Store(true)
	} else if l.broken.Load() {
		l.Close()
	}
	return l.broken.Load()
}

func (l *link) Write(p []byte) (int, error) {
	if l.drops() {
		return len(p), nil
	}
	return l.Conn.Write(p)
}

func (l *link) Read(p []byte) (int, error) {
	for {
		if n, err := l.Conn.Read(p); err != nil || !l.drops() {
			return n, err
		}
	}
}

// reservePort returns a free port. An open connection keeps the kernel from assigning it to anyone
// else while its node is stopped, but still lets the node listen on it.
func reservePort(t testing.TB) int {
	l, err := net.Listen("tcp", address(0))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	hold := func(conn net.Conn, err error) {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
	}
	hold(net.Dial("tcp", l.Addr().String()))
	hold(l.Accept())
	return l.Addr().(*net.TCPAddr).Port
}

// listen retries briefly: a child process that another test is starting holds a copy of the port's
// previous listener between fork and exec.
func listen(addr string) (net.Listener, error) {
	for begin := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		if l, err := net.Listen("tcp", addr); err == nil || time.Since(begin) > 2*time.Second {
			return l, err
		}
	}
}
