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
// a ClientLink, which can inject faults. The run closes these clients when it stops.

// NewClient returns a Go client that tries firstNode before the other nodes. Unless link.NoHandicaps is set, the
// run's configuration may handicap the client: it may know only one node or a load balancer, and it may give up early.
func (e *Env) NewClient(firstNode int, link *ClientLink) *client.Client {
	cfg := client.Config{FixedEndpoints: e.World.FixedEndpoints}
	for k := range e.Size {
		node := (firstNode + k) % e.Size
		cfg.Endpoints = append(cfg.Endpoints, e.backend.Addr(node))
	}
	if link.NoHandicaps {
		return e.Connect(cfg, link)
	}
	switch {
	case e.World.BehindBalancer:
		cfg.Endpoints = []string{cluster.BalancerAddr}
		link.setRedirect(e.balance)
	case e.World.OneEndpoint:
		cfg.Endpoints = cfg.Endpoints[:1]
	}
	if e.World.Impatient {
		cfg.RetryTimeout = impatientRetryTimeout
	}
	return e.Connect(cfg, link)
}

// impatientRetryTimeout is how long a client retries a call if the run has World.Impatient.
const impatientRetryTimeout = time.Second

// balance imitates a load balancer without health checks: a connection to the balancer goes to a random node.
func (e *Env) balance(addr string) string {
	if addr != cluster.BalancerAddr {
		return addr
	}
	return e.backend.Addr(rand.IntN(e.Size))
}

// NewClientAt returns a Go client that only ever uses one address.
func (e *Env) NewClientAt(addr string, link *ClientLink) *client.Client {
	return e.Connect(client.Config{Endpoints: []string{addr}, FixedEndpoints: true}, link)
}

// Connect returns a Go client with the caller's configuration, to which it adds the run's credentials and the link.
func (e *Env) Connect(cfg client.Config, link *ClientLink) *client.Client {
	credentials := e.backend.Credentials()
	cfg.TLS = credentials.TLS
	cfg.Token = credentials.AppToken
	if link.NoHandicaps {
		cfg.Token = credentials.OperatorToken // No fault revokes this token.
	}
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		connNumber := link.dials.Add(1)
		if e.isTakenOver(addr, cfg.Endpoints) {
			addr = cluster.StrangerAddr
		} else {
			addr = link.destination(addr)
		}
		conn, err := e.backend.Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return link.wrap(conn, connNumber), nil
	}
	c, err := client.New(cfg)
	testkit.Must(err)
	e.onStop(c.Close)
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
func (e *Env) isTakenOver(addr string, configured []string) bool {
	taken := e.takenOver.Load()
	return taken != nil && *taken == addr && !slices.Contains(configured, addr)
}

// CallContext returns the context for one call of a Go client. If the run has World.Impatient, some contexts expire
// early, with ErrSibling as their cause.
func (e *Env) CallContext() (context.Context, context.CancelFunc) {
	const (
		expiryOdds = 4  // One in four contexts expires.
		magnitudes = 13 // The upper limit of a timeout is one of 1 ms, 2 ms, 4 ms, and so on up to 4096 ms.
	)
	expiresEarly := e.World.Impatient && OneIn(expiryOdds)
	if !expiresEarly {
		return context.WithCancel(e.Ctx)
	}
	// Draw the order of magnitude first, so that calls are canceled at every stage.
	upperLimit := time.Millisecond << rand.IntN(magnitudes)
	timeout := rand.N(upperLimit)
	return context.WithTimeoutCause(e.Ctx, timeout, ErrSibling)
}
