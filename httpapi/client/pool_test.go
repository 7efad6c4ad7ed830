package client_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests when the client opens, reuses and abandons connections. A switchboard is a test dialer that can
// redirect an address, count the connections, and silence them so that they drop all requests.

const balancer = "balancer:80"

// behindBalancer returns a client that reaches a node through the address balancer. Concurrent reads have filled the
// client's pool with idle connections to that node.
func behindBalancer(t *testing.T, node endpoint) (*client.Client, *switchboard) {
	c, board := dialSwitched(endpoint{balancer, node.cluster})
	board.route(balancer, node)
	var readers sync.WaitGroup
	for range 100 {
		readers.Go(func() {
			_, err := c.List(t.Context(), "")
			assert.NoError(t, err)
		})
	}
	readers.Wait()
	return c, board
}

func TestRetryLeavesAFailingNodeBehindABalancer(t *testing.T) {
	for name, failure := range map[string]fault{
		"full":    respond(429, "busy"),
		"removed": respond(503, "removed"),
		"frozen":  freeze,
	} {
		runInVirtualTime(t, name, func(t *testing.T) {
			node := newNode(t)
			c, board := behindBalancer(t, proxy(t, node, onWrites(failure)))
			board.route(balancer, node) // Only new connections reach the healthy node.

			begin := time.Now()
			set(t, c, "x", "1")

			// A second attempt at the same address is due after at most 1 s.
			assert.Less(t, time.Since(begin), 1100*time.Millisecond, "the first retry must succeed")
		})
	}
}

func TestLeaseOutlivesAPoolOfSilentConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, board := behindBalancer(t, newNode(t))
		lease := lock(t, c, client.LockOptions{TTL: 5 * time.Second})

		board.silence()
		time.Sleep(time.Minute)

		assert.NoError(t, context.Cause(lease.Context()))
	})
}

// A membership change is unsafe to retry, so the client must find a live connection before it sends the change.
func TestMembershipChangeIsNotSentOnASilentConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, board := behindBalancer(t, newNode(t))
		board.silence()

		_, err := c.Do(t.Context(), client.Request{Method: http.MethodDelete, Path: "/v1/members/nobody"})

		assert.ErrorIs(t, err, client.ErrRejected, "the node must receive the request, and reject the unknown member")
	})
}

func TestCallsShareOneConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, board := dialSwitched(newNode(t))

		set(t, c, "x", "1")
		requireAbsent(t, c, "missing")
		_, err := c.Txn(t.Context(), client.Set("x", "2").If(0))
		require.ErrorIs(t, err, client.ErrConditionFailed)
		lease := lock(t, c, client.LockOptions{})
		require.NoError(t, lease.Release())

		assert.Len(t, board.opened(), 1)
	})
}

func TestDeadlineShorterThanADialDoesNotFailForever(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		c := open(client.Config{FixedEndpoints: true, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			time.Sleep(150 * time.Millisecond)
			return node.cluster.Dial(ctx, addr)
		}}, node)
		list := func() error {
			ctx := expiringAfter(t, 100*time.Millisecond)
			_, err := c.List(ctx, "")
			return err
		}

		duringDial := list()
		time.Sleep(100 * time.Millisecond) // The dial finishes in the background.
		afterDial := list()

		require.ErrorIs(t, duringDial, context.DeadlineExceeded)
		assert.NoError(t, afterDial)
	})
}

func TestLeaseWorksThroughAProxyThatClosesEachConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			w.Header().Set("Connection", "close")
			node.ServeHTTP(w, r)
		})

		lease := lock(t, c, client.LockOptions{})
		time.Sleep(time.Minute)

		assert.NoError(t, context.Cause(lease.Context()))
	})
}

// A retry opens a new connection, so that a load balancer can choose another node. But handshakes add to a busy node's
// load, so the client replaces its connections to an address at most every 500 ms.
func TestRetriesAtABusyNodeOpenFewConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const callers = 50
		busy := proxy(t, newNode(t), respond(429, "busy"))
		board := newSwitchboard(busy.cluster)
		c := open(client.Config{FixedEndpoints: true, Dial: board.dial, RetryTimeout: 10 * time.Second}, busy)

		var readers sync.WaitGroup
		for range callers {
			readers.Go(func() {
				_, err := c.Get(t.Context(), "x")
				assert.ErrorIs(t, err, client.ErrUnavailable)
			})
		}
		readers.Wait()

		assert.Less(t, len(board.opened()), 3*callers, "a caller's roughly 35 attempts must share connections")
	})
}

func TestTokenWithALineBreakIsRejectedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := open(client.Config{Token: "secret\n"}, newNode(t))

		_, err := c.Get(t.Context(), "x")

		assert.ErrorIs(t, err, client.ErrRejected)
		assert.Regexp(t, `Authorization .*control character`, err)
		assert.NotRegexp(t, "secret", err)
	})
}

// HTTP would drop the # and all that follows, so the request would delete another key.
func TestPathWithAnUnescapedHashIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		set(t, c, "order", "kept")

		_, err := c.Do(t.Context(), client.Request{Method: http.MethodDelete, Path: "/v1/kv/order#17"})

		assert.ErrorIs(t, err, client.ErrRejected)
		assert.ErrorContains(t, err, "%23")
		assertValue(t, c, "order", "kept")
	})
}

func TestTraceGetsAConnectionBeforeEachRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		var events []string
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
			GetConn: func(string) { events = append(events, "get") },
			GotConn: func(info httptrace.GotConnInfo) {
				assert.NotNil(t, info.Conn)
				events = append(events, fmt.Sprint("reused: ", info.Reused))
			},
			WroteHeaders: func() { events = append(events, "wrote") },
		})

		for range 2 {
			_, err := c.List(ctx, "")
			require.NoError(t, err)
		}

		assert.Equal(t, []string{"get", "reused: false", "wrote", "get", "reused: true", "wrote"}, events)
	})
}

func TestDialGetsTheValuesOfTheCallsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type tenant struct{}
		node := newNode(t)
		c := open(client.Config{FixedEndpoints: true, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			assert.Equal(t, "a", ctx.Value(tenant{}))
			return node.cluster.Dial(ctx, addr)
		}}, node)

		_, err := c.List(context.WithValue(t.Context(), tenant{}, "a"), "")

		assert.NoError(t, err)
	})
}

func TestTLSConfigMayBeSharedWithAnHTTP2Transport(t *testing.T) {
	server := httptest.NewTestServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	transport := server.Client().Transport.(*http.Transport)
	shared := transport.TLSClientConfig
	shared.NextProtos = []string{"h2", "http/1.1"}
	// The client does its own handshake, so it needs the connection below the transport's TLS.
	dialServer := func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := transport.DialTLSContext(ctx, "tcp", addr)
		if err != nil {
			return nil, err
		}
		return conn.(*tls.Conn).NetConn(), nil
	}

	c, err := client.New(client.Config{TLS: shared, Dial: dialServer, FixedEndpoints: true})
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Send(t.Context(), c.Endpoints()[0], client.Request{Path: "/healthz"})

	assert.NoError(t, err)
	assert.Equal(t, []string{"h2", "http/1.1"}, shared.NextProtos, "the client changed its caller's configuration")
}
