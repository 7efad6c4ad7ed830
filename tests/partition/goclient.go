package partition

import (
	"context"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"dbdb/httpapi/client"
)

// clientLink connects one Go client to the nodes, with faults of its own.
type clientLink struct {
	patient bool // the client is the suite's own, and never gives up early
	lossy   bool // some responses are held back, and then lost
	cut     atomic.Bool
	delay   atomic.Int64 // of each response
}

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

// newClient returns a Go client that begins at a node.
func (r *run) newClient(first int, l *clientLink) *client.Client {
	secrets := r.backend.credentials()
	cfg := client.Config{FixedEndpoints: r.world.FixedEndpoints, Token: secrets.appToken, TLS: secrets.tls}
	for k := range r.size {
		cfg.Endpoints = append(cfg.Endpoints, r.backend.addr((first+k)%r.size))
	}
	if r.world.OneEndpoint && !l.patient {
		cfg.Endpoints = cfg.Endpoints[:1]
	}
	if r.world.Impatient && !l.patient {
		cfg.RetryTimeout = time.Second
	}
	if l.patient {
		cfg.Token = secrets.operatorToken // no fault revokes it
	}
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := r.backend.dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return clientConn{conn, l}, nil
	}
	c, err := client.New(cfg)
	check(err)
	r.onExit(c.Close)
	return c
}

// callContext returns the context for one call. An impatient client cancels some calls, after any time from a
// fraction of a round trip to seconds.
func (r *run) callContext() (context.Context, context.CancelFunc) {
	if r.world.Impatient && oneIn(4) {
		return context.WithTimeout(r.ctx, rand.N(time.Millisecond<<rand.IntN(13)))
	}
	return context.WithCancel(r.ctx)
}

// update times one transaction of a Go client.
func (r *run) update(name string, c *client.Client, fn func(*client.Tx) error) op {
	ctx, cancel := r.callContext()
	defer cancel()
	return r.record(name, func() error { return c.Update(ctx, fn) })
}
