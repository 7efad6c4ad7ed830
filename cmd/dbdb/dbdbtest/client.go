package dbdbtest

import (
	"context"
	"net"
	"net/http"

	"dbdb/httpapi/client"
)

// Endpoints returns the HTTP address of each node.
func (c *Cluster) Endpoints() []string {
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Addr)
	}
	return addrs
}

// Client returns a new Go client for all nodes. It is closed when the test ends.
func (c *Cluster) Client() *client.Client { return c.ClientWith(client.Config{}) }

// ClientWith is Client with a configuration. Its Endpoints default to all nodes, its token to the first one
// of TokenFile, and its Dial to the cluster's.
func (c *Cluster) ClientWith(cfg client.Config) *client.Client {
	if len(cfg.Endpoints) == 0 {
		cfg.Endpoints = c.Endpoints()
	}
	credentials := c.Nodes[0].cfg.Client.Config()
	if cfg.Token == "" && cfg.TokenFile == "" {
		cfg.Token, cfg.TokenFile = credentials.Token, credentials.TokenFile
	}
	if cfg.TLS == nil {
		cfg.TLS = credentials.TLS
	}
	if cfg.Dial == nil {
		cfg.Dial = c.Dial
	}
	p := &party{isClient: true}
	cfg.Dial = c.dialer(p, cfg.Dial)
	db, err := client.New(cfg)
	if err != nil {
		c.t.Fatalf("dbdbtest: %v", err)
	}
	c.clients[db] = p
	c.t.Cleanup(db.Close)
	return db
}

// HTTPClient returns a client for plain HTTP requests to a node's URL.
func (c *Cluster) HTTPClient() *http.Client {
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return c.Dial(ctx, addr) },
	}
	c.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// Dial connects to an address on the cluster's network, for a client that your code creates itself. It may be
// called from any goroutine.
func (c *Cluster) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return c.network.dial(ctx, addr)
}

// Listen opens a free port on the cluster's network, for a server of your own, such as a proxy. The port is
// closed when the test ends.
func (c *Cluster) Listen() net.Listener {
	l, err := c.network.listen()
	if err != nil {
		c.t.Fatalf("dbdbtest: %v", err)
	}
	c.t.Cleanup(func() { l.Close() })
	return l
}
