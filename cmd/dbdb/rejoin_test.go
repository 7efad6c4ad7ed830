package main

import (
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/cli"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/raft/wal"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRemovedMemberReturnsOnlyWithJoin(t *testing.T) {
	t.Parallel()
	node1, _ := newPair(t)
	node3 := newNode(t, "node3").start("--join", node1.addr()).ready()
	remove := func() {
		eventually(t, "three voters", func() bool { return node1.voters() == 3 })
		node1.remove("node3")
		node3.logs("level=WARN msg=\"node3 was removed at index ")
	}
	remove()
	node3.halt()
	before := node3.identity()

	node3.start().logs("level=WARN msg=\"node3 was removed at index ")
	status, body := node3.call("GET", "/readyz", "")
	assert.Equal(t, 503, status)
	assert.Contains(t, body, "[-]member failed: node3 was removed at index ")
	node3.halt()

	node3.start("--bootstrap", "--stop-delay", "1h").fails(3, "cannot bootstrap: this node was removed from cluster %s; start it with --join <member> to return to it",
		cluster.ShortCluster(before.Cluster))

	node3.start("--join", node1.addr()).ready()
	remove() // now while it runs, so that it does not ask again
	node3.halt()
	assert.Equal(t, before, node3.identity())
}

// Its own log still lists it, with an address that is wrong now.
func TestRemovedMemberThatMovedDoesNotReturnByItself(t *testing.T) {
	t.Parallel()
	node1, _, node3 := newTrio(t)
	node3.halt()
	node1.remove("node3")
	moved := newNode(t, "node3")
	require.NoError(t, os.CopyFS(moved.dir, os.DirFS(node3.dir)))
	moved.start().logs("level=WARN msg=\"node3 was removed at index ")
	assert.Equal(t, 2, node1.voters())
}

// fakeNode is node1 of three, with a backend that the test controls.
func fakeNode(o options) (*process, *quietBackend, *syncBuffer) {
	log := &syncBuffer{}
	o.nodeID = "node1"
	b := &quietBackend{info: threeVoters()}
	b.info.Cluster = "3f2a0000"
	return &process{o: o, backend: newBackend("node1"), log: slog.New(slog.NewTextHandler(log, nil)), identity: func() wal.Identity { return node1Identity }}, b, log
}

// removed takes node1 out of its configuration.
func removed(i *cluster.Info) {
	i.Leader, i.RemovedAt, i.Configuration.Members = "", 812, i.Configuration.Members[1:]
}

// It may have been removed before it knew a member to ask.
func TestRestartedNodeWithEmptyLogAsksToBeAdded(t *testing.T) {
	join := options{join: []string{"127.0.0.1:1"}, joinTimeout: time.Second, bind: "localhost"}
	for name, tc := range map[string]struct {
		o         options
		restarted bool
		edit      func(*cluster.Info)
		asks      bool
	}{
		"with --join":                     {join, true, func(*cluster.Info) {}, true},
		"without --join":                  {options{}, true, func(*cluster.Info) {}, false},
		"when it has just joined":         {join, false, func(*cluster.Info) {}, false},
		"when a leader contacts it":       {join, true, func(i *cluster.Info) { i.Leader = "node2.b" }, false},
		"when its log has other members ": {join, true, func(i *cluster.Info) { i.Configuration = threeVoters().Configuration }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, b, log := fakeNode(tc.o)
				p.restarted = tc.restarted
				b.info.Leader, b.info.Configuration = "", raft.Configuration{}
				tc.edit(&b.info)
				go func() { _ = p.watchRemoval(t.Context(), b) }()
				time.Sleep(contactTimeout - removalPoll)
				assert.NotContains(t, log.String(), "asking", "a leader may still come")
				time.Sleep(time.Minute)
				assert.Equal(t, tc.asks, strings.Contains(log.String(), "requesting to rejoin"))
			})
		})
	}
}

func TestRefusalToAddRemovedNodeEndsIt(t *testing.T) {
	addr := stub(t, answering(409, `{"code":"name_taken","detail":"node1 is already a member with other data"}`))
	p, b, _ := fakeNode(options{join: []string{addr}, joinTimeout: 10 * time.Second, bind: "localhost"})
	removed(&b.info)
	err := p.watchRemoval(t.Context(), b)
	assert.EqualError(t, err, "node1 is already a member with other data")
	assert.Equal(t, 3, cli.Report(err, io.Discard))
}
