package nemesis

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"dbdb/tests/partition/run"
)

// This file varies the load from one fault to the next. Some bugs show only if nobody writes, and others only if the
// leader is never idle.

type load int

const (
	usualLoad load = iota // the workloads
	noLoad
	saturatingLoad // the workloads, and so many further writes that the leader always has entries in flight
)

// commitTime is roughly how long the leader takes for one write.
func (n *Nemesis) commitTime() time.Duration { return 2*n.World.Delay + n.World.Fsync }

// drawLoad returns the load for a fault.
func (n *Nemesis) drawLoad() load {
	// To saturate a faster leader, the suite would have to simulate thousands of writes per second.
	isCheapToSaturate := n.commitTime() >= 4*time.Millisecond
	choice := n.rand.IntN(6)
	switch {
	case choice == 0:
		return noLoad
	case choice <= 2 && isCheapToSaturate:
		return saturatingLoad
	}
	return usualLoad
}

// setLoad changes the load. A drill that measures or counts requests sets the usual load for itself.
func (n *Nemesis) setLoad(l load) {
	if l == n.load {
		return
	}
	n.note(0, "the cluster's load is "+[]string{"usual", "none", "saturating"}[l])
	if n.load == saturatingLoad {
		n.stopSaturating()
	}
	n.load = l
	n.SetSilent(l == noLoad)
	if l == saturatingLoad {
		n.saturate()
	}
}

// saturate starts writers at the leader, which run until stopSaturating is called. Each waits for its response, so
// that they build up no backlog.
func (n *Nemesis) saturate() {
	const writers = 3
	ctx, stop := context.WithCancel(n.Ctx)
	n.stopSaturating = stop
	for k := range writers {
		c := n.NewHTTPClient("", "busy writer", 0, run.NodeTimeout)
		go func() {
			for ctx.Err() == nil {
				n.Sleep(rand.N(n.commitTime() / 4)) // In step, the writers would leave the leader idle together.
				c.Node = n.LastLeader()
				c.Send(http.MethodPut, fmt.Sprint("/v1/kv/busy/", k), "")
			}
		}()
	}
}
