package partition

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"dbdb/kvstore/api"
)

// httpClient sends each write once, to one node. Unlike the Go client, it has no retries that could hide a
// 503 for a write that took effect.
type httpClient struct {
	*run
	guarantee string
	name      string
	node      int
	addr      string // if set, it replaces the node's
	http      *http.Client
}

// response is the result of a raw request. Its status is 0 if no response arrived.
type response struct {
	op
	status int
	header http.Header
	body   string
}

// code returns the API's error code, or "".
func (r response) code() string {
	var problem api.Problem
	_ = json.Unmarshal([]byte(r.body), &problem) // a success has none
	return problem.Code
}

// scanLine is a line of a scan or watch.
type scanLine struct {
	Key, Value, Since    string
	Base64               []byte
	Index                uint64
	TTL                  int
	Reset, Deleted, More bool
}

// readBatch adds the lines up to the next progress marker to a read, and returns the marker's resume token.
func (r *run) readBatch(in *json.Decoder, b *read) (since string, isComplete bool) {
	for {
		var l scanLine
		err := in.Decode(&l)
		_, isBadJSON := errors.AsType[*json.SyntaxError](err)
		_, isBadBase64 := errors.AsType[base64.CorruptInputError](err)
		if isBadJSON || isBadBase64 {
			r.violate(b.guarantee, "a response is malformed: "+err.Error(), r.event(b.Client, "%s, at the key %q", b.Text, l.Key))
		}
		switch {
		case err != nil:
			return "", false
		case l.Reset:
			b.entries = nil
			b.isChanges = false
		case l.Key != "":
			b.add(entry{key: l.Key, value: abbreviate(l.Value + string(l.Base64)), index: l.Index, ttl: l.TTL, deleted: l.Deleted})
		case l.Index == 0 && !b.stale:
			r.violate(b.guarantee, "a progress marker has no index", r.event(b.Client, "%s", b.Text))
			return "", false
		default:
			b.index = l.Index
			b.more = l.More
			return l.Since, true
		}
	}
}

// entries returns the keys of a scan, without its marker.
func (r response) entries() (entries []scanLine) {
	for text := range strings.Lines(r.body) {
		var l scanLine
		_ = json.Unmarshal([]byte(text), &l) // a malformed line leaves a key out, which the checkers notice
		if l.Key != "" {
			entries = append(entries, l)
		}
	}
	return entries
}

// leadership names the leader and its term, or is "" if the node knew no leader.
func (r response) leadership() string {
	if r.header.Get("Dbdb-Leader") == "" {
		return ""
	}
	return r.header.Get("Dbdb-Leader") + " in term " + r.header.Get("Dbdb-Term")
}

// nodeTimeout exceeds the response time of a healthy node, even without a quorum.
const nodeTimeout = 6 * time.Second

// newHTTPClient extends the timeout in a slow world, where the checkers would otherwise get no response to judge.
func (r *run) newHTTPClient(guarantee, name string, node int, timeout time.Duration) *httpClient {
	if timeout != 0 {
		timeout += r.world.steps(2)
	}
	transport := &http.Transport{
		DisableCompression: true, TLSClientConfig: r.backend.credentials().tls, TLSHandshakeTimeout: nodeTimeout,
		DialContext: func(_ context.Context, _, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(r.ctx, cmp.Or(timeout, nodeTimeout)) // net/http would keep dialing after its request
			defer cancel()
			return r.backend.dial(ctx, addr)
		},
	}
	r.onExit(transport.CloseIdleConnections)
	return &httpClient{run: r, guarantee: guarantee, name: name, node: node, http: &http.Client{Transport: transport, Timeout: timeout}}
}

func (c *httpClient) String() string { return c.name + " at " + cmp.Or(c.addr, nodeName(c.node)) }

func (c *httpClient) nextNode() { c.node = (c.node + 1) % c.size }

func (c *httpClient) open(ctx context.Context, method, path, body string, header http.Header) (*http.Response, error) {
	secrets := c.backend.credentials()
	url := secrets.url(cmp.Or(c.addr, c.backend.addr(c.node))) + path
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	check(err)
	maps.Copy(req.Header, header)
	if secrets.operatorToken != "" {
		req.Header.Set("Authorization", "Bearer "+secrets.operatorToken)
	}
	return c.http.Do(req)
}

func (c *httpClient) send(method, path, body string) response {
	return c.sendWith(nil, method, path, body)
}

// sendWith classifies the response as the API's documentation does.
func (c *httpClient) sendWith(header http.Header, method, path, body string) (r response) {
	var sent atomic.Bool
	ctx := httptrace.WithClientTrace(c.ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { sent.Store(true) }})
	r.op = op{Client: c.String(), Text: method + " " + path, Call: c.now(), Outcome: failed}
	if resp, err := c.open(ctx, method, path, body, header); err == nil {
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err == nil {
			r.status, r.header, r.body = resp.StatusCode, resp.Header, string(text)
		}
	}
	r.Return = c.now()
	switch r.status {
	case http.StatusOK, http.StatusNoContent, http.StatusNotModified, http.StatusNotFound, http.StatusNotAcceptable, http.StatusPreconditionFailed:
		r.Outcome = succeeded
	case 0, http.StatusGatewayTimeout:
		if sent.Load() && method != http.MethodGet {
			r.Outcome = unknown
		}
	case http.StatusInternalServerError:
		r.Outcome = unknown
		fallthrough
	default:
		if c.guarantee != "" && !c.mayBeRejectedWith(r) {
			c.violate(c.guarantee, fmt.Sprintf("unexpected status %d: %s", r.status, strings.TrimSpace(r.body)), r.op)
		}
	}
	if r.Outcome != succeeded {
		c.sleep(20 * time.Millisecond * time.Duration(c.world.Pace))
	}
	return r
}

// mayBeRejectedWith reports whether a valid request can get this error in the run's world.
func (c *httpClient) mayBeRejectedWith(r response) bool {
	switch r.code() {
	case api.QuotaExceeded.Code:
		return c.world.Quota != 0
	case api.OtherVersion.Code:
		return c.world.ClusterVersion != 0
	}
	return r.status == http.StatusServiceUnavailable || r.status == http.StatusTooManyRequests
}

// status returns the zero value if the node does not respond.
func (c *httpClient) status() (st api.StatusReply) {
	_ = json.Unmarshal([]byte(c.send(http.MethodGet, "/v1/status", "").body), &st)
	return st
}
