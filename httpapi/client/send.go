package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

const (
	// dialTimeout bounds the TCP handshake, and then the TLS handshake.
	dialTimeout = 3 * time.Second
	// responseTimeout is how long a node may be silent. One that works responds sooner, even without a leader.
	responseTimeout = 15 * time.Second
	// maxResponseBytes fits the largest value with every byte escaped.
	maxResponseBytes = 8 << 20
)

// errSilent ends an attempt whose node sends nothing.
var errSilent error = timeoutError{}

type timeoutError struct{}

func (timeoutError) Error() string        { return "timed out waiting for data" }
func (timeoutError) Is(target error) bool { return target == context.DeadlineExceeded }

// Request is a raw request to the HTTP API, for endpoints that have no method here.
type Request struct {
	Method string // GET if empty
	Path   string // with its query
	Header http.Header
	Body   []byte
	// Idempotent lets Do repeat a write whose outcome is unknown, even if the cluster cannot deduplicate it.
	Idempotent bool
}

// Response is a complete HTTP response.
type Response struct {
	Node   string // the address that sent it
	Status int
	Header http.Header
	Body   []byte
}

func newHTTPClient(cfg Config) *http.Client {
	transport := &http.Transport{
		TLSClientConfig: cfg.TLS, TLSHandshakeTimeout: dialTimeout,
		MaxIdleConnsPerHost: 256, IdleConnTimeout: time.Minute, DisableCompression: true,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			if cfg.Dial == nil {
				return new(net.Dialer).DialContext(ctx, network, addr)
			}
			conn, err := cfg.Dial(ctx, addr)
			// Only a net.Dialer reports this itself. Without it, a stalled TLS handshake looks like a node that is down.
			if trace := httptrace.ContextClientTrace(ctx); trace != nil && trace.ConnectDone != nil {
				trace.ConnectDone(network, addr, err)
			}
			return conn, err
		},
	}
	return &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// Send makes one attempt at the node with this host:port, without failover. It is for endpoints that describe
// a single node, such as /readyz. Any status is a response, not an error.
func (c *Client) Send(ctx context.Context, node string, r Request) (Response, error) {
	ctx, cancel := c.bind(ctx)
	defer cancel(nil)
	a := &attempt{call: &call{Request: r}, node: node, cancel: cancel}
	if err := c.send(ctx, a); err != nil {
		return Response{}, err
	}
	return a.response, nil
}

// attempt is one request to one node.
type attempt struct {
	*call
	node    string
	cancel  context.CancelCauseFunc
	overdue time.Time // when its node may get another attempt

	response Response
	body     *body // still open, if the call is a stream
	err      *Error
}

// send fills in the attempt's response. It returns an error only if there is none.
func (c *Client) send(ctx context.Context, a *attempt) *Error {
	var connected, sent atomic.Bool
	fail := func(err error) *Error {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		} else if errors.Is(err, io.EOF) {
			err = errors.New("connection closed; is that the HTTP port of a running node?")
		}
		return &Error{Node: a.node, Connected: connected.Load() || sent.Load(), sent: sent.Load(), cause: err}
	}
	req, err := c.newRequest(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		ConnectDone: func(_, _ string, err error) { connected.CompareAndSwap(false, err == nil) },
		GotConn: func(httptrace.GotConnInfo) {
			sent.Store(true)
			c.reached.Store(true)
		},
	}), a.node, a.Request)
	if err != nil {
		return invalid("invalid_request", "%v", err)
	}
	silence := time.AfterFunc(responseTimeout+a.uploadTime(), func() { a.cancel(errSilent) })
	defer silence.Stop()
	resp, err := c.http.Do(req)
	if err != nil {
		return fail(err)
	}
	a.response = Response{Node: a.node, Status: resp.StatusCode, Header: resp.Header}
	in := &body{ReadCloser: resp.Body, attempt: a, silence: silence, timeout: responseTimeout}
	if a.stream && resp.StatusCode == http.StatusOK {
		a.body = in
		return nil
	}
	defer resp.Body.Close()
	buf := bytes.NewBuffer(make([]byte, 0, min(max(resp.ContentLength, 0), maxResponseBytes)+bytes.MinRead))
	_, err = buf.ReadFrom(in)
	if a.response.Body = buf.Bytes(); err != nil {
		return fail(err)
	}
	return nil
}

func (c *Client) newRequest(ctx context.Context, node string, r Request) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, r.Method, c.scheme+"://"+node+r.Path, bytes.NewReader(r.Body))
	if err != nil {
		return nil, err
	}
	if len(r.Body) > 0 {
		req.Header.Set("Content-Type", "application/json")
	}
	if token, _ := c.token.get(); token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	maps.Copy(req.Header, r.Header)
	return req, nil
}

// body ends its attempt if the node is silent during a Read. The reader may take its time between Reads.
type body struct {
	io.ReadCloser
	attempt *attempt
	silence *time.Timer
	timeout time.Duration
	size    int
}

func (b *body) Read(p []byte) (int, error) {
	b.silence.Reset(b.timeout)
	n, err := b.ReadCloser.Read(p)
	b.silence.Stop()
	if n > 0 {
		b.attempt.progress.Store(true)
	}
	if b.size += n; b.size > maxResponseBytes && !b.attempt.unbounded {
		return n, fmt.Errorf("response exceeds %d bytes", maxResponseBytes)
	}
	if err != nil && err != io.EOF {
		err = fmt.Errorf("the response from %s was truncated: %w", b.attempt.node, err)
	}
	return n, err
}

func (b *body) Close() error {
	defer b.attempt.cancel(nil)
	return b.ReadCloser.Close()
}
