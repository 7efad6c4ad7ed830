package monitor

import (
	"context"
	"sync"

	"dbdb/kvstore/api"
	"dbdb/raft"
)

// This file asks peers for their status at the moment when somebody is about to act on it. An
// observation is up to a second old, and a script needs less time to stop one node and go on to the
// next. A first reading can skip the file.

// FetchStatus requests a peer's status, and waits for at most PollTimeout. No procedure exists for
// that alone, so it sends a query for the last second of the peer's history.
func (mon *Monitor) FetchStatus(ctx context.Context, peer raft.Member) (api.StatusReply, error) {
	ctx, cancel := context.WithTimeout(ctx, PollTimeout)
	defer cancel()
	reply, err := mon.FetchHistory(ctx, peer, peer.Name(), 1)
	return reply.Status, err
}

// Fetched is the result of FetchStatus.
type Fetched struct {
	Status api.StatusReply
	Err    error
}

// FetchAll requests the status of all peers that shouldAsk accepts, in parallel.
func (mon *Monitor) FetchAll(ctx context.Context, info Info, shouldAsk func(raft.Member) bool) map[raft.NodeID]*Fetched {
	results := map[raft.NodeID]*Fetched{}
	var requests sync.WaitGroup
	for _, m := range info.Configuration.Members {
		if m.ID != info.ID && shouldAsk(m) {
			result := &Fetched{}
			results[m.ID] = result
			requests.Go(func() { result.Status, result.Err = mon.FetchStatus(ctx, m) })
		}
	}
	requests.Wait()
	return results
}
