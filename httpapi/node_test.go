package httpapi_test

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi"
	"dbdb/raft"
	"dbdb/tests/apitest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const setX = `{"op":"set","key":"x","value":"23"}`

var (
	send, header, requireProblem = apitest.Send, apitest.Header, apitest.RequireProblem
	dial, answer                 = httpapi.Dial, httpapi.Answer
)

// node is a real node, and a handler that passes requests to it.
type node struct {
	*dbdbtest.Node
	http.Handler
	t *testing.T
}

// start marks the test as parallel, and starts a single-node cluster, whose leader never changes.
func start(t *testing.T) node {
	t.Parallel()
	n := dbdbtest.New(t, 1, dbdbtest.RequestTimeout(time.Minute)).Nodes[0]
	return node{n, apitest.Remote(n.Addr), t}
}

// startWithoutQuorum is like start, but the node has stored x=23 and then lost its only peer.
// Whatever it accepts or rejects, it does so without a leader.
func startWithoutQuorum(t *testing.T) node {
	t.Parallel()
	c := dbdbtest.New(t, 2, dbdbtest.RequestTimeout(100*time.Millisecond))
	n := node{c.Nodes[0], apitest.Remote(c.Nodes[0].Addr), t}
	require.Eventually(t, func() bool {
		send(n, "POST", "/apply", setX)
		return n.Status().Keys == 1
	}, time.Minute, 10*time.Millisecond)
	c.Nodes[1].Stop()
	return n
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

func quote(s string) string { return string(httpapi.AppendJSONString(nil, s)) }
