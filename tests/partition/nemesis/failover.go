package nemesis

// This file has two drills (scripted faults) for the guarantee "failover". A leader's failure must not fail the requests
// at other nodes, and a slow link must not cause an election.

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/simnet"
	"dbdb/tests/verdict"
)

// promptElection is a little less than the 2 s for which a request waits for a leader.
const promptElection = 1800 * time.Millisecond

// failLeader checks that the clients of the other nodes notice only a pause when the leader fails.
//
// It isolates, pauses or kills the leader, while clients keep the other nodes busy.
//
// It expects every request to succeed, and the last request to end soon after the election.
func failLeader(n *Nemesis, order []int) {
	n.awaitFreshConnections()
	leader := n.leader()
	var failed, elected history.Op
	bad := n.runBystanders(leader, func() {
		failed = n.Event("nemesis", "the leader fails")
		n.breakAtRandom(leader)
		for _, node := range order {
			n.Await("a new leader is elected", func() bool { return node == leader || n.knowsSuccessor(node, leader) })
		}
		elected = n.Event("nemesis", "all other nodes know a new leader")
	})
	if elected.Return-failed.Return > promptElection {
		return // Split votes can delay an election, and requests may then fail.
	}

	// The new leader needs some round trips and fsyncs for the requests that waited for the old leader.
	retryBound := 400*time.Millisecond + 25*(n.World.Delay+n.World.Fsync)
	n.Checked(history.Failover, 1)
	switch {
	case bad != nil && bad.Outcome == history.Succeeded: // The node executed the request, but responded with 404 or 412.
		summary := "during a failover, a response contradicted its client's last write"
		n.Violate(verdict.WrongResult, history.Failover, summary, failed, elected, *bad)
	case bad != nil:
		summary := "a request at a healthy node failed, although a new leader was elected at once"
		n.Violate(verdict.NoProgress, history.Failover, summary, failed, elected, *bad)
	case n.Now()-elected.Return > retryBound:
		ended := n.Event("bystanders", "the last request ends")
		n.Violate(verdict.Slower, history.Failover, "a request kept waiting for the old leader", failed, elected, ended)
	}
}

// breakAtRandom isolates, pauses or kills a node.
func (n *Nemesis) breakAtRandom(node int) {
	const (
		isolation = iota
		pause
		kill
		choices
	)
	switch n.rand.IntN(choices) {
	case isolation:
		n.isolateNode(node)
	case pause:
		n.set(node, nodeState{paused: true})
	case kill:
		n.set(node, nodeState{down: true})
	}
}

// knowsSuccessor reports whether a node knows a leader other than oldLeader.
func (n *Nemesis) knowsSuccessor(node, oldLeader int) bool {
	known := n.status(node).Leader
	return known != "" && known != history.NodeName(oldLeader)
}

// IsolateLeaderAmongClients is a simpler failLeader, which real processes can run too. It cuts off the leader for
// longer than the leader keeps leading. It returns the first request at another node that failed, or nil.
func (n *Nemesis) IsolateLeaderAmongClients() *history.Op {
	n.awaitRecovery()
	leader := n.leader()
	defer n.healLinks()
	return n.runBystanders(leader, func() {
		n.isolateNode(leader)
		n.Sleep(1500 * time.Millisecond)
	})
}

// bystanders is the shared state of some clients that use the followers while the leader fails.
type bystanders struct {
	stop     atomic.Bool
	firstBad atomic.Pointer[history.Op] // the first request that got an unexpected response, or no response
}

// runBystanders keeps clients busy at every node but the leader, until inject returns. It returns the first request
// that did not get the expected response, or nil.
func (n *Nemesis) runBystanders(leader int, inject func()) *history.Op {
	const (
		clientsPerNode = 2
		headStart      = 400 * time.Millisecond
	)
	var b bystanders
	var clients sync.WaitGroup
	for k := range clientsPerNode * n.Size {
		node := k % n.Size
		if node == leader {
			continue
		}
		c := n.NewHTTPClient(history.Failover, fmt.Sprint("bystander ", k+1), node, run.NodeTimeout)
		path := fmt.Sprint("/v1/kv/bystander/", k)
		clients.Go(func() { b.useKey(c, path) })
	}
	n.Sleep(headStart)
	inject()
	b.stop.Store(true)
	clients.Wait()
	return b.firstBad.Load()
}

// useKey keeps reading, renewing and writing a key that no other client uses. Each write is a compare-and-swap, so a
// write that is applied twice gets an unexpected response too.
func (b *bystanders) useKey(c *run.HTTPClient, path string) {
	lastWrite := c.Send(http.MethodPut, path+"?ttl=60", "")
	b.expect(lastWrite, http.StatusNoContent)
	for !b.stop.Load() && b.firstBad.Load() == nil {
		ifUnchanged := http.Header{"If-Match": {lastWrite.Header.Get("ETag")}}
		switch { // The three requests are equally likely.
		case run.OneIn(3):
			read := c.Send(http.MethodGet, path, "")
			b.expect(read, http.StatusOK)
		case run.OneIn(2):
			renewal := c.SendWith(ifUnchanged, http.MethodPost, path+"?renew=true", "")
			b.expect(renewal, http.StatusNoContent)
		default:
			lastWrite = c.SendWith(ifUnchanged, http.MethodPut, path+"?ttl=60", "")
			b.expect(lastWrite, http.StatusNoContent)
		}
		c.Sleep(20 * time.Millisecond)
	}
}

func (b *bystanders) expect(resp run.Response, status int) {
	if resp.Status != status {
		bad := resp.As("%s → %d %s", resp.Text, resp.Status, resp.Code())
		b.firstBad.CompareAndSwap(nil, &bad)
	}
}

// writeOverNarrowUplink checks that heartbeats overtake a large value on a slow link.
//
// It limits the leader's bandwidth, and writes a value that takes longer than an election timeout to replicate.
//
// It expects the term to stay the same.
func writeOverNarrowUplink(n *Nemesis, _ []int) {
	const (
		bitsPerSecond        = 4_000_000
		valueBytes           = 400_000
		percentOfConnections = 100
		path                 = "/v1/kv/upload"
	)
	// The drill needs new connections, because an earlier load may have grown the flow-control windows of the old
	// connections. kvstore/DESIGN.md allows an election if a link with a large window suddenly becomes slow.
	for _, node := range n.Virtual.Nodes {
		node.ResetConnections(percentOfConnections)
	}
	n.awaitFreshConnections()
	leader := n.leader()
	undo := n.slowDown(leader, simnet.Link{Bandwidth: bitsPerSecond})
	defer undo()

	c := n.NewHTTPClient(history.Failover, "uploader", leader, run.NodeTimeout)
	before := c.Status().Term
	upload := c.Send(http.MethodPut, path, strings.Repeat("x", valueBytes))
	c.Send(http.MethodDelete, path, "")

	n.Checked(history.Failover, 1)
	after := c.Status().Term
	if after != before {
		summary := fmt.Sprintf("a large value on a slow link caused an election: the term rose from %d to %d",
			before, after)
		n.Violate(verdict.NoProgress, history.Failover, summary, upload.Op)
	}
}
