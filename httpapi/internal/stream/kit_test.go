package stream

import (
	"cmp"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/tests/testkit/apitest"
	"dbdb/tests/testkit/fakenode"
)

var put, send = fakenode.Put, apitest.Send

func newSender(t *testing.T) (*Sender, *fakenode.Node) {
	f := fakenode.New(fakenode.Node1, fakenode.Node1)
	c := cluster.New(cluster.Options{Backend: f, Store: f.Store, Logger: slog.New(slog.NewTextHandler(t.Output(), nil))})
	return NewSender(f.Store, c, func(*http.Request) error { return nil }), f
}

// ServeHTTP stands in for the handlers of package httpapi, so that a test can name a response by its URL.
func (s *Sender) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	param := r.URL.Query().Get
	q := &Query{Cluster: "3f2a0000", Since: param("since"), Values: param("values") != "false", Records: param("records") == "true"}
	q.Prefix = param("prefix") + param("key")
	q.Exact = param("key") != ""
	q.Limit, _ = strconv.Atoi(param("limit"))
	e, _ := s.store.Entry(cmp.Or(param("key"), strings.TrimPrefix(r.URL.Path, "/v1/kv/")))
	switch {
	case param("watch") == "true":
		since, err := strconv.Atoi(strings.TrimPrefix(q.Since, "3f2a0000-"))
		s.Watch(w, r, q, raft.Index(since), err == nil)
	case r.URL.Path == "/v1/kv":
		err := s.Scan(w, r, q, func(http.Header, raft.Index) {})
		if err != nil {
			panic(err)
		}
	case r.URL.Path == "/get":
		s.Data(w, e)
	default:
		s.Value(w, e)
	}
}

// fullScans request all keys, in each format.
var fullScans = []string{"/v1/kv", "/v1/kv?records=true"}

// discard is a ResponseWriter that drops the answer.
type discard struct{ header http.Header }

func (d *discard) Header() http.Header         { return d.header }
func (d *discard) Write(p []byte) (int, error) { return len(p), nil }
func (d *discard) WriteHeader(int)             {}

// putKeys stores a value under the keys "0", "1" and so on.
func putKeys(t *testing.T, f *fakenode.Node, count int, value string) {
	for k := range count {
		put(t, f, strconv.Itoa(k), value)
	}
}
