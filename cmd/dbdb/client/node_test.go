package client

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/dbdbtest"

	"github.com/stretchr/testify/require"
)

// endpoint runs commands with DBDB_HTTP set to addr.
type endpoint struct {
	t    *testing.T
	addr string
}

// newNode starts a single-node cluster, whose term and indexes are predictable.
func newNode(t *testing.T) endpoint { return endpoint{t, dbdbtest.New(t, 1).Nodes[0].Addr} }

// stoppedNode refuses connections.
func stoppedNode(t *testing.T) endpoint {
	return endpoint{t, dbdbtest.NewUnstarted(t, 1).Nodes[0].Addr}
}

// serve starts a proxy, or a fake for responses that a real node cannot be made to give.
func serve(t *testing.T, h http.HandlerFunc) endpoint {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return endpoint{t, s.Listener.Addr().String()}
}

// oldCluster is a node that does not deduplicate, and whose writes go to a fake.
func oldCluster(t *testing.T, writes http.HandlerFunc) endpoint {
	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			writes(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/x-ndjson")
		_, _ = io.WriteString(w, `{"index":1,"since":"c-1"}`+"\n")
	})
}

func (e endpoint) proxy() *httputil.ReverseProxy {
	return httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: e.addr})
}

// exec runs a command and returns its exit code.
func (e endpoint) exec(ctx context.Context, in io.Reader, out, errs io.Writer, args ...string) int {
	return cli.Report(Program{}.Run(ctx, args, cli.Environment{"DBDB_HTTP": e.addr}, cli.Streams{In: in, Out: out, Err: errs}), errs)
}

// start runs a command in the background.
func (e endpoint) start(ctx context.Context, out, errs io.Writer, args ...string) <-chan int {
	code := make(chan int, 1)
	go func() { code <- e.exec(ctx, nil, out, errs, args...) }()
	return code
}

func (e endpoint) pipe(input string, args ...string) (code int, stdout, stderr string) {
	var out, errs strings.Builder
	code = e.exec(e.t.Context(), strings.NewReader(input), &out, &errs, args...)
	return code, out.String(), errs.String()
}

func (e endpoint) run(args ...string) (code int, stdout, stderr string) { return e.pipe("", args...) }

// ok requires a command to succeed without a warning.
func (e endpoint) ok(args ...string) (stdout string) { return e.pipeOK("", args...) }

func (e endpoint) pipeOK(input string, args ...string) (stdout string) {
	code, stdout, stderr := e.pipe(input, args...)
	require.Empty(e.t, stderr, args)
	require.Zero(e.t, code, args)
	return stdout
}

// exits requires a command to exit with this code.
func (e endpoint) exits(want int, args ...string) (stderr string) {
	return e.pipeExits(want, "", args...)
}

func (e endpoint) pipeExits(want int, input string, args ...string) (stderr string) {
	code, _, stderr := e.pipe(input, args...)
	require.Equal(e.t, want, code, "%q: %s", args, stderr)
	return stderr
}

// eventually waits for what another goroutine does.
func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	require.Eventually(t, done, time.Minute, 5*time.Millisecond, what)
}

func answering(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}
