package partition

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"
)

// httpClient sends each write once, to one node. Unlike the Go client, it has no retries that could hide a
// 503 for a write that took effect.
type httpClient struct {
	*run
	guarantee string
	name      string
	node      int
	http      *http.Client
}

// response has the status 0 if none arrived.
type response struct {
	op
	status int
	header http.Header
	body   string
}

// nodeTimeout is longer than a node that works takes to respond, even without a quorum.
const nodeTimeout = 6 * time.Second

func (r *run) newHTTPClient(guarantee, name string, node int, timeout time.Duration) *httpClient {
	transport := &http.Transport{DisableCompression: true}
	r.onExit(transport.CloseIdleConnections)
	return &httpClient{r, guarantee, name, node, &http.Client{Transport: transport, Timeout: timeout}}
}

func (c *httpClient) String() string { return c.name + " at " + nodeName(c.node) }

func (c *httpClient) nextNode() { c.node = (c.node + 1) % c.size }

func (c *httpClient) open(ctx context.Context, method, path, body string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+c.backend.addr(c.node)+path, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	return c.http.Do(req)
}

// send classifies the response as the API's documentation does.
func (c *httpClient) send(method, path, body string) (r response) {
	var sent atomic.Bool
	ctx := httptrace.WithClientTrace(c.ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { sent.Store(true) }})
	r.op = op{Client: c.String(), Text: method + " " + path, Call: c.now(), Outcome: failed}
	if resp, err := c.open(ctx, method, path, body); err == nil {
		text, err := io.ReadAll(resp.Body)
		if resp.Body.Close(); err == nil {
			r.status, r.header, r.body = resp.StatusCode, resp.Header, string(text)
		}
	}
	r.Return = c.now()
	switch r.status {
	case http.StatusOK, http.StatusNoContent, http.StatusNotFound, http.StatusPreconditionFailed:
		r.Outcome = succeeded
	case 0, http.StatusGatewayTimeout:
		if sent.Load() && method != http.MethodGet {
			r.Outcome = unknown
		}
	case http.StatusServiceUnavailable, http.StatusTooManyRequests:
	default:
		if c.guarantee != "" {
			c.violate(c.guarantee, fmt.Sprintf("unexpected status %d: %s", r.status, strings.TrimSpace(r.body)), r.op)
		}
	}
	if r.Outcome != succeeded {
		c.sleep(20 * time.Millisecond)
	}
	return r
}
