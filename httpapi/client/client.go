// Package client is the Go client for dbdb: reads, transactions, watches and leases, with failover.
//
// A request skips nodes that are down, frozen, partitioned, removed or busy. Each write carries an
// idempotency key, so it is applied at most once however often the client retries it. If a write
// returns an error, it had no effect, unless the error matches [ErrOutcomeUnknown].
//
// Keys are UTF-8. Values are strings, and may hold any bytes.
//
// Reading order: send.go (one attempt), failover.go (the retry policy), endpoints.go (membership),
// idempotency.go, then read.go, write.go, update.go, watch.go, lock.go and lease.go.
package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// Config configures a Client. All fields are optional.
type Config struct {
	// Endpoints are the HTTP addresses of one or more nodes, as host:port or as URLs. The default is
	// localhost:8221.
	Endpoints []string
	// FixedEndpoints keeps the client from discovering the cluster's other members.
	FixedEndpoints bool

	// Token authenticates the client. TokenFile names a file to take it from instead. The file is read
	// again while the client runs, so that tokens can be rotated.
	Token, TokenFile string
	// TLS enables HTTPS. So do https:// endpoints, with the system's CAs.
	TLS *tls.Config
	// Dial opens a TCP connection. The environment's HTTP proxy is never used.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// RetryTimeout is how long a request starts new attempts, 30 s by default. A client that has never
	// reached a node fails as soon as it has tried each endpoint, since they are probably wrong.
	RetryTimeout time.Duration
}

// Client talks to one cluster. It is safe for concurrent use.
type Client struct {
	http         *http.Client
	scheme       string
	token        tokenSource
	endpoints    endpoints
	retryTimeout time.Duration

	reached  atomic.Bool // a connection has been established
	position atomic.Pointer[position]

	lifetime context.Context
	close    context.CancelFunc
}

// New returns a Client. It does not wait for a connection.
func New(cfg Config) (*Client, error) {
	c := &Client{http: newHTTPClient(cfg), retryTimeout: cmp.Or(cfg.RetryTimeout, 30*time.Second)}
	if cfg.Token != "" && cfg.TokenFile != "" {
		return nil, errors.New("set either Token or TokenFile, not both")
	}
	c.token = tokenSource{path: cfg.TokenFile, token: cfg.Token}
	if _, err := c.token.get(); err != nil {
		return nil, err
	}
	if cfg.TLS != nil {
		c.scheme = "https"
	}
	if len(cfg.Endpoints) == 0 {
		cfg.Endpoints = []string{"localhost:8221"}
	}
	for _, endpoint := range cfg.Endpoints {
		if err := c.addEndpoint(endpoint); err != nil {
			return nil, err
		}
	}
	c.scheme = cmp.Or(c.scheme, "http")
	c.lifetime, c.close = context.WithCancel(context.Background())
	if !cfg.FixedEndpoints {
		go c.trackMembers(c.lifetime)
	}
	return c, nil
}

func (c *Client) addEndpoint(endpoint string) error {
	scheme, addr, isURL := strings.Cut(strings.TrimSuffix(endpoint, "/"), "://")
	if !isURL {
		scheme, addr = c.scheme, scheme
	}
	u, err := url.Parse("http://" + addr)
	switch {
	case err != nil || u.Host != addr || u.Hostname() == "" || !isURL && u.Port() == "" || isURL && scheme != "http" && scheme != "https":
		return fmt.Errorf("invalid endpoint %q: use host:port or a URL, such as localhost:8221", endpoint)
	case c.scheme != "" && scheme != c.scheme:
		return fmt.Errorf("invalid endpoint %q: a client cannot mix HTTP and HTTPS", endpoint)
	case !slices.Contains(c.endpoints.configured, addr): // the rotation would never get past a duplicate
		c.endpoints.configured = append(c.endpoints.configured, addr)
	}
	c.scheme = scheme
	return nil
}

// Close ends the client's requests, watches and leases. It does not release locks: they expire.
func (c *Client) Close() {
	c.close()
	c.http.CloseIdleConnections()
}

// bind returns a context that also ends when the client is closed.
func (c *Client) bind(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	if c.lifetime.Err() != nil { // AfterFunc would race with the caller
		cancel(ErrClosed)
	}
	stop := context.AfterFunc(c.lifetime, func() { cancel(ErrClosed) })
	return ctx, func(cause error) {
		stop()
		cancel(cause)
	}
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// age is time.Since, but also counts time during which the machine was suspended.
func age(t time.Time) time.Duration { return max(time.Since(t), time.Since(t.Round(0))) }
