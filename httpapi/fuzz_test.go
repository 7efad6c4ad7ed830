package httpapi

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/raft"

	"github.com/stretchr/testify/require"
)

// fuzzServer is a leader that never fails, so that each error is the client's. It stays the
// leader, because a forwarded request would leave the test.
func fuzzServer(t *testing.T) (*Server, *fake) {
	f := newFake(node1, node1)
	put(t, f, "x", "23")
	f.OnTransfer = func() { f.State.Term, f.State.Leader = f.State.Term+1, node2.ID }
	s := newServer(t, f, func(o *Options) { o.Logger = slog.New(slog.DiscardHandler) })
	s.longRequests.Max = 0 // a watch would not end
	return s, f
}

// changes counts what clients have changed.
func changes(f *fake) int {
	return len(f.Commands) + len(f.Learners) + len(f.Removals) + len(f.Targets)
}

// FuzzRequest sends the HTTP API any request, and checks that it causes no panic or 5xx, and that a rejected request
// changes nothing. A command in the log must be the one that encoding/json finds in the body, and a value must be that
// of the key that net/url finds in the query.
func FuzzRequest(f *testing.F) {
	set := []byte(`{"op":"set","key":"k","value":"v"}`)
	f.Add("POST", "/apply", "", "", set)
	f.Add("POST", "/apply?redirect=1", "Content-Type", "application/json", []byte(`{"op":"del","key":"x"}`))
	f.Add("POST", "/apply", "", "", []byte(`[{"op":"set","key":"k","base64":"/w==","if":0},{"op":"check","key":"x","if":17}]`))
	f.Add("POST", "/apply", "", "", []byte(`{"op":"set","key":"k","value":"v","base64":null,"ttl":null}`))
	f.Add("POST", "/apply", "", "", []byte(`{"op":"set","key":"k","value":null,"base64":"/w==","ttl":30}`))
	f.Add("POST", "/apply", "If-Match", `W/"17"`, []byte(`{"op":"del","key":"x"}`))
	f.Add("PUT", "/v1/kv/a%2Fb", "If-None-Match", "*", []byte("\xff"))
	f.Add("DELETE", "/v1/kv/a//../b", "", "", []byte{})
	f.Add("GET", "/v1/kv/x", "", "", []byte{})
	f.Add("GET", "/v1/kv?prefix=x&limit=7", "", "", []byte{})
	f.Add("GET", "/get?key=x&consistency=stale", "", "", []byte{})
	f.Add("HEAD", "/get?key=x", "Origin", "http://localhost:8221", []byte{})
	f.Add("GET", "/join", "", "", []byte{})
	f.Add("GET", "/v1/status", "Host", "evil.example", []byte{})
	f.Add("GET", "/v1/members", "", "", []byte{})
	f.Add("DELETE", "/v1/members/node2", "", "", []byte{})
	f.Add("POST", "/v1/leader/transfer?to=node2", "", "", []byte{})
	f.Add("POST", "/v1/leader/transfer", "", "", []byte(`{"to":"node2"}`))
	f.Add("GET", "/v1/kv", "Accept", "application/vnd.dbdb.records", []byte{})
	f.Add("GET", "/healthz", "", "", []byte{})
	f.Add("GET", "/readyz?verbose", "Sec-Fetch-Site", "cross-site", []byte{})
	f.Fuzz(func(t *testing.T, method, target, name, value string, body []byte) {
		r := requestOf(method, target, name, value, body)
		if r == nil {
			return
		}
		s, f := fuzzServer(t)
		before := f.State
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		requireValid(t, w.Result(), w.Body.Bytes())
		switch {
		case w.Code == 412:
			require.Equal(t, 1, f.Store.Len())
		case w.Code >= 400:
			require.Zero(t, changes(f), "changes after a %d", w.Code)
			require.Equal(t, before, f.State)
		case r.URL.Path == "/apply" && !strings.HasPrefix(http.CanonicalHeaderKey(name), "If-"):
			requireCommand(t, f, body)
		case r.URL.Path == "/get":
			requireValue(t, f, r.URL.RawQuery, w)
		}
	})
}

// requestOf returns the request that net/http would make, or nil for an invalid target.
func requestOf(method, target, name, value string, body []byte) *http.Request {
	u, err := url.ParseRequestURI(target)
	if err != nil {
		return nil
	}
	r := &http.Request{
		Method: method, URL: u, Host: "localhost:8221", RequestURI: target, Header: http.Header{},
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Body: io.NopCloser(bytes.NewReader(body)), ContentLength: int64(len(body)),
	}
	if name == "Host" {
		r.Host = value
	} else if name != "" {
		r.Header.Set(name, value)
	}
	return r
}

// requireValid checks the status and the form of an answer.
func requireValid(t *testing.T, resp *http.Response, body []byte) {
	require.Less(t, resp.StatusCode, 500, "%s", body)
	if len(body) == 0 {
		return
	}
	switch resp.Header.Get("Content-Type") {
	case "application/problem+json":
		var p api.Problem
		require.NoError(t, json.Unmarshal(body, &p))
		require.Equal(t, resp.StatusCode, p.Status)
	case "application/json":
		require.True(t, json.Valid(body))
	case "application/x-ndjson; charset=utf-8":
		for line := range bytes.Lines(body) {
			require.True(t, json.Valid(line))
		}
	case "application/octet-stream", "application/vnd.dbdb.records":
	default:
		require.Contains(t, resp.Header.Get("Content-Type"), "text/plain")
	}
}

// requireCommand checks that the log has exactly the operations in the body.
func requireCommand(t *testing.T, f *fake, body []byte) {
	var list []map[string]any
	tokens := 2
	if bytes.HasPrefix(bytes.TrimLeft(body, " \t\r\n"), []byte("[")) {
		require.NoError(t, json.Unmarshal(body, &list))
	} else {
		list, tokens = make([]map[string]any, 1), 0
		require.NoError(t, json.Unmarshal(body, &list[0]))
	}
	var operations []kvstore.Operation
	for _, m := range list {
		text := func(name string) []byte { s, _ := m[name].(string); return []byte(s) }
		_, conditional := m["if"] // even null must not make a write unconditional
		index, _ := m["if"].(float64)
		ttl, _ := m["ttl"].(float64)
		o := kvstore.Operation{Key: text("key"), Value: text("value"), Conditional: conditional, If: raft.Index(index), TTL: int(ttl)}
		for op := range kvstore.Op(math.MaxUint8) {
			if op.String() == m["op"] {
				o.Op = op
			}
		}
		if encoded, ok := m["base64"].(string); ok {
			var err error
			o.Value, err = base64.StdEncoding.DecodeString(encoded)
			require.NoError(t, err)
		}
		operations = append(operations, o)
		tokens += 2 + 2*len(m)
	}
	want, err := encode(operations...)
	require.NoError(t, err)
	require.Equal(t, [][]byte{want}, f.Commands)
	// What encoding/json does not notice: invalid characters, and two equal fields.
	written := bytes.ToLower(body)
	if !bytes.Contains(written, []byte("\ufffd")) && !bytes.Contains(written, []byte(`\ufffd`)) && !bytes.Contains(written, []byte("base64")) {
		require.NotContains(t, string(want), "\ufffd")
	}
	for dec := json.NewDecoder(bytes.NewReader(body)); ; tokens-- {
		if _, err := dec.Token(); err == io.EOF {
			break
		}
	}
	require.Zero(t, tokens, "a field is there twice")
}

// requireValue checks that the answer has the value of the key in the query.
func requireValue(t *testing.T, f *fake, query string, w *httptest.ResponseRecorder) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return // url.ParseQuery refuses semicolons; we do not
	}
	want, _, found := f.Store.Get(values.Get("key"))
	var got struct{ Data string }
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &got))
	require.Equal(t, want, got.Data)
	require.Equal(t, []string{map[bool]string{true: "true", false: "false"}[found]}, w.Header()["Dbdb-Found"])
}

// FuzzQuery parses any query string, and checks that it is rejected with a 400, or read as net/url reads it.
func FuzzQuery(f *testing.F) {
	f.Add("key=x&consistency=stale")
	f.Add("key=a+b%2Bc&&")
	f.Add("key=%")
	f.Add("key=a;b")
	f.Fuzz(func(t *testing.T, raw string) {
		got, err := parseQuery(raw, "key", "consistency")
		if err != nil {
			require.Equal(t, 400, err.(*api.Problem).Status)
			return
		}
		want, err := url.ParseQuery(raw)
		if err != nil {
			return // url.ParseQuery refuses semicolons; we do not
		}
		require.Len(t, got, len(want))
		for name, value := range got {
			require.Contains(t, []string{"key", "consistency"}, name)
			require.Equal(t, []string{value}, want[name])
		}
	})
}
