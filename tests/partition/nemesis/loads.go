package nemesis

// This file varies the load from one fault to the next. Some bugs show only if nobody writes, and others only if the
// leader is never idle.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/run"
)

// load says which clients use the cluster.
type load int

const (
	usualLoad      load = iota // The workloads run.
	noLoad                     // The workloads are paused.
	saturatingLoad             // The workloads run, and further writers ensure that entries are always in flight.
)

func (l load) String() string {
	return [...]string{usualLoad: "usual", noLoad: "none", saturatingLoad: "saturating"}[l]
}

// drawLoad draws the load for a fault. A load that is listed several times is more likely.
func (n *Nemesis) drawLoad() load {
	drawn := cluster.OneOf(n.rand, noLoad, saturatingLoad, saturatingLoad, usualLoad, usualLoad, usualLoad)
	// To saturate a leader that commits faster, the suite would have to simulate thousands of writes per second.
	const shortestCommitTime = 4 * time.Millisecond
	isCheapToSaturate := n.commitTime() >= shortestCommitTime
	if drawn == saturatingLoad && !isCheapToSaturate {
		return usualLoad
	}
	return drawn
}

// setLoad stops the current load, and starts another. A drill that measures or counts requests calls it to replace the
// drawn load by usualLoad.
func (n *Nemesis) setLoad(l load) {
	if l == n.load {
		return
	}
	n.noteForCluster("the cluster's load is " + l.String())
	if n.load == saturatingLoad {
		n.stopSaturating()
	}
	n.load = l
	pausesWorkloads := l == noLoad
	n.SetSilent(pausesWorkloads)
	if l == saturatingLoad {
		n.saturate()
	}
}

// saturate starts writers at the leader, which run until n.stopSaturating is called. Each writer waits for its
// response, so the writers build up no backlog.
func (n *Nemesis) saturate() {
	const writers = 3
	longestPause := n.commitTime() / 4
	ctx, stop := context.WithCancel(n.Ctx)
	n.stopSaturating = stop
	for k := range writers {
		c := n.NewHTTPClient(noGuarantee, "busy writer", firstNode, run.NodeTimeout)
		path := fmt.Sprint("/v1/kv/busy/", k)
		go func() {
			for ctx.Err() == nil {
				// Without a random pause, the writers would synchronize, and leave the leader idle between batches.
				n.Sleep(rand.N(longestPause))
				c.Node = n.LastLeader() // The writer follows the leadership.
				c.Send(http.MethodPut, path, "")
			}
		}()
	}
}

// commitTime is roughly how long the leader takes for one write: a round trip and an fsync.
func (n *Nemesis) commitTime() time.Duration { return 2*n.World.Delay + n.World.Fsync }
