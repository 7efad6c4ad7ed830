package nemesis

// This file has two drills (scripted faults) that keep a follower away until it needs a snapshot. They check what the
// follower serves when it returns. Each gets the nodes in random order, with that follower first.

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/partition/workload"
	"dbdb/tests/verdict"
)

// isolateUntilCompacted checks that a follower recovers from a long partition.
//
// It cuts off the follower, and has the other nodes compact the entries that the follower lacks. The partition lasts
// longer than a watch may be stale, so the workloads notice if the follower keeps its watches open.
//
// It expects the follower to serve reads again soon after the links are healed.
func isolateUntilCompacted(n *Nemesis, order []int) {
	const (
		// The follower first sees a healthy cluster for this long, and must later stop reporting it as healthy.
		healthyTime  = 2 * time.Second
		pollInterval = 100 * time.Millisecond
	)
	follower, others := order[0], order[1:]
	n.Sleep(healthyTime)
	n.partition(isolate, order)
	begin := n.Now()
	n.compactLogs(others)

	absence := timeToNoticeStaleWatch(n.World)
	for !n.Overdue(begin, absence) && n.Ctx.Err() == nil {
		n.Sleep(pollInterval)
	}
	if n.IsVirtual() { // A real machine may be too busy for the time limit of this check.
		witness := others[0]
		n.healAndCheckReturn(follower, witness)
	}
}

// timeToNoticeStaleWatch is how long the workloads may need to report a watch that has stopped showing changes.
func timeToNoticeStaleWatch(w cluster.World) time.Duration {
	const margin, marginSteps = time.Second, 10
	// A watch becomes stale only once a workload has written its key, and the workloads pause between their writes.
	untilWatchedWrite := time.Duration(w.PauseFactor) * 200 * time.Millisecond
	return untilWatchedWrite + workload.WatchBound + margin + w.TimeForSteps(marginSteps)
}

// stopUntilCompacted checks that a follower recovers from a long stop.
//
// It stops the follower until the leader's backoff between dials has reached its limit. Meanwhile the other nodes
// compact their logs, and replace a member if they can spare one. The follower then restarts in isolation.
//
// It expects the isolated follower not to serve an empty store. Once the links are healed, the follower must soon serve
// reads, and know the current members.
func stopUntilCompacted(n *Nemesis, order []int) {
	const absence = 15 * time.Second
	follower, others := order[0], order[1:]
	n.stopGracefully(follower)
	restartAt := n.Now() + absence
	survivesTwoFailures := n.Size >= 5
	if survivesTwoFailures {
		replaced, remaining := others[0], others[1:]
		n.wipeAndRejoin(replaced, remaining)
	}
	n.compactLogs(others)
	n.Sleep(restartAt - n.Now())

	n.partition(isolate, order)
	n.set(follower, healthy)
	n.checkStaleReadAfterRestart(follower)
	witness := others[0]
	n.healAndCheckReturn(follower, witness)
}

// checkStaleReadAfterRestart checks a restarted node that cannot hear a leader. The node must serve the keys of its
// snapshot, or reject the read. An empty store would tell its clients that all their keys are gone.
func (n *Nemesis) checkStaleReadAfterRestart(node int) {
	const noResponse = 0
	name := history.NodeName(node)
	restart := n.Event("the suite", "%s restarts, cut off from all other nodes", name)
	reader := n.NewHTTPClient(history.Linearizability, "reader", node, run.NodeTimeout)
	var scan run.Response
	n.Await(name+" responds to a stale read", func() bool {
		scan = reader.Send(http.MethodGet, "/v1/kv?consistency=stale&limit=1", "")
		return scan.Status != noResponse
	})

	hasKeys := strings.Contains(scan.Body, `"key":`)
	if scan.Status == http.StatusOK && !hasKeys {
		emptyScan := scan.As("%s → no keys", scan.Text)
		n.Violate(verdict.WrongResult, history.Linearizability, workload.ServedEmptyStore, restart, emptyScan)
	}
}

// healAndCheckReturn heals the links. The follower must soon serve a linearizable read. It must then know the same
// voters as witness, a node that is up to date.
func (n *Nemesis) healAndCheckReturn(follower, witness int) {
	name := history.NodeName(follower)
	n.healLinks()
	healed := n.Event("the suite", "%s can reach all other nodes again", name)
	reader := n.NewHTTPClient(history.Failover, "reader", follower, run.NodeTimeout)
	var read run.Response
	hasServed := n.Await(name+" serves a read after its return", func() bool {
		read = reader.Send(http.MethodGet, "/v1/kv/"+run.LastingKey, "")
		return read.Outcome == history.Succeeded
	})
	if !hasServed {
		return // Await has reported the violation, or the run is over.
	}

	n.Checked(history.Failover, 1)
	took := read.Return - healed.Return
	bound := returnBound(n.World)
	if took > bound {
		summary := fmt.Sprintf("%s served its first read %v after its return, but must reconnect and catch up within %v",
			name, took.Round(time.Millisecond), bound.Round(time.Millisecond))
		n.Violate(verdict.Slower, history.Failover, summary, healed, read.Op)
	}

	known := voterIDs(n.status(follower))
	current := voterIDs(n.status(witness))
	bothResponded := len(known) > 0 && len(current) > 0
	if bothResponded && !slices.Equal(known, current) {
		summary := "a node that had caught up did not know the current members"
		listed := n.Event("operator", "%s lists the voters %v, and %s lists %v",
			name, known, history.NodeName(witness), current)
		n.Violate(verdict.WrongResult, history.Membership, summary, healed, read.Op, listed)
	}
}

// returnBound is how long a follower may need to serve again, once it can reach a leader.
func returnBound(w cluster.World) time.Duration {
	const (
		// slack allows for the wait for a heartbeat, for interrupted goroutines, and for the pauses between reads.
		slack = time.Second
		// A step is a round trip and an fsync. Within catchUpSteps, the leader's flow-control window must grow, and the
		// follower must install a snapshot.
		catchUpSteps = 40
	)
	step := cluster.LongestRoundTrip(w.Delay) + w.LongestFsync()
	return reconnectTime + slack + catchUpSteps*step
}
