package httpapi_test

import (
	"fmt"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/tests/apitest"

	"github.com/stretchr/testify/assert"
)

func TestMethodNotAllowed(t *testing.T) {
	n := start(t)
	defer n.assertLogEndsAt(n.Status().LastIndex)
	for _, tc := range []struct{ method, path, allow string }{
		{"GET", "/apply", "POST"},
		{"HEAD", "/apply", "POST"},
		{"PUT", "/apply", "POST"},
		{"OPTIONS", "/apply", "POST"},
		{"POST", "/get?key=x", "GET, HEAD"},
		{"DELETE", "/get?key=x", "GET, HEAD"},
		{"OPTIONS", "/get?key=x", "GET, HEAD"},
		{"PUT", "/join", "GET, HEAD, POST"},
		{"POST", "/v1/status", "GET, HEAD"},
		{"POST", "/readyz", "GET, HEAD"},
		{"BREW", "/healthz", "GET, HEAD"},
		{"GET", "/v1/members/node2", "DELETE"},
		{"POST", "/v1/members/node2", "DELETE"},
		{"DELETE", "/v1/members", "GET, HEAD"},
		{"GET", "/v1/leader/transfer", "POST"},
	} {
		w := send(n, tc.method, tc.path, `{"op":"set","key":"x","value":"1"}`)
		assert.Equal(t, 405, w.Code)
		if tc.method != "HEAD" {
			requireProblem(t, w.Result(), 405, "method_not_allowed")
		}
		assert.Equal(t, tc.allow, w.Header().Get("Allow"))
	}
}

func TestUnknownPathListsTheEndpoints(t *testing.T) {
	n := start(t)
	defer n.assertLogEndsAt(n.Status().LastIndex)
	for _, path := range []string{"/", "/Apply", "/apply/", "//apply", "/x/../apply", "/v1/", "/debug/pprof/", "/favicon.ico"} {
		w := send(n, "POST", path, `{"op":"set","key":"x","value":"1"}`)
		detail := requireProblem(t, w.Result(), 404, "not_found")
		for _, endpoint := range []string{"POST /apply", "GET /get", "GET /v1/status", "GET /v1/members", "DELETE /v1/members/{name}", "POST /v1/leader/transfer", "POST /join", "GET /readyz", "GET /healthz"} {
			assert.Contains(t, detail, endpoint)
		}
	}
}

func TestRequestsBeforeBootstrap(t *testing.T) {
	n := dbdbtest.NewUnstarted(t, 2, dbdbtest.RequestTimeout(30*time.Millisecond)).Nodes[0]
	n.Start()
	for _, r := range []struct{ method, path, body string }{
		{"POST", "/apply", setX}, {"GET", "/get?key=x", ""}, {"DELETE", "/v1/members/node1", ""},
		{"POST", "/v1/leader/transfer", ""}, {"GET", "/join", ""},
		{"GET", "/get?key=x&consistency=stale", ""}, {"GET", "/v1/kv/x?consistency=stale", ""},
		{"GET", "/v1/kv?consistency=stale", ""}, {"GET", "/v1/kv?watch=true&consistency=stale", ""},
	} {
		detail := requireProblem(t, send(apitest.Remote(n.Addr), r.method, r.path, r.body).Result(), 503, "not_member")
		assert.Regexp(t, "^node1 (is|waits) ", detail)
	}
}

// A cache would hide that a node is down, or a newer value.
func TestResponsesAreNotCacheable(t *testing.T) {
	n := start(t)
	for _, path := range []string{"/get?key=x", "/v1/status", "/v1/members", "/healthz", "/readyz", "/readyz?verbose", "/unknown"} {
		h := send(n, "GET", path, "").Header()
		assert.Equal(t, "no-store", h.Get("Cache-Control"), path)
		assert.Equal(t, "nosniff", h.Get("X-Content-Type-Options"), path)
	}
}

func TestLoopbackNodeRejectsForeignHost(t *testing.T) {
	n := start(t)
	for host, status := range map[string]int{"evil.example:8221": 403, "localhost:8221": 200, n.Addr: 200, "node1:8221": 200} {
		conn := dial(t, n.Addr)
		fmt.Fprintf(conn, "GET /get?key=x HTTP/1.1\r\nHost: %s\r\n\r\n", host)
		assert.Equal(t, status, answer(t, conn).StatusCode, host)
	}
}
