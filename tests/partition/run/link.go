package run

import (
	"context"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"dbdb/tests/testkit"
)

// This file injects faults between one Go client and the cluster. Partitions and firewalls between nodes never affect a
// client's connections. A ClientLink can lose a response, or cut off the holder of a lock, while all nodes stay
// healthy.

// ClientLink stands between one Go client and the nodes. The zero value injects no fault.
type ClientLink struct {
	// NoHandicaps is read by Env.NewClient and Env.Connect, and not by the link. It exempts the client from the
	// handicaps that a run may give its clients:
	//
	//   - The client knows only one node, or only a load balancer.
	//   - The client stops retrying early.
	//   - The client has a token that a fault may revoke.
	NoHandicaps bool
	// Lossy makes some reads fail: the link waits, discards the data that it has read, and closes the connection.
	Lossy bool
	// Cut makes every write to a connection fail, for as long as it is set.
	Cut atomic.Bool
	// Delay is a time.Duration that is added to each read from a connection.
	Delay atomic.Int64

	redirect atomic.Pointer[redirectFunc] // nil unless connections are redirected

	// The link numbers its connections from 1, so that DropWrites can spare the connections that come later.
	dials     atomic.Int64 // the number of the latest connection
	dropsUpTo atomic.Int64 // Connections with a number up to this value drop their writes.
}

// A redirectFunc returns where a new connection to addr really goes.
type redirectFunc func(addr string) string

// SendTo redirects all new connections to one address. Open connections keep their destination, as they do behind a TCP
// load balancer.
func (l *ClientLink) SendTo(addr string) {
	l.setRedirect(func(string) string { return addr })
}

func (l *ClientLink) setRedirect(redirect redirectFunc) { l.redirect.Store(&redirect) }

// destination returns where a new connection to addr goes.
func (l *ClientLink) destination(addr string) string {
	if redirect := l.redirect.Load(); redirect != nil {
		return (*redirect)(addr)
	}
	return addr
}

// DropWrites makes all open connections drop their writes without an error, like a firewall that has lost its state.
// New connections work.
func (l *ClientLink) DropWrites() { l.dropsUpTo.Store(l.dials.Load()) }

// wrap returns a connection that suffers the link's faults. connNumber is the number that conn got from l.dials.
func (l *ClientLink) wrap(conn net.Conn, connNumber int64) net.Conn {
	dropsWrites := func() bool { return connNumber <= l.dropsUpTo.Load() }
	open, markClosed := context.WithCancel(context.Background())
	return linkConn{Conn: testkit.DropWrites(conn, dropsWrites), link: l, closed: open.Done(), markClosed: markClosed}
}

// linkConn applies Cut, Delay and Lossy to a connection.
type linkConn struct {
	net.Conn
	link       *ClientLink
	closed     <-chan struct{}
	markClosed func()
}

func (c linkConn) Close() error {
	c.markClosed()
	return c.Conn.Close()
}

// hold delays a Read, and reports whether the connection is still open. Close ends the delay, because it unblocks a
// Read on any net.Conn.
func (c linkConn) hold(d time.Duration) bool {
	if d == 0 {
		return true
	}
	select {
	case <-time.After(d):
		return true
	case <-c.closed:
		return false
	}
}

func (c linkConn) Write(p []byte) (int, error) {
	if c.link.Cut.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

// A lossy link loses one in lossOdds reads. It first holds the data for up to longestHold, so that other clients can
// write before this client retries.
const (
	lossOdds    = 12
	longestHold = 400 * time.Millisecond
)

func (c linkConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if !c.hold(time.Duration(c.link.Delay.Load())) {
		return 0, net.ErrClosed
	}
	losesData := c.link.Lossy && n > 0 && OneIn(lossOdds)
	if losesData {
		c.hold(rand.N(longestHold))
		c.Close()
		return 0, net.ErrClosed
	}
	return n, err
}
