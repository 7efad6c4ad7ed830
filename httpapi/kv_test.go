package httpapi

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestValueIsReadAsItsBytes(t *testing.T) {
	s, f := leaderServer(t)
	put(t, f, "user/1", "Ada\n")
	w := send(s, "GET", "/v1/kv/user/1", "")
	assert.Equal(t, 200, w.Code)
	assert.Equal(t, "Ada\n", w.Body.String())
	assert.Equal(t, http.Header{
		"Content-Type": {"text/plain; charset=utf-8"}, "Content-Length": {"4"},
		"Cache-Control": {"no-store"}, "X-Content-Type-Options": {"nosniff"},
		"Dbdb-Found": {"true"}, "ETag": {`"17"`}, "Dbdb-Applied": {"17"}, "Dbdb-Term": {"5"}, "Dbdb-Leader": {"node1"},
	}, w.Result().Header)
	assert.Equal(t, 1, f.Reads, "the read was not linearizable")
	assert.Equal(t, 200, send(s, "GET", "/v1/kv/user/1?consistency=stale", "").Code)
	assert.Equal(t, 1, f.Reads)
}

func TestLargeValueOfAnyBytesIsComplete(t *testing.T) {
	s, f := leaderServer(t)
	value := strings.Repeat("\x00\xff☃", kvstore.MaxValueBytes/5)
	put(t, f, "x", value)
	w := send(s, "GET", "/v1/kv/x", "")
	assert.Equal(t, value, w.Body.String())
	assert.Equal(t, "application/octet-stream", w.Header().Get("Content-Type"))

	detail := requireProblem(t, send(s, "GET", "/get?key=x", "").Result(), 406, "not_text")
	assert.Equal(t, "the value is not UTF-8; GET /v1/kv/x returns the raw bytes", detail)
}

// slow is a client that takes each piece of an answer after another request.
type slow struct {
	*httptest.ResponseRecorder
	before func()
}

func (w slow) Write(p []byte) (int, error) {
	w.before()
	return w.ResponseRecorder.Write(p)
}

func TestReadersShareNoBuffer(t *testing.T) {
	s, f := leaderServer(t)
	a, b := strings.Repeat("a", 3*pieceBytes), strings.Repeat("b", 3*pieceBytes)
	put(t, f, "a", a)
	put(t, f, "b", b)
	for path, want := range map[string]string{"/v1/kv/a": a, "/get?key=a": `{"data":"` + a + "\"}\n"} {
		w := slow{httptest.NewRecorder(), func() { send(s, "GET", strings.Replace(path, "a", "b", 1), "") }}
		s.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		assert.True(t, want == w.Body.String(), path)
	}
}

// Most servers and frameworks clean a path. Then two keys would become one.
func TestKeyIsThePathDecodedOnce(t *testing.T) {
	for path, key := range map[string]string{
		"a//b": "a//b", "a/../b": "a/../b", "/a": "/a", "a/": "a/", ".": ".", "..": "..", "a%2Fb": "a/b", "a%2fb": "a/b",
		"a%252Fb": "a%2Fb", "a+b": "a+b", "a%20b": "a b", "%E2%98%83": "☃", "a;b": "a;b", "a%3Fb": "a?b", "a%00b": "a\x00b",
	} {
		s, f := leaderServer(t)
		put(t, f, key, "23")
		w := send(s, "GET", "/v1/kv/"+path, "")
		assert.Equal(t, "23", w.Body.String(), path)
		assert.Equal(t, "/v1/kv/"+key, (&url.URL{Path: "/v1/kv/" + key}).Path)
	}
}

func TestInvalidKeyInAPathIsRefused(t *testing.T) {
	s, f := leaderServer(t)
	put(t, f, "x", "1")
	long := strings.Repeat("k", kvstore.MaxKeyBytes)
	for path, want := range map[string]cluster.Problem{
		"":                    api.MissingKey,
		"%ff":                 api.InvalidUTF8,
		long + "k":            api.KeyTooLarge,
		"y":                   api.UnknownKey,
		"x/":                  api.UnknownKey,
		"x?consistency=yes":   api.InvalidQuery,
		"x?key=x":             api.InvalidQuery,
		"y?consistency=stale": api.UnknownKey,
	} {
		requireProblem(t, send(s, "GET", "/v1/kv/"+path, "").Result(), want.Status, want.Code)
	}
	put(t, f, long, "1")
	require.Equal(t, 200, send(s, "GET", "/v1/kv/"+long, "").Code, "the longest key is a key")
}

func TestPutStoresTheBytesOfItsBody(t *testing.T) {
	s, f := leaderServer(t)
	for k, value := range []string{"Ada\n", "", "\x00\xff", strings.Repeat("v", kvstore.MaxValueBytes)} {
		w := send(s, "PUT", "/v1/kv/user/1", value, header("Content-Type", "application/json"))
		index := decimal(raft.Index(17 + k))
		assert.Equal(t, 204, w.Code, w.Body)
		assert.Equal(t, http.Header{
			"ETag": {`"` + index + `"`}, "Dbdb-Index": {index}, "Dbdb-Term": {"5"}, "Dbdb-Leader": {"node1"},
		}, w.Result().Header)
		got, _, _ := f.Store.Get("user/1")
		assert.Equal(t, value, got)
	}
	requireProblem(t, send(s, "PUT", "/v1/kv/x", strings.Repeat("v", kvstore.MaxValueBytes+1)).Result(), 413, "value_too_large")
	requireProblem(t, send(s, "PUT", "/v1/kv/", "1").Result(), 400, "missing_key")
	requireProblem(t, send(s, "PUT", "/v1/kv/x?if=17", "1").Result(), 400, "invalid_query")
	assert.Equal(t, 4, f.Applied())
}

func TestPartOfAValueIsRefused(t *testing.T) {
	s, f := leaderServer(t)
	w := send(s, "PUT", "/v1/kv/x", "6789", header("Content-Range", "bytes 6-9/10"))
	requireProblem(t, w.Result(), 400, "partial_body")
	assert.Zero(t, f.Applied())
}

func TestDeleteSucceedsEvenWithoutTheKey(t *testing.T) {
	s, f := leaderServer(t)
	put(t, f, "a//b", "1")
	for range 2 {
		w := send(s, "DELETE", "/v1/kv/a//b", "")
		assert.Equal(t, 204, w.Code)
		assert.NotContains(t, w.Header(), "ETag")
		assert.Zero(t, f.Store.Len())
	}
}

func TestRenewal(t *testing.T) {
	s, f := leaderServer(t)
	f.State.Version = kvstore.TTLVersion
	assert.Equal(t, 204, send(s, "PUT", "/v1/kv/lock?ttl=30", "node1").Code)
	put(t, f, "x", "1")
	assert.Equal(t, "30", send(s, "GET", "/v1/kv/lock", "").Header().Get("Dbdb-Ttl"))

	w := send(s, "POST", "/v1/kv/lock?renew=true", "", header("If-Match", `"17"`))
	assert.Equal(t, 204, w.Code)
	assert.Contains(t, w.Header(), "ETag")
	for _, tc := range []struct {
		path, body, condition string
		status                int
		code                  string
	}{
		{"gone?renew=true", "", `"17"`, 404, "unknown_key"},
		{"x?renew=true", "", "", 409, "no_ttl"},
		{"lock?renew=true", "", `"16"`, 412, "condition_failed"},
		{"lock?renew=true", "", "*", 400, "invalid_condition"},
		{"lock?renew=true", "node2", "", 400, "invalid_query"},
		{"lock?renew=1", "", "", 400, "invalid_query"},
		{"lock", "", "", 400, "invalid_query"},
		{"lock?renew=true&ttl=60", "", "", 400, "invalid_query"},
		{strings.Repeat("k", kvstore.MaxKeyBytes+1) + "?renew=true", "", "", 413, "key_too_large"},
	} {
		var edit []func(*http.Request)
		if tc.condition != "" {
			edit = append(edit, header("If-Match", tc.condition))
		}
		requireProblem(t, send(s, "POST", "/v1/kv/"+tc.path, tc.body, edit...).Result(), tc.status, tc.code)
	}
	assert.Equal(t, 1, f.Applied(), "a renewal changes nothing in the log")
}

// Its leader may not know what a renewal is.
func TestRenewalInAnOldCluster(t *testing.T) {
	s, f := leaderServer(t)
	put(t, f, "x", "1")
	requireProblem(t, send(s, "POST", "/v1/kv/x?renew=true", "").Result(), 409, "no_ttl")
	requireProblem(t, send(s, "POST", "/v1/kv/y?renew=true", "").Result(), 404, "unknown_key")
}
