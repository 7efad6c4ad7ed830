package run

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"dbdb/kvstore/api"
	"dbdb/tests/partition/history"
	"dbdb/tests/testkit"
)

// This file is a plain HTTP client for the workloads. It turns each request into an operation, with the times of its
// call and its return. outcome.go decides what the response says about the request's effect.

// HTTPClient sends each write once, to one node. Unlike dbdb's Go client, it has no retries that could hide a wrong
// response, such as a 503 for a write that took effect.
type HTTPClient struct {
	*Env // the run, which supplies the clock and the network, and collects the violations

	Guarantee string // the guarantee that an unexpected status violates
	Name      string // the client's name in the evidence of a violation
	Node      int    // the node that gets the requests
	Addr      string // an address that overrides Node, or ""
	// JudgesRejections leaves it to the workload whether a write was rightly rejected. A rejection is then a definite
	// result, like a false condition, and no unexpected status.
	JudgesRejections bool

	http *http.Client
}

// noGuarantee is the Guarantee of a client that accepts any status.
const noGuarantee = ""

// NodeTimeout is longer than a healthy node takes to respond, even if the node has no quorum.
const NodeTimeout = 6 * time.Second

// NewHTTPClient returns a client of a node. The timeout applies to each request, and 0 means no timeout.
func (e *Env) NewHTTPClient(guarantee, name string, node int, timeout time.Duration) *HTTPClient {
	if timeout != 0 {
		// With slow links or disks, the checkers would otherwise get no response to judge.
		const extraSteps = 2 // Each step is a round trip and an fsync.
		timeout += e.World.TimeForSteps(extraSteps)
	}
	dial := func(_ context.Context, _, addr string) (net.Conn, error) {
		// net/http keeps dialing after its request has ended, so a dial needs a limit of its own.
		ctx, cancel := context.WithTimeout(e.Ctx, cmp.Or(timeout, NodeTimeout))
		defer cancel()
		return e.backend.Dial(ctx, addr)
	}
	transport := &http.Transport{
		DialContext:         dial,
		DisableCompression:  true,
		TLSClientConfig:     e.backend.Credentials().TLS,
		TLSHandshakeTimeout: NodeTimeout,
	}
	e.onStop(transport.CloseIdleConnections)
	httpClient := &http.Client{Transport: transport, Timeout: timeout}
	return &HTTPClient{Env: e, Guarantee: guarantee, Name: name, Node: node, http: httpClient}
}

// Send is SendWith without extra headers.
func (c *HTTPClient) Send(method, path, body string) Response {
	return c.SendWith(nil, method, path, body)
}

// SendWith makes one request, and reads the whole response. It reports a violation if the status is an error that a
// valid request must not get. After any error it pauses, so that a caller's loop does not spin.
func (c *HTTPClient) SendWith(header http.Header, method, path, body string) Response {
	// A write that never got a connection has certainly failed, so note whether this request gets a connection.
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	ctx := httptrace.WithClientTrace(c.Ctx, trace)

	resp := Response{Op: c.beginOp(method, path)}
	stream, err := c.Open(ctx, method, path, body, header)
	if err == nil {
		resp.readFrom(stream)
	}
	resp.Return = c.Now()
	mayHaveWritten := connected.Load() && method != http.MethodGet
	resp.Outcome = outcomeOf(resp.Status, mayHaveWritten)
	if c.JudgesRejections && c.IsRejection(resp) {
		resp.Outcome = history.Succeeded
	}
	if resp.Outcome == history.Succeeded {
		return resp
	}

	c.checkFailure(resp)
	const pauseAfterError = 20 * time.Millisecond
	c.Sleep(pauseAfterError * time.Duration(c.World.PauseFactor))
	return resp
}

// Open sends a request, and returns as soon as the response begins. It is meant for streams, such as a watch. It does
// not judge the status, and the caller must close the body.
func (c *HTTPClient) Open(ctx context.Context, method, path, body string, header http.Header) (*http.Response, error) {
	credentials := c.backend.Credentials()
	addr := cmp.Or(c.Addr, c.backend.Addr(c.Node))
	req, err := http.NewRequestWithContext(ctx, method, credentials.URL(addr)+path, strings.NewReader(body))
	testkit.Must(err)
	maps.Copy(req.Header, header)
	if credentials.OperatorToken != "" {
		req.Header.Set("Authorization", "Bearer "+credentials.OperatorToken)
	}
	// If the run hangs, its report lists the requests that are unfinished.
	finish := c.unfinished.requests.add(c.beginOp(method, path))
	resp, err := c.http.Do(req)
	if err != nil {
		finish()
		return nil, err
	}
	resp.Body = trackedBody{ReadCloser: resp.Body, finish: finish}
	return resp, nil
}

// trackedBody keeps a request listed as unfinished until its response is closed.
type trackedBody struct {
	io.ReadCloser
	finish func()
}

func (b trackedBody) Close() error {
	b.finish()
	return b.ReadCloser.Close()
}

// beginOp returns the operation of a request that begins now.
func (c *HTTPClient) beginOp(method, path string) history.Op {
	return history.Op{Client: c.String(), Text: method + " " + path, Call: c.Now()}
}

// String names the client and its target, as in "operator at node2".
func (c *HTTPClient) String() string {
	return c.Name + " at " + cmp.Or(c.Addr, history.NodeName(c.Node))
}

// NextNode sends the following requests to the next node.
func (c *HTTPClient) NextNode() { c.Node = (c.Node + 1) % c.Size }

// Status asks the node for its status. It returns the zero value if the node does not respond.
func (c *HTTPClient) Status() api.StatusReply {
	resp := c.Send(http.MethodGet, "/v1/status", "")
	var status api.StatusReply
	_ = json.Unmarshal([]byte(resp.Body), &status) // Without a response, the body is empty.
	return status
}

// IdempotencyHeader names the header with which dbdb recognizes a retry. The name is in lower case on purpose: net/http
// would recognize the canonical spelling, and would then resend the request by itself when a connection breaks.
const IdempotencyHeader = "idempotency-key"

// IdempotencyKey returns a header with a new, random idempotency key.
func IdempotencyKey() http.Header { return http.Header{IdempotencyHeader: {rand.Text()}} }
