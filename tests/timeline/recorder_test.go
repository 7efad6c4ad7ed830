package timeline

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"dbdb/raft"
)

// resolution is the precision of a timeline. It hides the microseconds that a message needs per byte, which vary
// a little between runs. Those only ever add to a time, so the recorder rounds down.
const resolution = 100 * time.Microsecond

// recorder collects the events of all nodes, between the calls of start and stop.
type recorder struct {
	mu      sync.Mutex
	began   time.Time // zero unless the recorder is running
	events  []Event
	crashed int // the node that has crashed, or 0
}

func (r *recorder) start() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began = time.Now()
}

func (r *recorder) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began = time.Time{}
}

func (r *recorder) add(e Event) {
	if e.Kind == Notice {
		return
	}
	if e.Kind == "no-result" {
		// A new leader's first messages wake both the loop and this handler. Let the loop go first, so
		// that every run prints the same order.
		time.Sleep(resolution / 10)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if e.Kind == Restart {
		r.crashed = 0
	}
	// The goroutines of a crashed node run on for a moment, but can no longer affect the others.
	if r.began.IsZero() || e.Node == r.crashed {
		return
	}
	if e.Kind == Crash {
		r.crashed = e.Node
	}
	// A restarted node reloads its configurations, and rejects its peers' status polls. Both would only distract.
	isPoll := e.Kind == "response" && e.Node != 2
	e.Hidden = isPoll || e.Rule.Rule == raft.RuleConfigAppend
	e.At = time.Since(r.began).Truncate(resolution)
	r.events = append(r.events, e)
}

// recorded returns the events so far, by time. Simultaneous events of different nodes are independent,
// and the scheduler decides their order, so they are sorted by node.
func (r *recorder) recorded() []Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	events := slices.Clone(r.events)
	slices.SortStableFunc(events, func(a, b Event) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Node, b.Node))
	})
	return events
}

// draw returns the diagram of the events of three nodes, of which node1 leads at first.
func draw(events []Event) string {
	Locate(events)
	milliseconds := func(at time.Duration) string { return fmt.Sprintf("%5.1f", at.Seconds()*1000) }
	return Draw([]raft.State{raft.Leader, raft.Follower, raft.Follower}, events, milliseconds)
}
