package httpapi

import (
	"context"
	"log/slog"
	"testing"

	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
	"dbdb/raft/replica"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/apitest"
	"dbdb/tests/testkit/fakenode"
)

// The tests of the documents' examples run curl and Python, which would use the user's proxy.
func TestMain(m *testing.M) {
	testkit.ClearSettings()
	testkit.SkipExamplesIfShort()
	m.Run()
}

// The fake serves injected failures, exact interleavings, benchmarks, fuzzing, and options that dbdbtest lacks
// (hostnames, connection limits). Package httpapi_test uses real nodes.
type fake = fakenode.Node

const setX = `{"op":"set","key":"x","value":"23"}`

var (
	node1, node2 = fakenode.Node1, fakenode.Node2

	newFake, failing = fakenode.New, fakenode.Failing
	send, header     = apitest.Send, apitest.Header
	put              = fakenode.Put
	requireProblem   = apitest.RequireProblem
)

func newServer(t testing.TB, f *fake, edit ...func(*Options)) *Server {
	o := Options{Backend: f, Store: f.Store, Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}
	for _, e := range edit {
		e(&o)
	}
	return New(o)
}

func leaderServer(t testing.TB, edit ...func(*Options)) (*Server, *fake) {
	f := newFake(node1, node1)
	return newServer(t, f, edit...), f
}

// alwaysResult gives each command the same result.
func alwaysResult(r replica.Result) func(*Options) {
	return func(o *Options) { o.Backend = &constant{Backend: o.Backend, result: r} }
}

// constant is a node with the same result for each command.
type constant struct {
	cluster.Backend
	cluster.RaftNode
	result replica.Result
}

func (c *constant) Node() cluster.RaftNode { return c }

func (c *constant) Apply(context.Context, []byte) (replica.Result, error) { return c.result, nil }

// encode returns operations as the data of a log entry.
func encode(operations ...kvstore.Operation) ([]byte, error) {
	return kvstore.Encode(kvstore.Command{Operations: operations})
}
