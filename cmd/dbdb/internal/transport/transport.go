// Package transport sends single HTTP requests to a node, for the CLI and for other nodes. It does
// not retry, and it distinguishes requests that were never sent.
package transport

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"sync/atomic"
	"time"

	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/kvstore/api"
)

const (
	// HTTPSRequired is a TLS node's response to plain HTTP. Other releases compare it verbatim.
	HTTPSRequired = "this node speaks HTTPS\n"
	// MaxBody fits the largest value with every byte escaped.
	MaxBody = 8 << 20
	// dialTimeout bounds the TCP handshake, and then the TLS handshake.
	dialTimeout = 3 * time.Second
)

// Client holds credentials and connections. The zero value uses plain HTTP without a token.
type Client struct {
	Tokens *tokens.File
	roots  *x509.CertPool // nil for plain HTTP
	http   *http.Client
}

var defaultClient = Client{}.WithRoots(nil)

// WithRoots returns a client that uses HTTPS and trusts these CAs.
func (c Client) WithRoots(roots *x509.CertPool) Client {
	c.roots = roots
	return c.WithDial(Dial)
}

// Dial opens a TCP connection.
func Dial(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// WithDial returns a client with its own connections. It ignores the environment's HTTP proxy.
func (c Client) WithDial(dial func(ctx context.Context, addr string) (net.Conn, error)) Client {
	t := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: c.roots}, TLSHandshakeTimeout: dialTimeout}
	t.DialContext = func(ctx context.Context, _, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return dial(ctx, addr)
	}
	c.http = &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return c
}

// Response is a complete HTTP response.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// Refuses reports whether the same request would fail again, at any node.
func (r Response) Refuses() bool { return r.Status/100 == 4 && r.Status != http.StatusTooManyRequests }

// Problem decodes an error response.
func (r Response) Problem() (p api.Problem, ok bool) {
	err := json.Unmarshal(r.Body, &p)
	if p.Code == api.Unauthorized.Code { // the node's detail describes the HTTP header
		p.Detail = "authentication failed: pass --token-file with one of the node's tokens"
	}
	return p, err == nil && p.Code != ""
}

// NotSentError means that the request was not sent, and so had no effect.
type NotSentError struct {
	err      error
	accepted bool // TCP connected, but the TLS handshake did not finish
}

func (e *NotSentError) Error() string { return e.err.Error() }
func (e *NotSentError) Unwrap() error { return e.err }

// Get sends a GET request.
func (c Client) Get(ctx context.Context, addr, path string) (Response, error) {
	return c.Do(ctx, http.MethodGet, addr, path, nil, "")
}

// IsUnresponsive reports whether a node accepted the connection and then timed out, so it is not down.
func IsUnresponsive(err error) bool {
	e, notSent := errors.AsType[*NotSentError](err)
	return errors.Is(err, context.DeadlineExceeded) && (!notSent || e.accepted)
}

// Do sends a request and reads the response. ifMatch is the index that the key must have, or "".
func (c Client) Do(ctx context.Context, method, addr, path string, body []byte, ifMatch string) (Response, error) {
	resp, err := c.Open(ctx, method, addr, path, body, ifMatch)
	if err != nil {
		return Response{}, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, MaxBody+1))
	if err == nil && len(b) > MaxBody {
		err = fmt.Errorf("response exceeds %d bytes", MaxBody)
	}
	return Response{resp.StatusCode, resp.Header, b}, err
}

// Open is like Do, but leaves the body to the caller.
func (c Client) Open(ctx context.Context, method, addr, path string, body []byte, ifMatch string) (*http.Response, error) {
	var accepted, connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		ConnectDone: func(_, _ string, err error) { accepted.CompareAndSwap(false, err == nil) },
		GotConn:     func(httptrace.GotConnInfo) { connected.Store(true) },
	})
	req, err := http.NewRequestWithContext(ctx, method, "http://"+addr+path, bytes.NewReader(body))
	if err != nil {
		return nil, &NotSentError{err: err}
	}
	if len(body) > 0 {
		req.Header.Set("Content-Type", "application/json")
	}
	if ifMatch != "" {
		req.Header.Set("If-Match", strconv.Quote(ifMatch))
	}
	if c.Tokens != nil {
		req.Header.Set("Authorization", "Bearer "+c.Tokens.First())
	}
	if c.roots != nil {
		req.URL.Scheme = "https"
	}
	resp, err := cmp.Or(c.http, defaultClient.http).Do(req)
	switch {
	case err != nil && !connected.Load():
		err = &NotSentError{err, accepted.Load()}
	case errors.Is(err, io.EOF):
		err = errors.New("connection closed; is that the HTTP port of a running node?")
	}
	return resp, err
}
