package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// This file tests that no endpoint silently ignores a part of a request.

// pathOf returns a path that matches an endpoint's pattern.
func pathOf(id endpointID) string {
	return strings.NewReplacer("{key}", "x", "{name}", "node2", "{file}", "keys.js").Replace(id.pattern)
}

// endpointsWithout sends a request to every endpoint, and returns those whose response lacks a text.
func endpointsWithout(t *testing.T, text, query, body string, edit ...func(*http.Request)) (names []string) {
	s, _ := leaderServer(t)
	for id := range s.endpoints {
		w := send(s, id.method, pathOf(id)+query, body, edit...)
		if !strings.Contains(w.Body.String(), text) {
			names = append(names, id.method+" "+id.pattern)
		}
	}
	return names
}

func TestOnlyFixedDocumentsIgnoreUnknownParameters(t *testing.T) {
	ignoring := endpointsWithout(t, `"code":"invalid_query"`, "?bogus=1", "")
	assert.ElementsMatch(t, []string{"GET /metrics", "GET /openapi.yaml", "GET /", "GET /page/{file}"}, ignoring)
}

func TestOnlyEndpointsThatReadABodyAcceptOne(t *testing.T) {
	accepting := endpointsWithout(t, "takes no body", "", `{"if":17}`)
	assert.ElementsMatch(t, []string{"PUT /v1/kv/{key}", "POST /apply", "POST /v1/leader/transfer"}, accepting)
}

func TestOnlyEndpointsThatCheckAPreconditionAcceptOne(t *testing.T) {
	accepting := endpointsWithout(t, "takes no precondition", "", "", header("If-Match", `"17"`))
	want := []string{"GET /v1/kv/{key}", "PUT /v1/kv/{key}", "POST /v1/kv/{key}", "DELETE /v1/kv/{key}", "POST /apply", "GET /get"}
	assert.ElementsMatch(t, want, accepting)
}

func TestConditionalRemovalRemovesNobody(t *testing.T) {
	s, f := leaderServer(t)

	w := send(s, "DELETE", "/v1/members/node2", "", header("If-Unmodified-Since", "Thu, 17 Dec 2026 11:00:00 GMT"))

	requireProblem(t, w.Result(), 400, "invalid_condition")
	assert.Empty(t, f.Removals)
}

// Browsers and proxies add these headers by themselves, and the whole response is always a right answer to them.
func TestReadsTolerateTheHeadersOfCaches(t *testing.T) {
	s, _ := leaderServer(t)
	for _, path := range []string{"/v1/kv", "/v1/status", "/page/keys.js"} {
		w := send(s, "GET", path, "", header("If-None-Match", `"17"`), header("If-Modified-Since", "Thu, 17 Dec 2026 11:00:00 GMT"))
		assert.Equal(t, 200, w.Code, path)
	}
}

// A read returns the TTL in this header, so a client that copies a key may well send it back.
func TestTTLInAHeaderStoresNoPermanentKey(t *testing.T) {
	s, f := leaderServer(t)

	w := send(s, "PUT", "/v1/kv/x", "1", header("Dbdb-Ttl", "30"))

	requireProblem(t, w.Result(), 400, "invalid_ttl")
	assert.Zero(t, f.Applied())
}

// curl -d sends a POST.
func TestPostOfAValueSuggestsPut(t *testing.T) {
	s, _ := leaderServer(t)
	detail := requireProblem(t, send(s, "POST", "/v1/kv/x", "23").Result(), 400, "invalid_query")
	assert.Contains(t, detail, "PUT sets")
}
