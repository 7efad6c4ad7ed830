package dbdbtest

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/httpapi/client"
	"dbdb/kvstore/cluster"
)

// Partition cuts these nodes off from all others, in addition to earlier partitions. Their traffic
// is silently dropped. Clients still reach every node.
func (c *Cluster) Partition(nodes ...*Node) {
	side := sides.Add(1)
	for _, n := range nodes {
		n.party.side.Store(side)
	}
}

// CutOff silently drops all traffic of a client that Client or ClientWith returned.
func (c *Cluster) CutOff(db *client.Client) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	d, known := c.clients[db]
	if !known {
		c.t.Fatal("dbdbtest: CutOff needs a client from this cluster's Client or ClientWith; for your own client, use NewDialer")
	}
	d.CutOff()
}

// Heal ends all partitions, and reconnects all clients. It thaws no node.
func (c *Cluster) Heal() {
	c.Partition(c.Nodes...)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.dialers {
		d.party.cutOff.Store(false)
	}
}

// Freeze makes the node unresponsive until Thaw, much as SIGSTOP does: it accepts connections, but neither reads
// nor writes. Its timers keep running.
func (n *Node) Freeze() {
	thawed := make(chan struct{})
	n.party.thawed.CompareAndSwap(nil, &thawed)
}

// Thaw lets a frozen node continue, with all that was sent to it meanwhile.
func (n *Node) Thaw() {
	thawed := n.party.thawed.Swap(nil)
	if thawed != nil {
		close(*thawed)
	}
}

// sides is a counter that gives each group of partitioned nodes its own number.
var sides atomic.Int64

// A party is a node or a client. Its fields say which faults currently affect it.
type party struct {
	isClient bool
	cutOff   atomic.Bool
	side     atomic.Int64                  // Two nodes reach each other only if they are on the same side.
	thawed   atomic.Pointer[chan struct{}] // nil unless the node is frozen
}

func (p *party) isFrozen() bool { return p.thawed.Load() != nil }

// connected reports whether traffic passes on a connection that from has opened.
func connected(from, to *party) bool {
	if from.isClient {
		return !from.cutOff.Load()
	}
	return from.side.Load() == to.side.Load()
}

type (
	dialFunc   = func(ctx context.Context, addr string) (net.Conn, error)
	listenFunc = func(addr string) (net.Listener, error)
)

// withFaults applies the faults of a party to the connections that it opens.
func (c *Cluster) withFaults(from *party, dial dialFunc) dialFunc {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		to := from // no partition separates a node from an address outside the cluster
		for _, n := range c.Nodes {
			if addr == n.Addr || addr == n.raftAddr {
				to = &n.party
			}
		}
		for !connected(from, to) || from.isFrozen() {
			if !cluster.Pause(ctx, 20*time.Millisecond) {
				return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
			}
		}
		conn, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return newLink(conn, from, to), nil
	}
}

// listener wraps listen, so that Freeze also affects the connections that the node accepts. These connections
// ignore partitions, because the dialing end drops the traffic in both directions.
func (p *party) listener(listen listenFunc) listenFunc {
	return func(addr string) (net.Listener, error) {
		l, err := listen(addr)
		if err != nil {
			return nil, err
		}
		return linkListener{l, p}, nil
	}
}

type linkListener struct {
	net.Listener
	owner *party
}

func (l linkListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return newLink(conn, l.owner, l.owner), nil
}

// link is one end of a connection, with faults. Once it has dropped data, it is reset when the partition heals.
type link struct {
	net.Conn
	owner, peer *party
	broken      atomic.Bool
	closed      chan struct{}
	closeOnce   sync.Once
}

func newLink(conn net.Conn, owner, peer *party) *link {
	return &link{Conn: conn, owner: owner, peer: peer, closed: make(chan struct{})}
}

// drops reports whether the link must discard data. A stream with a gap is unusable, so drops closes such a
// link once the partition has healed.
func (l *link) drops() bool {
	if !connected(l.owner, l.peer) {
		l.broken.Store(true)
	} else if l.broken.Load() {
		l.Close()
	}
	return l.broken.Load()
}

// awaitThaw blocks while the owner is frozen, and fails if the link is closed meanwhile.
func (l *link) awaitThaw() error {
	thawed := l.owner.thawed.Load()
	if thawed == nil {
		return nil
	}
	select {
	case <-*thawed:
		return nil
	case <-l.closed:
		return net.ErrClosed
	}
}

func (l *link) Write(p []byte) (int, error) {
	if err := l.awaitThaw(); err != nil {
		return 0, err
	}
	if l.drops() {
		return len(p), nil
	}
	return l.Conn.Write(p)
}

func (l *link) Read(p []byte) (int, error) {
	for {
		n, err := l.Conn.Read(p)
		if closed := l.awaitThaw(); closed != nil {
			return 0, closed
		}
		if err != nil || !l.drops() {
			return n, err
		}
	}
}

// CloseWrite lets the HTTP server end a response before it has read the whole request.
func (l *link) CloseWrite() error {
	if conn, ok := l.Conn.(interface{ CloseWrite() error }); ok {
		return conn.CloseWrite()
	}
	return nil
}

func (l *link) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return l.Conn.Close()
}
