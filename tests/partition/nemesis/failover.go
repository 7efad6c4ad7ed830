package nemesis

// This file has two drills (scripted faults) for the guarantee "failover". A leader's failure must not fail the requests
// at other nodes, and a slow link must not cause an election.

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/simnet"
	"dbdb/tests/verdict"
)

// promptElection is the longest election during which no request may fail. It is a little less than the 2 s for which a
// request waits for a leader.
const promptElection = 1800 * time.Millisecond

// failLeader checks that the clients of the other nodes notice only a pause when the leader fails.
//
// It isolates, pauses or kills the leader, while the clients of bystanders.go keep the other nodes busy.
//
// It expects every request to succeed, and the last request to end soon after the election.
func failLeader(n *Nemesis, order []int) {
	n.awaitFreshConnections()
	leader := n.leader()
	var failed, elected history.Op
	unexpected := n.runBystanders(leader, func() {
		failed = n.Event("the suite", "the leader fails")
		n.breakAtRandom(leader)
		n.awaitSuccessor(leader, order)
		elected = n.Event("the suite", "all other nodes know a new leader")
	})
	electionTime := elected.Return - failed.Return
	if electionTime > promptElection {
		return // Split votes can delay an election, and requests may then fail.
	}

	n.Checked(history.Failover, 1)
	switch {
	case unexpected != nil && unexpected.Outcome == history.Succeeded:
		// The node executed the request, but responded with 404 or 412.
		summary := "during a failover, a response contradicted its client's last write"
		n.Violate(verdict.WrongResult, history.Failover, summary, failed, elected, *unexpected)
	case unexpected != nil:
		summary := "a request at a healthy node failed, although a new leader was elected at once"
		n.Violate(verdict.NoProgress, history.Failover, summary, failed, elected, *unexpected)
	case n.Now()-elected.Return > retryBound(n.World):
		ended := n.Event("bystanders", "the last request ends")
		n.Violate(verdict.Slower, history.Failover, "a request kept waiting for the old leader", failed, elected, ended)
	}
}

// retryBound is how long a new leader may need for the requests that waited for the old leader. Both numbers are
// allowances that the suite has chosen, and not timeouts of dbdb.
func retryBound(w cluster.World) time.Duration {
	const slack, messagesAndFsyncs = 400 * time.Millisecond, 25
	return slack + messagesAndFsyncs*(w.Delay+w.Fsync)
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

// awaitSuccessor waits until each of the nodes, except oldLeader, knows another leader.
func (n *Nemesis) awaitSuccessor(oldLeader int, nodes []int) {
	for _, node := range nodes {
		n.Await("a new leader is elected", func() bool {
			if node == oldLeader {
				return true
			}
			known := n.status(node).Leader
			return known != "" && known != history.NodeName(oldLeader)
		})
	}
}

// IsolateLeaderAmongClients is a simpler failLeader, which real processes can run too. It cuts off the leader, and
// returns the first request at another node that failed, or nil.
func (n *Nemesis) IsolateLeaderAmongClients() *history.Op {
	const isolationTime = 1500 * time.Millisecond // A leader that no quorum answers steps down after 1 s.
	n.awaitRecovery()
	leader := n.leader()
	defer n.healLinks()
	return n.runBystanders(leader, func() {
		n.isolateNode(leader)
		n.Sleep(isolationTime)
	})
}

// writeOverNarrowUplink checks that heartbeats overtake a large value on a slow link.
//
// It limits the leader's bandwidth, and writes a value that takes longer than an election timeout to replicate.
//
// It expects the term to stay the same.
func writeOverNarrowUplink(n *Nemesis, _ []int) {
	const (
		bitsPerSecond  = 4_000_000
		valueBytes     = 400_000
		allConnections = 100 // percent
		path           = "/v1/kv/upload"
	)
	// The drill needs new connections, because an earlier load may have grown the flow-control windows of the old
	// connections. kvstore/DESIGN.md allows an election if a link with a large window suddenly becomes slow.
	for _, node := range n.Virtual.Nodes {
		node.ResetConnections(allConnections)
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
