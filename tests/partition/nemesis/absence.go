package nemesis

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"dbdb/kvstore/api"
	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/partition/workload"
	"dbdb/tests/verdict"
)

// This file keeps a follower away while the cluster moves on, and checks what the follower serves when it returns.

// isolateUntilCompacted cuts off a follower for longer than a watch may be stale. Meanwhile the others compact the
// entries that it lacks.
func isolateUntilCompacted(n *Nemesis, order []int) {
	n.Sleep(2 * time.Second) // the follower first sees a healthy cluster, and must later stop reporting it
	n.partition(isolate, order)
	begin := n.Now()
	n.compactLogs(order[1:])
	untilWrite := time.Duration(n.World.Pace) * 200 * time.Millisecond // of a watched key
	for !n.Overdue(begin, untilWrite+workload.WatchBound+time.Second+n.World.Steps(10)) && n.Ctx.Err() == nil {
		n.Sleep(100 * time.Millisecond)
	}
	if n.IsVirtual() { // A real machine may be too busy for the bound.
		n.checkReturn(order[0], order[1])
	}
}

// stopUntilCompacted stops a follower for so long that the leader's backoff between dials reaches its limit. Meanwhile
// the others compact their logs, and replace a member if they can spare one. The follower restarts in isolation.
func stopUntilCompacted(n *Nemesis, order []int) {
	const absence = 15 * time.Second
	absent, others := order[0], order[1:]
	n.stopGracefully(absent)
	begin := n.Now()
	if n.Size >= 5 {
		n.wipeAndRejoin(others[0], others[1:])
	}
	n.compactLogs(others)
	n.Sleep(begin + absence - n.Now())
	n.partition(isolate, order)
	n.set(absent, nodeState{})
	n.checkStaleReadAfterRestart(absent)
	n.checkReturn(absent, others[0])
}

// wipeAndRejoin replaces a member by a new server of the same name.
func (n *Nemesis) wipeAndRejoin(node int, others []int) {
	n.set(node, nodeState{down: true})
	if !n.remove(node, others) {
		return
	}
	n.Backend.Wipe(node)
	n.set(node, nodeState{unreliable: true})
	n.Await(history.NodeName(node)+" rejoins as a voter", func() bool {
		st := n.status(node)
		return st.Ready && slices.Contains(voterIDs(st), st.ID)
	})
	n.set(node, nodeState{})
}

// checkStaleReadAfterRestart checks a node that cannot hear a leader. It must serve the keys of its snapshot, or respond
// with 503. An empty store would tell its clients that all their keys are gone.
func (n *Nemesis) checkStaleReadAfterRestart(node int) {
	restart := n.Event("nemesis", "%s restarts, cut off from all other nodes", history.NodeName(node))
	reader := n.NewHTTPClient(history.Linearizability, "reader", node, run.NodeTimeout)
	var scan run.Response
	n.Await(history.NodeName(node)+" responds to a stale read", func() bool {
		scan = reader.Send(http.MethodGet, "/v1/kv?consistency=stale&limit=1", "")
		return scan.Status != 0
	})
	hasKeys := strings.Contains(scan.Body, `"key":`)
	if scan.Status == http.StatusOK && !hasKeys {
		n.Violate(verdict.WrongResult, history.Linearizability, workload.ServedEmptyStore, restart, scan.As("%s → no keys", scan.Text))
	}
}

// checkReturn heals the links. The follower must soon serve a linearizable read, and must then know the same voters as
// a node that has stayed.
func (n *Nemesis) checkReturn(follower, stayed int) {
	name := history.NodeName(follower)
	n.healLinks()
	healed := n.Event("nemesis", "%s can reach all other nodes again", name)
	reader := n.NewHTTPClient(history.Failover, "reader", follower, run.NodeTimeout)
	var read run.Response
	hasServed := n.Await(name+" serves a read after its return", func() bool {
		read = reader.Send(http.MethodGet, "/v1/kv/"+run.LastingKey, "")
		return read.Outcome == history.Succeeded
	})
	if !hasServed {
		return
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
	current := voterIDs(n.status(stayed))
	bothResponded := len(known) > 0 && len(current) > 0
	if bothResponded && !slices.Equal(known, current) {
		listed := n.Event("operator", "%s lists the voters %v, and %s lists %v", name, known, history.NodeName(stayed), current)
		n.Violate(verdict.WrongResult, history.Membership, "a node that had caught up did not know the current members", healed, read.Op, listed)
	}
}

// reconnectTime allows for a dial that times out, and for the longest backoff.
const reconnectTime = 2*time.Second + 1250*time.Millisecond

// returnBound is how long a follower may need to serve again, once it can reach a leader.
func returnBound(w cluster.World) time.Duration {
	const (
		polls = time.Second // for heartbeats, interrupts and the reader's pauses
		steps = 40          // The leader's window must open, and the follower must install a snapshot.
	)
	return reconnectTime + polls + steps*(cluster.LongestRoundTrip(w.Delay)+w.LongestFsync())
}

// voterIDs returns the sorted IDs of the voters that a node knows.
func voterIDs(st api.StatusReply) (ids []string) {
	for _, m := range st.Members {
		if m.Role == "voter" {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids
}
