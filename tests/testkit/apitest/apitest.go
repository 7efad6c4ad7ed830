// Package apitest sends requests to real and fake nodes, and checks their responses.
//
// This package is dbdb's own, and promises nothing to other programs.
package apitest

import (
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"dbdb/kvstore/api"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Remote returns a handler that passes requests to the node at addr. It drops the Date of responses,
// so that tests can compare whole headers.
func Remote(addr string) http.Handler { return RemoteVia(http.DefaultClient, addr) }

// RemoteVia is Remote with the client's transport, which may lead to a node in virtual time.
func RemoteVia(client *http.Client, addr string) http.Handler {
	proxy := testkit.Proxy{URL: "http://" + addr, Transport: client.Transport}
	proxy.Intercept = func(resp *http.Response) { resp.Header.Del("Date") }
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Host = addr
		proxy.ServeHTTP(w, r)
	})
}

// Serve serves a handler until the test ends, and returns its address. Unlike httptest.NewServer, it accepts a
// listener in virtual time.
func Serve(t testing.TB, l net.Listener, handler http.Handler) string {
	s := &http.Server{Handler: handler, ErrorLog: log.New(t.Output(), "", 0)}
	go func() { _ = s.Serve(l) }()
	t.Cleanup(func() { s.Close() })
	return l.Addr().String()
}

// Send records the response to a request.
func Send(s http.Handler, method, target, body string, edit ...func(*http.Request)) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	for _, e := range edit {
		e(r)
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w
}

// Header sets a header of a request.
func Header(name, value string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set(name, value) }
}

// RequireProblem checks what all errors have in common, and returns the detail.
func RequireProblem(t *testing.T, resp *http.Response, status int, code string) string {
	t.Helper()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	assert.Equal(t, "application/problem+json", resp.Header.Get("Content-Type"))
	assert.Equal(t, "no-store", resp.Header.Get("Cache-Control"))
	if status == 503 || status == 429 {
		assert.Equal(t, "1", resp.Header.Get("Retry-After"))
	}
	return RequireProblemBody(t, resp.StatusCode, body, status, code)
}

// RequireProblemBody is RequireProblem for an answer to another node.
func RequireProblemBody(t *testing.T, got int, body []byte, status int, code string) string {
	t.Helper()
	require.Equal(t, status, got, "%s", body)
	require.True(t, strings.HasSuffix(string(body), "}\n"), "%q", body)
	var p api.Problem
	require.NoError(t, json.Unmarshal(body, &p))
	assert.Equal(t, status, p.Status)
	assert.Equal(t, code, p.Code)
	assert.NotEmpty(t, p.Title)
	assert.NotEmpty(t, p.Detail)
	return p.Detail
}
