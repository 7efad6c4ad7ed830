package client_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi"
	"dbdb/httpapi/client"
	"dbdb/raft"
	"dbdb/tests/fakenode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// pipeListener accepts in-memory connections, which unlike sockets let virtual time advance.
type pipeListener chan net.Conn

func (l pipeListener) Addr() net.Addr { return &net.TCPAddr{} }
func (l pipeListener) Close() error   { close(l); return nil }

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, open := <-l; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) dial(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	l <- far
	return near, nil
}

// inVirtualTime runs a test with a client whose requests reach the real API through a fault. The node
// has no Raft, so its keys never expire.
func inVirtualTime(t *testing.T, handle fault, test func(*testing.T, *client.Client)) {
	synctest.Test(t, func(t *testing.T) {
		f := fakenode.New(fakenode.Node1, fakenode.Node1)
		f.State.Version = raft.MaxVersion()
		f.Store.Tick(f.State.Term, nil) // a leader has lock queues
		node := httpapi.New(httpapi.Options{Backend: f, Store: f.Store, Logger: slog.New(slog.DiscardHandler)})
		s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body) // so that net/http notices a closed connection
			r.Body = io.NopCloser(bytes.NewReader(body))
			handle(w, r, node)
		})}
		pipes := make(pipeListener)
		go func() { _ = s.Serve(pipes) }()
		t.Cleanup(func() {
			time.Sleep(time.Minute) // the client is closed, but a fault may still be delaying a response
			s.Close()
		})
		test(t, open(t, client.Config{Endpoints: []string{fakenode.Node1.HTTPAddr}, FixedEndpoints: true, Dial: pipes.dial}))
	})
}

// The leader restarted the TTL at some point between the request and the response.
func TestRenewalCountsFromItsRequest(t *testing.T) {
	const ttl, delay = 10 * time.Second, 300 * time.Millisecond
	inVirtualTime(t, onRenewals(delayResponse(delay)), func(t *testing.T, c *client.Client) {
		lease := lock(t, c, client.LockOptions{TTL: ttl})
		<-lease.Renewed()
		assert.Equal(t, ttl-delay, lease.Remaining())
	})
}

func TestRejectedRenewalDoesNotExtendTheLease(t *testing.T) {
	const ttl = 10 * time.Second
	inVirtualTime(t, onRenewals(respond(401, "unauthorized")), func(t *testing.T, c *client.Client) {
		lease := lock(t, c, client.LockOptions{TTL: ttl})
		time.Sleep(ttl / 2)
		assert.Equal(t, ttl/2, lease.Remaining())
	})
}

// The holder needs time to stop its work before another client can take the lock.
func TestLeaseEndsWithATenthOfItsTTLLeft(t *testing.T) {
	const ttl = 10 * time.Second
	inVirtualTime(t, onRenewals(freeze), func(t *testing.T, c *client.Client) {
		lease := lock(t, c, client.LockOptions{TTL: ttl})
		<-lease.Context().Done()
		assert.Equal(t, ttl/10, lease.Remaining())
	})
}

func TestDeletedLeaseIsLostAtTheNextRenewal(t *testing.T) {
	inVirtualTime(t, pass, func(t *testing.T, c *client.Client) {
		lease, err := c.Lock(t.Context(), "job", client.LockOptions{TTL: time.Hour})
		require.NoError(t, err)
		_, err = c.Delete(t.Context(), "job")
		require.NoError(t, err)
		time.Sleep(time.Second)
		synctest.Wait()
		assert.Equal(t, client.ErrLeaseLost, context.Cause(lease.Context()))
	})
}

// The next holder may start as soon as the key is deleted, which is before Release returns.
func TestReleaseEndsTheLeaseBeforeItDeletesTheKey(t *testing.T) {
	inVirtualTime(t, onWrites(pass, delayResponse(time.Millisecond)), func(t *testing.T, c *client.Client) {
		lease, err := c.Lock(t.Context(), "job", client.LockOptions{})
		require.NoError(t, err)
		released := make(chan error, 1)
		go func() { released <- lease.Release() }()
		synctest.Wait()
		_, err = c.Get(t.Context(), "job")
		require.ErrorIs(t, err, client.ErrNotFound)
		assert.Error(t, lease.Context().Err())
		assert.NoError(t, <-released)
	})
}

func TestSlowGrantIsRenewedBeforeLockReturns(t *testing.T) {
	const ttl = 10 * time.Second
	inVirtualTime(t, onWrites(delayResponse(ttl/3)), func(t *testing.T, c *client.Client) {
		assert.Equal(t, ttl, lock(t, c, client.LockOptions{TTL: ttl}).Remaining())
	})
}

// With the same position, the next write would be rejected as stale too.
func TestWriteAfterAStalePositionFetchesANewOne(t *testing.T) {
	requests := make(chan string, 10)
	writes := onWrites(respond(504, "stale_position"), pass)
	inVirtualTime(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		requests <- r.Method
		writes(w, r, node)
	}, func(t *testing.T, c *client.Client) {
		_, err := c.Set(t.Context(), "x", "1")
		require.ErrorIs(t, err, client.ErrOutcomeUnknown)
		set(t, c, "x", "2")
	})
	close(requests)
	var methods []string
	for method := range requests {
		methods = append(methods, method)
	}
	assert.Equal(t, []string{"GET", "POST", "GET", "POST"}, methods)
}
