package httpapi_test

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi"
	"dbdb/kvstore/api"
	"dbdb/raft"
	"dbdb/tests/testkit/apitest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const setX = `{"op":"set","key":"x","value":"23"}`

var (
	send, header, requireProblem = apitest.Send, apitest.Header, apitest.RequireProblem
	answer                       = httpapi.Answer
)

// node is a real node, and a handler that passes requests to it.
type node struct {
	*dbdbtest.Node
	http.Handler
	cluster *dbdbtest.Cluster
	t       *testing.T
}

// nodeOf returns a cluster's node k, counted from 0.
func nodeOf(t *testing.T, c *dbdbtest.Cluster, k int) node {
	return node{c.Nodes[k], apitest.RemoteVia(c.HTTPClient(), c.Nodes[k].Addr), c, t}
}

// start starts a single-node cluster in virtual time.
func start(t *testing.T) node { return nodeOf(t, dbdbtest.NewVirtual(t, 1), 0) }

// startWithoutQuorum is like start, but the node has stored x=23 and then lost its only peer.
// Whatever it accepts or rejects, it does so without a leader.
func startWithoutQuorum(t *testing.T) node {
	c := dbdbtest.NewVirtual(t, 2)
	n := nodeOf(t, c, 0)
	n.put("x", "23")
	require.Equal(t, "23", n.get("/v1/kv/x"))
	c.Nodes[1].Stop()
	time.Sleep(5 * time.Second) // the node notices the loss
	return n
}

// connection can end its request without closing, as a *net.TCPConn can.
type connection interface {
	net.Conn
	CloseWrite() error
}

// dial connects to the node, for requests that net/http would not send.
func (n node) dial() connection {
	conn, err := n.cluster.Dial(n.t.Context(), n.Addr)
	require.NoError(n.t, err)
	require.NoError(n.t, conn.SetDeadline(time.Now().Add(time.Minute)))
	n.t.Cleanup(func() { conn.Close() })
	return conn.(connection)
}

// put sets a key, and returns its index.
func (n node) put(key, value string) string {
	w := send(n, "PUT", "/v1/kv/"+url.PathEscape(key), value)
	require.Equal(n.t, 204, w.Code, w.Body)
	return w.Header().Get("Dbdb-Index")
}

func (n node) get(path string) string { return send(n, "GET", path, "").Body.String() }

// assertLogEndsAt is deferred to check that the rest of a test writes nothing.
func (n node) assertLogEndsAt(index raft.Index) {
	assert.Equal(n.t, index, n.Status().LastIndex, "a command reached the log")
}

func (n node) term() string { return fmt.Sprint(n.Status().Term) }

// marker returns the last line of a complete scan.
func (n node) marker(index string) string {
	return fmt.Sprintf(`{"index":%s,"since":"%.8s-%[1]s"}`+"\n", index, n.Status().Cluster)
}

func quote(s string) string { return strings.TrimSpace(string(api.JSON(s))) }
