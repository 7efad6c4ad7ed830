package run

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/cluster"
	"dbdb/tests/testkit"
)

// This file creates instances of dbdb's Go client, which retries and fails over by itself. Each client connects through
// a Link, which can inject faults. The run closes these clients when it stops.

// NewClient returns a Go client that tries firstNode before the other nodes. Unless the link is patient, the run's
// configuration may handicap the client: it may know only one node or only a load balancer, and it may give up early.
func (r *Env) NewClient(firstNode int, link *Link) *client.Client {
	cfg := client.Config{FixedEndpoints: r.World.FixedEndpoints}
	for k := range r.Size {
		node := (firstNode + k) % r.Size
		cfg.Endpoints = append(cfg.Endpoints, r.backend.Addr(node))
	}
	if link.NoHandicaps {
		return r.Connect(cfg, link)
	}
	switch {
	case r.World.BehindBalancer:
		cfg.Endpoints = []string{cluster.BalancerAddr}
		link.setRoute(r.balance)
	case r.World.OneEndpoint:
		cfg.Endpoints = cfg.Endpoints[:1]
	}
	if r.World.Impatient {
		cfg.RetryTimeout = time.Second
	}
	return r.Connect(cfg, link)
}

// balance imitates a load balancer without health checks: a connection to the balancer goes to a random node.
func (r *Env) balance(addr string) string {
	if addr != cluster.BalancerAddr {
		return addr
	}
	return r.backend.Addr(rand.IntN(r.Size))
}

// NewClientAt returns a Go client that only ever uses one address.
func (r *Env) NewClientAt(addr string, link *Link) *client.Client {
	return r.Connect(client.Config{Endpoints: []string{addr}, FixedEndpoints: true}, link)
}

// Connect returns a Go client with the caller's configuration, to which it adds the run's credentials and the link.
func (r *Env) Connect(cfg client.Config, link *Link) *client.Client {
	credentials := r.backend.Credentials()
	cfg.TLS = credentials.TLS
	cfg.Token = credentials.AppToken
	if link.NoHandicaps {
		cfg.Token = credentials.OperatorToken // No fault revokes this token.
	}
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		number := link.dials.Add(1)
		if r.isTakenOver(addr, cfg.Endpoints) {
			addr = cluster.StrangerAddr
		} else {
			addr = link.destination(addr)
		}
		conn, err := r.backend.Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return link.wrap(conn, number), nil
	}
	c, err := client.New(cfg)
	testkit.Must(err)
	r.onStop(c.Close)
	return c
}

// TakeOver imitates another cluster that has been given a node's address. Until undo is called, a Go client that has
// discovered addr, and dials it, reaches cluster.StrangerAddr instead.
func (r *Run) TakeOver(addr string) (undo func()) {
	r.takenOver.Store(&addr)
	return func() { r.takenOver.Store(nil) }
}

// isTakenOver reports whether an address leads a client to another cluster. The client's configured addresses are
// exempt, because a client rightly trusts whichever cluster responds there.
func (r *Env) isTakenOver(addr string, configured []string) bool {
	taken := r.takenOver.Load()
	return taken != nil && *taken == addr && !slices.Contains(configured, addr)
}

// CallContext returns the context for one call of a Go client. If the run has impatient clients, one in four contexts
// expires early, with ErrSibling as its cause.
func (r *Env) CallContext() (context.Context, context.CancelFunc) {
	expiresEarly := r.World.Impatient && OneIn(4)
	if !expiresEarly {
		return context.WithCancel(r.Ctx)
	}
	// Draw the order of magnitude first, from 1 ms to 4 s, so that calls are canceled at every stage.
	longest := time.Millisecond << rand.IntN(13)
	return context.WithTimeoutCause(r.Ctx, rand.N(longest), ErrSibling)
}
