package main

import (
	"strings"
	"testing"
	"time"

	"dbdb/kvstore/cluster"

	"github.com/stretchr/testify/assert"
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
	assert.NotContains(t, node3.log.String(), "leadership transfer", "it is not the leader")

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
	moved := node3.clone().start("--log-level=debug")
	moved.logs("level=WARN msg=\"node3 was removed at index ")
	const rejection = `err="no such member`
	moved.logs(rejection)
	time.Sleep(time.Second)
	moved.halt()
	assert.Equal(t, 1, strings.Count(moved.log.String(), rejection), "it must not retry")
	assert.Equal(t, 2, node1.voters())
}

func TestRemovedMemberExitsIfItsNameIsTaken(t *testing.T) {
	t.Parallel()
	node1, _, node3 := newTrio(t)
	node3.halt()
	node1.remove("node3")
	newNode(t, "node3").start("--join", node1.addr()).ready()
	node3.start("--join", node1.addr())
	node3.fails(3, "node3 is already a member with different data (was its directory deleted?). Run: dbdb members remove node3 --http %s", node1.addr())
}
