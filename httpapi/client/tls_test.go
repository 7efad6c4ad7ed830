package client_test

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests TLS handshakes with a node that is overloaded, is frozen, or has a bad certificate.

// httpsFront is an HTTPS proxy to a node. A test decides how long each of its handshakes takes.
type httpsFront struct {
	endpoint
	trusting *tls.Config
}

// newHTTPSFront calls delay at the start of each handshake, with a context that ends when the test does.
func newHTTPSFront(t *testing.T, delay func(context.Context)) httpsFront {
	certFile, keyFile := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	trusting, err := testkit.WriteCertificate(certFile, keyFile, time.Now().Add(time.Hour))
	require.NoError(t, err)
	trusting.ServerName = "localhost"
	certificate, err := tls.LoadX509KeyPair(certFile, keyFile)
	require.NoError(t, err)
	config := &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		delay(t.Context())
		return &certificate, nil
	}}
	node := newNode(t)
	server := &http.Server{Handler: forward(node), ErrorLog: log.New(io.Discard, "", 0)}
	listener := node.cluster.Listen()
	go func() { _ = server.Serve(tls.NewListener(listener, config)) }()
	t.Cleanup(func() { server.Close() })
	return httpsFront{endpoint{listener.Addr().String(), node.cluster}, trusting}
}

func (f httpsFront) dial() *client.Client {
	return open(client.Config{FixedEndpoints: true, TLS: f.trusting}, f.endpoint)
}

// A node that thousands of clients dial at once has a long queue of handshakes.
func TestClientConnectsAlthoughEachHandshakeOutlastsItsAttempt(t *testing.T) {
	const queueTime = 50 * time.Second
	for name, deadline := range map[string]time.Duration{"short calls": 2 * time.Second, "long calls": time.Minute} {
		runInVirtualTime(t, name, func(t *testing.T) {
			front := newHTTPSFront(t, func(ctx context.Context) {
				select {
				case <-time.After(queueTime):
				case <-ctx.Done():
				}
			})
			c := front.dial()
			begin := time.Now()

			for {
				_, err := c.List(expiringAfter(t, deadline), "")
				require.Less(t, time.Since(begin), queueTime+time.Second, "the client must use its first handshake")
				if err == nil {
					break
				}
			}
		})
	}
}

func TestAttemptAtAFrozenNodeEndsAfterThreeSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		front := newHTTPSFront(t, func(ctx context.Context) { <-ctx.Done() })
		c := front.dial()

		for range 3 { // The first attempt begins the patient handshake, and the others run beside it.
			begin := time.Now()
			_, err := c.Send(t.Context(), front.addr, client.Request{Path: "/healthz"})

			assertAbout(t, 3*time.Second, time.Since(begin))
			var netErr net.Error
			require.ErrorAs(t, err, &netErr)
			assert.True(t, netErr.Timeout())
			assert.ErrorContains(t, err, "TLS handshake timeout")
		}
	})
}

// Behind a load balancer, the next connection may reach a healthy node.
func TestFrozenHandshakeDoesNotDelayTheNextConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var handshakes atomic.Int32
		front := newHTTPSFront(t, func(ctx context.Context) {
			if handshakes.Add(1) == 1 {
				<-ctx.Done()
			}
		})
		begin := time.Now()

		_, err := front.dial().List(t.Context(), "")

		require.NoError(t, err)
		assert.Less(t, time.Since(begin), 1100*time.Millisecond, "the first hedge must succeed")
	})
}

func TestOnlyOneHandshakeOutlastsItsAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		front := newHTTPSFront(t, func(ctx context.Context) { <-ctx.Done() })
		var sockets atomic.Int32
		dial := func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := front.cluster.Dial(ctx, addr)
			sockets.Add(1)
			return closingHook{conn, sync.OnceFunc(func() { sockets.Add(-1) })}, err
		}
		c := open(client.Config{FixedEndpoints: true, TLS: front.trusting, Dial: dial}, front.endpoint)

		// The second round shows that the end of a patient handshake allows another.
		for range 2 {
			testkit.Concurrently(10, func(int) { _, _ = c.List(t.Context(), "") })
			time.Sleep(5 * time.Second)
			assert.EqualValues(t, 1, sockets.Load())

			time.Sleep(2 * time.Minute)
			assert.Zero(t, sockets.Load())
		}
	})
}

// closingHook is a connection that calls onClose when it is closed.
type closingHook struct {
	net.Conn
	onClose func()
}

func (c closingHook) Close() error {
	c.onClose()
	return c.Conn.Close()
}

func TestErrorGivesEachNodesOwnCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down1, down2 := deadNode(t), deadNode(t)
		front := newHTTPSFront(t, func(context.Context) {})
		front.trusting.ServerName = "elsewhere"
		c := open(client.Config{FixedEndpoints: true, TLS: front.trusting, RetryTimeout: time.Second}, down1, front.endpoint, down2)

		_, err := c.Get(t.Context(), "x")

		assert.ErrorIs(t, err, client.ErrUnavailable)
		refused := "no response from " + down1.addr + ", " + down2.addr + ": connection refused"
		assert.ErrorContains(t, err, refused+"; no response from "+front.addr+": x509: certificate is ")
	})
}
