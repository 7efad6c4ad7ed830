package run

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/cluster"
	"dbdb/tests/testkit"
)

// Link connects one Go client to the nodes, and injects faults that affect only this client.
type Link struct {
	Patient bool // the client serves the suite itself, so it never gives up early
	Lossy   bool // some responses are held back, and then lost
	Cut     atomic.Bool
	Delay   atomic.Int64 // how long each response is delayed, as a time.Duration

	route  atomic.Pointer[Route]
	dials  atomic.Int64
	silent atomic.Int64 // the connections up to this number drop their writes
}

// Route returns where a new connection to an address really goes.
type Route func(addr string) string

// reroute affects only new connections, as a TCP load balancer does. Open connections keep their destination.
func (l *Link) reroute(to Route) { l.route.Store(&to) }

// SendTo routes all new connections to one address.
func (l *Link) SendTo(addr string) { l.reroute(func(string) string { return addr }) }

// Silence makes all open connections drop their writes, like a firewall that has lost its state.
func (l *Link) Silence() { l.silent.Store(l.dials.Load()) }

type clientConn struct {
	net.Conn
	link *Link
}

func (c clientConn) Write(p []byte) (int, error) {
	if c.link.Cut.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

func (c clientConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	time.Sleep(time.Duration(c.link.Delay.Load()))
	if c.link.Lossy && n > 0 && OneIn(12) {
		time.Sleep(rand.N(400 * time.Millisecond))
		c.Close()
		return 0, net.ErrClosed
	}
	return n, err
}

// NewClient returns a Go client with the world's settings, which tries the given node first.
func (r *Env) NewClient(first int, l *Link) *client.Client {
	cfg := client.Config{FixedEndpoints: r.World.FixedEndpoints}
	for k := range r.Size {
		cfg.Endpoints = append(cfg.Endpoints, r.backend.Addr((first+k)%r.Size))
	}
	switch {
	case l.Patient:
	case r.World.Balanced:
		cfg.Endpoints = []string{cluster.BalancerAddr}
		l.reroute(r.balance)
	case r.World.OneEndpoint:
		cfg.Endpoints = cfg.Endpoints[:1]
	}
	if r.World.Impatient && !l.Patient {
		cfg.RetryTimeout = time.Second
	}
	return r.Connect(cfg, l)
}

// balance is the route of a load balancer without health checks.
func (r *Env) balance(addr string) string {
	if addr != cluster.BalancerAddr {
		return addr
	}
	return r.backend.Addr(rand.IntN(r.Size))
}

// NewClientAt returns a Go client that only ever uses one address.
func (r *Env) NewClientAt(addr string, l *Link) *client.Client {
	return r.Connect(client.Config{Endpoints: []string{addr}, FixedEndpoints: true}, l)
}

// Connect adds the credentials and the link to a configuration, and returns its client.
func (r *Env) Connect(cfg client.Config, l *Link) *client.Client {
	secrets := r.backend.Credentials()
	cfg.Token, cfg.TLS = secrets.AppToken, secrets.TLS
	if l.Patient {
		cfg.Token = secrets.OperatorToken // No fault revokes this token.
	}
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		number := l.dials.Add(1)
		if r.isTakenOver(addr, cfg.Endpoints) {
			addr = cluster.StrangerAddr
		} else if route := l.route.Load(); route != nil {
			addr = (*route)(addr)
		}
		conn, err := r.backend.Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		conn = testkit.DropWrites(conn, func() bool { return number <= l.silent.Load() })
		return clientConn{conn, l}, nil
	}
	c, err := client.New(cfg)
	testkit.Must(err)
	r.onExit(c.Close)
	return c
}

// TakeOver leads the Go clients that have discovered an address to StrangerAddr instead, until undo is called.
func (r *Run) TakeOver(addr string) (undo func()) {
	r.takenOver.Store(&addr)
	return func() { r.takenOver.Store(nil) }
}

// isTakenOver reports whether an address leads a client to another cluster. Configured
// addresses are exempt, because a client rightly trusts whichever cluster responds there.
func (r *Env) isTakenOver(addr string, configured []string) bool {
	taken := r.takenOver.Load()
	return taken != nil && *taken == addr && !slices.Contains(configured, addr)
}

// CallContext returns the context for one call. An impatient client cancels some calls, after any time from a
// fraction of a round trip to seconds. Like an errgroup, it gives the error of another call as the cause.
func (r *Env) CallContext() (context.Context, context.CancelFunc) {
	if r.World.Impatient && OneIn(4) {
		return context.WithTimeoutCause(r.Ctx, rand.N(time.Millisecond<<rand.IntN(13)), ErrSibling)
	}
	return context.WithCancel(r.Ctx)
}
