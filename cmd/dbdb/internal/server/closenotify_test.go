package main

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests that a node ends HTTPS connections with the TLS alert close_notify. A client needs the alert to
// tell a complete response from a truncated one.

// startHTTPSNode starts a cluster of one node that serves HTTPS.
func (m *machine) startHTTPSNode() *testNode {
	cert, key := writeCertificate(m.t, m.t.TempDir())
	n := m.newNode("node1").start("--bootstrap", "--tls-cert", cert, "--tls-key", key)
	time.Sleep(3 * time.Second) // Let the node start and elect itself. awaitReady cannot be used with HTTPS.
	return n
}

// sendOverStrictTLS sends a request, with CRLF for each newline, on a new connection. A read from the connection fails
// if the node closes it without close_notify.
func (n *testNode) sendOverStrictTLS(request string) net.Conn {
	conn := testkit.RequireCloseNotify(n.machine.connect(n.addr()))
	_, err := io.WriteString(conn, strings.ReplaceAll(request, "\n", "\r\n"))
	require.NoError(n.t, err)
	return conn
}

func TestHTTPSConnectionsEndWithCloseNotify(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.startHTTPSNode()

		for reasonToClose, request := range map[string]string{
			"HTTP/1.0":          "GET /v1/kv HTTP/1.0\n\n",
			"Connection: close": "GET /healthz HTTP/1.1\nHost: localhost\nConnection: close\n\n",
			"malformed":         "nonsense\n\n",
			"header timeout":    "",
			"unread body":       "PUT /unknown HTTP/1.1\nHost: localhost\nContent-Length: 9000000\n\n",
		} {
			conn := n.sendOverStrictTLS(request)

			_, err := io.ReadAll(conn)
			assert.NoError(t, err, reasonToClose)
		}
	})
}

// A node serves simple GET and POST requests with its own small HTTP server, the fast path, and hands other requests
// to net/http. Both servers must send the alert.
func TestShutdownEndsHTTPSConnectionsWithCloseNotify(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.startHTTPSNode()
		conns := map[string]net.Conn{
			"idle on the fast path": n.sendOverStrictTLS("GET /healthz HTTP/1.1\nHost: localhost\n\n"),
			"idle in net/http":      n.sendOverStrictTLS("HEAD /healthz HTTP/1.1\nHost: localhost\n\n"),
			"watch":                 n.sendOverStrictTLS("GET /v1/kv?watch=true HTTP/1.1\nHost: localhost\n\n"),
		}
		time.Sleep(time.Second) // Let the node answer the health checks and start the watch.

		n.shutDown()

		for name, conn := range conns {
			_, err := io.ReadAll(conn)
			assert.NoError(t, err, name)
		}
	})
}
