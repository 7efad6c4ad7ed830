package httpapi

import (
	"context"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// This file limits the memory of the writes in flight.
//
// A write takes several times the memory of its body: as decoded operations, as a command, and in the
// messages and WAL frames of all nodes. So only a few large writes proceed at a time, and the others
// wait with their bodies still undecoded. A follower admits a write before it forwards the write, so
// the limit also bounds what each follower sends to the leader.
//
// Each node has its own budget, so the leader may hold the sum of all budgets. The leader holds each
// write twice, because its log takes a copy. Entries are also in memory twice while the WAL writes them.

const (
	// writeBudget limits the bytes of commands and decoded operations on one node. It must fit the
	// largest transaction, which costs almost 6 MiB. It should also keep replication busy: by default,
	// a leader pipelines up to 4 MiB of log entries to a follower.
	writeBudget = 8 << 20
	// operationBytes is the size of a kvstore.Operation in memory, without its key and its value.
	operationBytes = 80
	// A write that costs at most smallWriteBytes bypasses the budget, so that large writes cannot delay
	// the release of a lock.
	smallWriteBytes = 2 << 10
)

// admitWrite waits until the budget has room for a write. The caller must call release when the write
// has finished.
func (s *Server) admitWrite(ctx context.Context, bodyBytes, operations int) (release func(), err error) {
	// JSON escapes can make a body much larger than its command, so the body's share of the cost is capped.
	cost := int64(min(bodyBytes, kvstore.MaxListBytes) + operations*operationBytes)
	if cost <= smallWriteBytes {
		return func() {}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.WriteDeadline)
	defer cancel()
	err = s.writes.Acquire(ctx, cost)
	if err != nil {
		return nil, api.Busy.Because("this write waited too long for other large writes on this node; nothing was done")
	}
	return func() { s.writes.Release(cost) }, nil
}
