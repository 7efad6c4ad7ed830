package server_test

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests that a node ends HTTPS connections with the TLS alert close_notify. A client needs the alert to
// tell a complete response from a truncated one.

// startHTTPSNode starts a cluster of one node that serves HTTPS.
func startHTTPSNode(m *apptest.Machine) *apptest.Node {
	cert, key := apptest.WriteCertificate(m.T, m.T.TempDir())
	n := m.NewNode("node1").Start("--bootstrap", "--tls-cert", cert, "--tls-key", key)
	time.Sleep(3 * time.Second) // Let the node start and elect itself. AwaitReady cannot be used with HTTPS.
	return n
}

// sendOverStrictTLS sends a request, with CRLF for each newline, on a new connection. A read from the connection fails
// if the node closes it without close_notify.
func sendOverStrictTLS(n *apptest.Node, request string) net.Conn {
	conn := testkit.RequireCloseNotify(n.Machine.Connect(n.Addr()))
	_, err := io.WriteString(conn, strings.ReplaceAll(request, "\n", "\r\n"))
	require.NoError(n.T, err)
	return conn
}

func TestHTTPSConnectionsEndWithCloseNotify(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := startHTTPSNode(m)

		for reasonToClose, request := range map[string]string{
			"HTTP/1.0":          "GET /v1/kv HTTP/1.0\n\n",
			"Connection: close": "GET /healthz HTTP/1.1\nHost: localhost\nConnection: close\n\n",
			"malformed":         "nonsense\n\n",
			"header timeout":    "",
			"unread body":       "PUT /unknown HTTP/1.1\nHost: localhost\nContent-Length: 9000000\n\n",
		} {
			conn := sendOverStrictTLS(n, request)

			_, err := io.ReadAll(conn)
			assert.NoError(t, err, reasonToClose)
		}
	})
}

// A node serves simple GET and POST requests with its own small HTTP server, the fast path, and hands other requests
// to net/http. Both servers must send the alert.
func TestShutdownEndsHTTPSConnectionsWithCloseNotify(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := startHTTPSNode(m)
		conns := map[string]net.Conn{
			"idle on the fast path": sendOverStrictTLS(n, "GET /healthz HTTP/1.1\nHost: localhost\n\n"),
			"idle in net/http":      sendOverStrictTLS(n, "HEAD /healthz HTTP/1.1\nHost: localhost\n\n"),
			"watch":                 sendOverStrictTLS(n, "GET /v1/kv?watch=true HTTP/1.1\nHost: localhost\n\n"),
		}
		time.Sleep(time.Second) // Let the node answer the health checks and start the watch.

		n.ShutDown()

		for name, conn := range conns {
			_, err := io.ReadAll(conn)
			assert.NoError(t, err, name)
		}
	})
}
