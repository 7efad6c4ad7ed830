package nemesis

// This file has drills (scripted faults) that exceed an internal capacity of dbdb. Unlike the limits of bursts.go, these
// capacities must not cause a rejection. Each drill gets the nodes in random order, with its victim first.

import (
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"dbdb/httpapi/client"
	"dbdb/kvstore"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/partition/workload"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

// evictSession checks that a node can still write after the cluster has evicted its session. A session is the record
// by which the cluster deduplicates a node's writes. Each start of a node needs a new session.
//
// The drill cuts the link between one follower and the leader, which keeps that follower idle. It restarts another
// follower until the new sessions have evicted the idle follower's session.
//
// It expects the idle follower's later writes to succeed, and to take effect once.
func evictSession(n *Nemesis, order []int) {
	const laterWrites = 20
	if !n.World.QuorumSurvivesOneFailure() {
		return // The drill needs two followers.
	}
	n.awaitFreshConnections()
	leader := n.leader()
	followers := slices.DeleteFunc(slices.Clone(order), func(node int) bool { return node == leader })
	idle, restarted := followers[0], followers[1]
	// The drill borrows the checks of overload.go. In a burst that is within its limit, each write must succeed, and the
	// ledger's audit verifies that each write took effect once.
	b := &burst{Nemesis: n, withinLimit: true, ledger: workload.NewLedger(n.Env, idle)}
	atIdle, atRestarted := b.clientAt(idle), b.clientAt(restarted)
	firstWrite := b.ledger.Write(atIdle, "")

	n.partition(separating(idle, leader), followers)
	var lastWrite run.Response
	for range kvstore.MaxSessions {
		n.set(restarted, nodeState{down: true})
		n.set(restarted, healthy)
		n.Await("a restarted node commits a write", func() bool {
			lastWrite = b.ledger.Write(atRestarted, "")
			return lastWrite.Outcome == history.Succeeded
		})
	}
	// The drill records that it has reached the limit on sessions only if the eviction is certain. The idle follower must
	// have had a session, and the leader must not have changed, because the follower could reach any other leader.
	hadSession := firstWrite.Outcome == history.Succeeded
	if hadSession && firstWrite.Leadership() == lastWrite.Leadership() {
		n.Reach(history.Sessions)
	}

	n.healLinks()
	n.awaitFreshConnections()
	hasRecovered := n.awaitRecovery()
	if hasRecovered {
		testkit.Concurrently(laterWrites, func(int) { b.writeSmallValue(atIdle) })
	}
	b.ledger.Audit()
}

// readInBurst checks that reads stay linearizable when they must wait for their turn.
//
// A follower limits its ReadIndex requests in flight, and a leader limits its rounds of heartbeats in flight. The drill
// sends more concurrent reads to a distant node than either limit allows. Meanwhile it keeps writing the key at the
// leader.
//
// It expects every read to succeed, and to be no older than any write that returned before the read began.
func readInBurst(n *Nemesis, order []int) {
	const (
		path             = "/v1/kv/counter"
		requests         = 400
		requestsPerWrite = 10
	)
	distant := order[0]
	n.awaitFreshConnections()
	writer := n.NewHTTPClient(history.Linearizability, "counter", n.leader(), run.NodeTimeout)
	reader := n.NewHTTPClient(history.Linearizability, "burst", distant, run.NodeTimeout)
	undo := n.slowDown(distant, simnet.Link{Delay: burstDelay})
	defer undo()

	var latestWrite atomic.Pointer[run.Response] // the acknowledged write with the highest index
	latestWrite.Store(&run.Response{})
	testkit.Concurrently(requests, func(k int) {
		n.Sleep(time.Duration(k) * time.Millisecond) // One request begins each millisecond.
		earlierWrite := latestWrite.Load()
		if k%requestsPerWrite == 0 {
			write := writer.Send(http.MethodPut, path, "")
			if keyIndex(write) > keyIndex(*latestWrite.Load()) {
				latestWrite.Store(&write)
			}
			return
		}
		read := reader.Send(http.MethodGet, path, "")
		n.checkReadAfterWrite(read, *earlierWrite)
	})
}

// checkReadAfterWrite requires a read to succeed, and to be no older than a write that returned before the read began.
func (n *Nemesis) checkReadAfterWrite(read, write run.Response) {
	n.Checked(history.Linearizability, 1)
	if n.Ctx.Err() != nil {
		return
	}
	withIndex := func(resp run.Response) history.Op { return resp.As("%s → index %d", resp.Text, keyIndex(resp)) }
	switch {
	case read.Outcome != history.Succeeded:
		failed := read.As("%s → %d %s", read.Text, read.Status, read.Code())
		n.Violate(verdict.NoProgress, history.Overload, "a healthy node failed one of a few hundred reads", failed)
	case keyIndex(read) < keyIndex(write):
		summary := "a read is older than a write that returned before its call"
		n.Violate(verdict.WrongResult, history.Linearizability, summary, withIndex(write), withIndex(read))
	}
}

// keyIndex returns the index at which a response's key was last written, or 0 if the response has no such index.
func keyIndex(resp run.Response) uint64 { return resp.Number("ETag") }

// expireInBurst checks that keys expire even if there are more of them than a leader deletes at once.
//
// It writes many keys with the same TTL in one transaction. Half of the time, it then requests a leadership transfer,
// so that a new leader must adopt all the TTLs.
//
// It expects all the keys to disappear.
func expireInBurst(n *Nemesis, order []int) {
	const (
		prefix = "expiring/"
		// Only a world that measures latency is sure to have WAL segments of the default size. With small segments and a
		// slow disk, the deletion of the larger number of keys would outlast any bound.
		keysWithDefaultSegments = 5500
		keysWithSmallSegments   = 700
	)
	node, successor := order[0], order[1]
	end := n.BeginBurst()
	defer end()
	c := n.newGoClient(node)
	defer c.Close()
	keys := keysWithSmallSegments
	if n.World.MeasuresLatency {
		keys = keysWithDefaultSegments
	}
	var sets []client.Op
	for k := range keys {
		sets = append(sets, client.Set(fmt.Sprint(prefix, k), "").WithTTL(time.Second))
	}
	_, _ = c.Txn(n.Ctx, sets...) // Whatever the transaction's outcome, no key may stay.
	changesLeader := n.oneIn(2)
	if changesLeader {
		n.transferLeadership(node, successor)
	}

	n.Await("many keys with the same TTL expire", func() bool {
		remaining, _, err := c.Page(n.Ctx, client.PageOptions{Prefix: prefix, Limit: 1})
		return err == nil && len(remaining) == 0
	})
}
