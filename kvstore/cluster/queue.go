package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/raft"
)

// queueWait is how long one poll of a lock queue waits. It is short, so that a client soon notices a frozen
// node, and the leader a frozen client.
const queueWait = 3 * time.Second

// What a pollQueue request does.
const (
	queueJoin byte = iota
	queueJoinAndWait
	queueLeave
)

// AwaitTurn polls a key's lock queue at the leader; see kvstore.Store.AwaitTurn. If ctx ends, the waiter leaves
// the queue. Its ID contains no space.
func (s *Server) AwaitTurn(ctx context.Context, key, waiter string, wait bool) (turn bool, at raft.Index, err error) {
	if err := s.requireQueues(ctx); err != nil {
		return false, 0, err
	}
	polling, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.draining, cancel)()
	action := queueJoin
	if wait {
		action = queueJoinAndWait
	}
	body, err := s.atLeader(polling, pollQueue, queueRequest(action, key, waiter))
	switch {
	case ctx.Err() != nil:
		_, _ = s.atLeader(context.WithoutCancel(ctx), pollQueue, queueRequest(queueLeave, key, waiter)) // otherwise it expires
		return false, 0, ctx.Err()
	case s.draining.Err() != nil: // the waiter keeps its place, and polls through another node
		return false, 0, raft.ErrStopped
	case errors.Is(err, raft.ErrOutcomeUnknown): // a poll is safe to repeat
		return false, 0, raft.ErrNoLeader
	}
	index, rest, _ := cutUvarint(body)
	return len(rest) > 0, raft.Index(index), err
}

// LeaveQueue lets the next waiter pass this one; see kvstore.Store.LeaveQueue.
func (s *Server) LeaveQueue(ctx context.Context, key, waiter string) error {
	if err := s.requireQueues(ctx); err != nil {
		return err
	}
	_, err := s.atLeader(ctx, pollQueue, queueRequest(queueLeave, key, waiter))
	if errors.Is(err, raft.ErrOutcomeUnknown) { // leaving is safe to repeat
		return raft.ErrNoLeader
	}
	return err
}

// requireQueues returns an error if the leader may not know the procedure pollQueue.
func (s *Server) requireQueues(ctx context.Context) error {
	supported, err := s.HasVersion(ctx, kvstore.IdempotencyVersion)
	if err == nil && !supported {
		return api.OtherVersion.Because("lock queues need cluster version %d: run dbdb finalize; nothing was done", kvstore.IdempotencyVersion)
	}
	return err
}

func queueRequest(action byte, key, waiter string) []byte {
	return append([]byte{action}, waiter+" "+key...)
}

// pollQueueAsLeader returns the applied index, and one more byte if it is the waiter's turn.
func (s *Server) pollQueueAsLeader(ctx context.Context, args []byte) ([]byte, error) {
	if len(args) == 0 {
		return nil, errUnknownProcedure
	}
	waiter, key, _ := strings.Cut(string(args[1:]), " ")
	var wait time.Duration
	switch args[0] {
	case queueLeave:
		s.store.LeaveQueue(key, waiter)
		return nil, nil
	case queueJoinAndWait:
		wait = queueWait
	}
	turn, at, err := s.store.AwaitTurn(ctx, key, waiter, wait)
	body := binary.AppendUvarint(nil, uint64(at))
	if turn {
		body = append(body, 1)
	}
	return body, err
}
