package httpapi

import (
	"context"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// A write takes several times the memory of its body: as decoded operations, as a command, and in the
// messages and WAL frames of all nodes. So only a few large writes proceed at a time, and the others wait
// as undecoded bodies. This also bounds what each follower can forward to the leader.
const (
	// writeBudget limits the commands and decoded operations of one node. It is enough for the largest
	// transaction, and for twice the entries that a leader pipelines to a follower.
	writeBudget = 8 << 20
	// operationBytes is the memory of one kvstore.Operation.
	operationBytes = 80
	// smallWriteBytes is the cost up to which a write never waits, so that no lock is released late.
	smallWriteBytes = 2 << 10
)

// admitWrite waits until the budget has room for a write. The caller calls release once it has the result.
func (s *Server) admitWrite(ctx context.Context, bodyBytes, operations int) (release func(), err error) {
	// Escapes can make a body much larger than its command.
	cost := int64(min(bodyBytes, kvstore.MaxListBytes) + operations*operationBytes)
	if cost <= smallWriteBytes {
		return func() {}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.WriteDeadline)
	defer cancel()
	if err := s.writes.Acquire(ctx, cost); err != nil {
		return nil, api.Busy.Because("this write waited too long for other large writes on this node; nothing was done")
	}
	return func() { s.writes.Release(cost) }, nil
}
