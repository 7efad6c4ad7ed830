package cluster_test

import (
	"log/slog"
	"net/http/httptest"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi"
	"dbdb/tests/apitest"
	"dbdb/tests/fakenode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The fake serves virtual time, injected errors, exact interleavings, old versions, states that real
// nodes only pass through, and addresses that a real node would try to dial.
type (
	fake  = fakenode.Node
	asked = fakenode.Asked
)

const testCluster = fakenode.Cluster

var (
	node1, node2, node3 = fakenode.Node1, fakenode.Node2, fakenode.Node3

	newFake, by, failing = fakenode.New, fakenode.By, fakenode.Failing
	send                 = apitest.Send
	requireProblem       = apitest.RequireProblem
)

func newServer(t testing.TB, f *fake, edit ...func(*httpapi.Options)) *httpapi.Server {
	o := httpapi.Options{Backend: f, Store: f.Store, Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}
	for _, e := range edit {
		e(&o)
	}
	return httpapi.New(o)
}

func leaderServer(t testing.TB, edit ...func(*httpapi.Options)) (*httpapi.Server, *fake) {
	f := newFake(node1, node1)
	return newServer(t, f, edit...), f
}

// soon is for tests in which no leader appears.
func soon(o *httpapi.Options) { o.LeaderWait = 30 * time.Millisecond }

// start marks the test as parallel, and starts a real cluster.
func start(t *testing.T, size int) *dbdbtest.Cluster {
	t.Parallel()
	return dbdbtest.New(t, size, dbdbtest.RequestTimeout(30*time.Second))
}

func call(n *dbdbtest.Node, method, target, body string) *httptest.ResponseRecorder {
	return send(apitest.Remote(n.Addr), method, target, body)
}

// eventually retries assertions that an election on a busy machine can break.
func eventually(t *testing.T, check func(*assert.CollectT)) {
	t.Helper()
	require.EventuallyWithT(t, check, 30*time.Second, 10*time.Millisecond)
}
