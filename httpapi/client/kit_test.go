package client_test

import (
	"bytes"
	"flag"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"

	"github.com/stretchr/testify/require"
)

// TestMain starts a node for the examples.
func TestMain(m *testing.M) {
	examples := &exampleTB{}
	defer func() {
		for k := range examples.cleanups {
			examples.cleanups[len(examples.cleanups)-1-k]()
		}
	}()
	os.Setenv("DBDB_HTTP", dbdbtest.New(examples, 1).Nodes[0].Addr)
	os.Unsetenv("DBDB_TOKEN_FILE")
	_ = flag.Set("test.parallel", "16") // the tests mostly wait
	m.Run()
}

// exampleTB has what dbdbtest needs of a test.
type exampleTB struct {
	testing.TB
	cleanups []func()
}

func (e *exampleTB) Cleanup(f func()) { e.cleanups = append(e.cleanups, f) }
func (*exampleTB) Output() io.Writer  { return io.Discard }

func (e *exampleTB) TempDir() string {
	dir, err := os.MkdirTemp("", "dbdb-examples")
	if err != nil {
		log.Fatal(err)
	}
	e.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// newNode marks the test as parallel, and returns the address of a single-node cluster.
func newNode(t *testing.T) string {
	t.Parallel()
	return dbdbtest.New(t, 1).Nodes[0].Addr
}

func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for real timeouts")
	}
}

// dial returns a client that uses only these endpoints, and so cannot get around a proxy.
func dial(t *testing.T, endpoints ...string) *client.Client {
	return open(t, client.Config{Endpoints: endpoints, FixedEndpoints: true})
}

func open(t *testing.T, cfg client.Config) *client.Client {
	c, err := client.New(cfg)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func set(t *testing.T, c *client.Client, key, value string) uint64 {
	r, err := c.Set(t.Context(), key, value)
	require.NoError(t, err)
	return r.Index
}

func get(t *testing.T, c *client.Client, key string) client.Entry {
	e, err := c.Get(t.Context(), key)
	require.NoError(t, err)
	return e
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	require.Eventually(t, done, time.Minute, 5*time.Millisecond, what)
}

// A fault handles a request at a proxy, and may pass it on to the real node.
type fault func(w http.ResponseWriter, r *http.Request, node http.Handler)

// proxy returns the address of a proxy to a node.
func proxy(t *testing.T, addr string, handle fault) string {
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addr})
	node.ErrorLog = log.New(io.Discard, "", 0)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // so that the request can outlive its connection
		r.Body = io.NopCloser(bytes.NewReader(body))
		handle(w, r, node)
	}))
	t.Cleanup(func() {
		s.CloseClientConnections()
		s.Close()
	})
	return s.Listener.Addr().String()
}

// onWrites applies one fault to each write in turn, and the last one to all that follow. Reads pass, so the
// request for a position cannot absorb a fault.
func onWrites(faults ...fault) fault {
	var writes atomic.Int64
	return func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path != "/apply" {
			node.ServeHTTP(w, r)
			return
		}
		faults[min(int(writes.Add(1)), len(faults))-1](w, r, node)
	}
}

func pass(w http.ResponseWriter, r *http.Request, node http.Handler) { node.ServeHTTP(w, r) }

func loseResponse(_ http.ResponseWriter, r *http.Request, node http.Handler) {
	node.ServeHTTP(httptest.NewRecorder(), r)
	panic(http.ErrAbortHandler)
}

func freeze(_ http.ResponseWriter, r *http.Request, _ http.Handler) { <-r.Context().Done() }

func delayResponse(d time.Duration) fault {
	return func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		node.ServeHTTP(editHeader{w, func(http.Header) { time.Sleep(d) }}, r)
	}
}

func respond(status int, code string) fault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, `{"code":"`+code+`","detail":"injected"}`)
	}
}

// withoutDeduplication makes the node look like one of cluster version 8.
func withoutDeduplication(next fault) fault {
	return func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		r.Header.Del("Idempotency-Key")
		r.Header.Del("Dbdb-Position")
		next(editHeader{w, func(h http.Header) { h.Del("Dbdb-Position") }}, r, node)
	}
}

// editHeader calls edit just before the header is sent.
type editHeader struct {
	http.ResponseWriter
	edit func(http.Header)
}

func (e editHeader) WriteHeader(status int) {
	e.edit(e.Header())
	e.ResponseWriter.WriteHeader(status)
}

func (e editHeader) Unwrap() http.ResponseWriter { return e.ResponseWriter }
