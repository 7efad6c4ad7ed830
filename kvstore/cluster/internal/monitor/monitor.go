// Package monitor reports on a node and its cluster: status, readiness, history and metrics.
package monitor

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster/history"
	"dbdb/raft"
)

// Monitor observes a cluster from one node. All exported fields are required.
type Monitor struct {
	Backend interface {
		Info() Info
		Reachable(id raft.NodeID) bool
	}
	Store      *kvstore.Store
	History    *history.Memory
	Metrics    *Metrics
	Release    func() string
	Stopping   func() bool
	StallLimit time.Duration // how long commits may stall on a ready node
	Quota      int64         // of this node, or 0
	// Call sends a query to a peer's ServeHistory.
	Call func(ctx context.Context, to raft.NodeID, q HistoryQuery) ([]byte, error)

	observations sync.Map // the latest observation, by node name
	quotas       sync.Map // the last reported quota, by raft.NodeID
	lostData     sync.Map // the time of the last NoteLostData, by raft.NodeID
	warned       bool     // see LogStorage

	certificate atomic.Pointer[api.Certificate] // nil without HTTPS
}

// PollTimeout is shorter than the sampling interval, so polls of a peer never overlap.
const PollTimeout = 900 * time.Millisecond

// observation is what this node last saw of a member.
type observation struct {
	responding bool // to the last poll
	status     api.StatusReply
	committed  raft.Index    // one second before
	shift      time.Duration // from its clock to ours, in whole seconds
	complete   bool          // backfill has succeeded
}

// HistoryQuery requests the most recent seconds of a node's history.
type HistoryQuery struct {
	Node string `json:"node"`
	Last int    `json:"last"`
}

// HistoryReply is the response to a HistoryQuery.
type HistoryReply struct {
	Now    int64           `json:"now"` // in milliseconds since 1970
	Status api.StatusReply `json:"status"`
	Part   history.Part    `json:"part"`
}

// Sample records this node's last second and starts a poll of each peer.
func (mon *Monitor) Sample(ctx context.Context, polls *sync.WaitGroup) {
	info := mon.Backend.Info()
	mon.History.Add(mon.second(info))
	mon.observations.Store(info.Name, observation{committed: mon.observed(info.Name).status.CommitIndex, status: mon.Status(info)})
	names := []string{info.Name}
	for _, m := range info.Configuration.Members {
		if m.ID != info.ID {
			names = append(names, m.Name())
			polls.Go(func() { mon.observe(ctx, m) })
		}
	}
	mon.History.Keep(names)
}

// second samples this node's activity since the last call.
func (mon *Monitor) second(info Info) history.Second {
	now := history.Second{At: time.Now().Unix(), State: info.State.String(), Term: uint64(info.Term), Failed: mon.Metrics.failed.Swap(0)}
	switch {
	case info.Cluster == "":
		now.State = "none"
	case !info.Leads() && appliedCheck(info).Reason != "":
		now.State = "catching up"
	}
	now.Writes, now.WriteTime = mon.Metrics.Writes.recent.Take()
	now.Reads, now.ReadTime = mon.Metrics.Reads.recent.Take()
	_, now.SyncTime = mon.Metrics.Syncs.recent.Take()
	return now
}

// observed returns what this node last saw of a member.
func (mon *Monitor) observed(name string) observation {
	last, _ := mon.observations.Load(name)
	o, _ := last.(observation)
	return o
}

// lostDataWindow is longer than the pause between two join requests of a node that is rejected.
const lostDataWindow = 15 * time.Second

// NoteLostData records that a node with this member's name, but without its data, has asked to join.
func (mon *Monitor) NoteLostData(id raft.NodeID) { mon.lostData.Store(id, time.Now()) }

// hasLostData reports whether a member's node runs without the member's data.
func (mon *Monitor) hasLostData(n api.NodeReport) bool {
	if n.Answers {
		return n.Status.Cluster == "" // it lost entries, and takes no part anymore
	}
	noted, ok := mon.lostData.Load(raft.NodeID(n.ID))
	return ok && time.Since(noted.(time.Time)) < lostDataWindow
}

// observe polls a peer. The first poll also backfills the history that this node lost in a restart.
func (mon *Monitor) observe(ctx context.Context, m raft.Member) {
	ctx, cancel := context.WithTimeout(ctx, PollTimeout)
	defer cancel()
	before := mon.observed(m.Name())
	last := 5 // seconds; overlap is harmless
	if !before.responding {
		last = history.Length
	}
	r, err := mon.FetchHistory(ctx, m, m.Name(), last)
	if err != nil {
		before.responding = false
		mon.observations.Store(m.Name(), before)
		return
	}
	mon.learnQuotas(m.ID, r.Status)
	// Clocks that differ by less than a second count as equal: the network is no better clock.
	if apart := time.Since(time.UnixMilli(r.Now)); (apart - before.shift).Abs() >= time.Second {
		before.shift = apart.Round(time.Second)
	}
	mon.History.Learn(m.Name(), r.Part, before.shift)
	mon.observations.Store(m.Name(), observation{
		responding: true, status: r.Status, committed: before.status.CommitIndex, shift: before.shift,
		complete: before.complete || mon.backfill(ctx, m, before.shift),
	})
}

// backfill fetches a peer's history of all other members and reports whether it succeeded.
func (mon *Monitor) backfill(ctx context.Context, m raft.Member, shift time.Duration) bool {
	for _, other := range mon.Backend.Info().Configuration.Members {
		if other.ID == m.ID {
			continue
		}
		r, err := mon.FetchHistory(ctx, m, other.Name(), history.Length)
		if err != nil {
			return false
		}
		mon.History.Learn(other.Name(), r.Part, shift)
	}
	return true
}

// FetchHistory requests a peer's status and its history of the named node.
func (mon *Monitor) FetchHistory(ctx context.Context, from raft.Member, of string, last int) (r HistoryReply, err error) {
	body, err := mon.Call(ctx, from.ID, HistoryQuery{of, last})
	if err == nil {
		err = json.Unmarshal(body, &r)
	}
	return r, err
}

// ServeHistory handles an encoded HistoryQuery.
func (mon *Monitor) ServeHistory(args []byte) (HistoryReply, error) {
	var q HistoryQuery
	if err := json.Unmarshal(args, &q); err != nil {
		return HistoryReply{}, err
	}
	now := time.Now()
	return HistoryReply{
		Now: now.UnixMilli(), Status: mon.Status(mon.Backend.Info()),
		Part: mon.History.Part(q.Node, now.Add(-time.Duration(q.Last)*time.Second)),
	}, nil
}
