package partition

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/testkit"
)

// clientLink connects one Go client to the nodes, and injects faults that affect only this client.
type clientLink struct {
	patient bool // the client serves the suite itself, so it never gives up early
	lossy   bool // some responses are held back, and then lost
	cut     atomic.Bool
	delay   atomic.Int64 // how long each response is delayed, as a time.Duration

	route  atomic.Pointer[route]
	dials  atomic.Int64
	silent atomic.Int64 // the connections up to this number drop their writes
}

// route returns where a new connection to an address really goes.
type route func(addr string) string

// reroute affects only new connections, as a TCP load balancer does. Open connections keep their destination.
func (l *clientLink) reroute(to route) { l.route.Store(&to) }

// sendTo routes all new connections to one address.
func (l *clientLink) sendTo(addr string) { l.reroute(func(string) string { return addr }) }

// silence makes all open connections drop their writes, like a firewall that has lost its state.
func (l *clientLink) silence() { l.silent.Store(l.dials.Load()) }

type clientConn struct {
	net.Conn
	link *clientLink
}

func (c clientConn) Write(p []byte) (int, error) {
	if c.link.cut.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

func (c clientConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	time.Sleep(time.Duration(c.link.delay.Load()))
	if c.link.lossy && n > 0 && oneIn(12) {
		time.Sleep(rand.N(400 * time.Millisecond))
		c.Close()
		return 0, net.ErrClosed
	}
	return n, err
}

// newClient returns a Go client with the world's settings, which tries the given node first.
func (r *run) newClient(first int, l *clientLink) *client.Client {
	cfg := client.Config{FixedEndpoints: r.world.FixedEndpoints}
	for k := range r.size {
		cfg.Endpoints = append(cfg.Endpoints, r.backend.addr((first+k)%r.size))
	}
	switch {
	case l.patient:
	case r.world.Balanced:
		cfg.Endpoints = []string{balancerAddr}
		l.reroute(r.balance)
	case r.world.OneEndpoint:
		cfg.Endpoints = cfg.Endpoints[:1]
	}
	if r.world.Impatient && !l.patient {
		cfg.RetryTimeout = time.Second
	}
	return r.connect(cfg, l)
}

// balance is the route of a load balancer without health checks.
func (r *run) balance(addr string) string {
	if addr != balancerAddr {
		return addr
	}
	return r.backend.addr(rand.IntN(r.size))
}

// newClientAt returns a Go client that only ever uses one address.
func (r *run) newClientAt(addr string, l *clientLink) *client.Client {
	return r.connect(client.Config{Endpoints: []string{addr}, FixedEndpoints: true}, l)
}

// connect adds the credentials and the link to a configuration, and returns its client.
func (r *run) connect(cfg client.Config, l *clientLink) *client.Client {
	secrets := r.backend.credentials()
	cfg.Token, cfg.TLS = secrets.appToken, secrets.tls
	if l.patient {
		cfg.Token = secrets.operatorToken // No fault revokes this token.
	}
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		number := l.dials.Add(1)
		if r.isTakenOver(addr, cfg.Endpoints) {
			addr = strangerAddr
		} else if route := l.route.Load(); route != nil {
			addr = (*route)(addr)
		}
		conn, err := r.backend.dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		conn = testkit.DropWrites(conn, func() bool { return number <= l.silent.Load() })
		return clientConn{conn, l}, nil
	}
	c, err := client.New(cfg)
	check(err)
	r.onExit(c.Close)
	return c
}

// isTakenOver reports whether an address leads a client to another cluster: see takeOverAddress. Configured
// addresses are exempt, because a client rightly trusts whichever cluster responds there.
func (r *run) isTakenOver(addr string, configured []string) bool {
	taken := r.takenOver.Load()
	return taken != nil && *taken == addr && !slices.Contains(configured, addr)
}

// callContext returns the context for one call. An impatient client cancels some calls, after any time from a
// fraction of a round trip to seconds. Like an errgroup, it gives the error of another call as the cause.
func (r *run) callContext() (context.Context, context.CancelFunc) {
	if r.world.Impatient && oneIn(4) {
		return context.WithTimeoutCause(r.ctx, rand.N(time.Millisecond<<rand.IntN(13)), errSibling)
	}
	return context.WithCancel(r.ctx)
}
