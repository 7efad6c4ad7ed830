package dbdbtest

import (
	"context"
	"net"
	"net/http"

	"dbdb/httpapi/client"
	"dbdb/tests/testkit"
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

// ClientWith is like Client, but takes a configuration. By default, the client uses all nodes as its
// endpoints, sends the first token of the cluster's TokenFile option, and connects with the cluster's Dial.
func (c *Cluster) ClientWith(cfg client.Config) *client.Client {
	c.t.Helper()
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
	d := c.newDialer(cfg.Dial)
	cfg.Dial = d.Dial
	db, err := client.New(cfg)
	if err != nil {
		c.t.Fatalf("dbdbtest: %v", err)
	}
	c.t.Cleanup(db.Close)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clients[db] = d
	return db
}

// Dialer connects a client that your code creates itself, and can cut that client off.
type Dialer struct {
	party party
	dial  dialFunc
}

// NewDialer returns a Dialer for one client.
func (c *Cluster) NewDialer() *Dialer { return c.newDialer(c.Dial) }

func (c *Cluster) newDialer(dial dialFunc) *Dialer {
	d := &Dialer{party: party{isClient: true}}
	d.dial = c.withFaults(&d.party, dial)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dialers = append(c.dialers, d)
	return d
}

// Dial opens a connection that CutOff can interrupt. Pass this method as the client's Config.Dial.
func (d *Dialer) Dial(ctx context.Context, addr string) (net.Conn, error) { return d.dial(ctx, addr) }

// CutOff silently drops all traffic on the dialer's connections, until the cluster's Heal.
func (d *Dialer) CutOff() { d.party.cutOff.Store(true) }

// HTTPClient returns a client for plain HTTP requests to a node's URL.
func (c *Cluster) HTTPClient() *http.Client {
	transport := testkit.Transport(c.Dial)
	c.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// Dial connects to an address on the cluster's network. Neither Partition nor CutOff affects the connection.
func (c *Cluster) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return c.network.dial(ctx, addr)
}

// Listen opens a free port on the cluster's network, for a server of your own, such as a proxy. The port is
// closed when the test ends.
func (c *Cluster) Listen() net.Listener {
	c.t.Helper()
	l, err := c.network.listen()
	if err != nil {
		c.t.Fatalf("dbdbtest: %v", err)
	}
	c.t.Cleanup(func() { l.Close() })
	return l
}
