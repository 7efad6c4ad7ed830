package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"dbdb/raft"
)

// This file lets clients wait for a lock. It forwards their requests to the leader. Read it after
// renew.go.
//
// The leader keeps a queue of waiters for each contended key (see kvstore/queue.go). A waiter polls
// the queue until it gets its turn, and then tries to take the lock with a conditional write. The
// queues are not replicated, so these requests add nothing to the log.

// queueWait is the longest time that one poll waits for a turn. It is short, so that a client soon
// notices a hung node, and so that the leader soon notices a hung client.
const queueWait = 3 * time.Second

// queueAction is the first byte of a pollQueue request.
type queueAction byte

const (
	queueJoin        queueAction = iota // join the queue or stay in it, and respond at once
	queueJoinAndWait                    // join the queue or stay in it, and wait for the turn
	queueLeave                          // stop waiting: later waiters may pass this waiter until it polls again
)

// AwaitTurn adds a waiter to a key's lock queue, unless the waiter is already in it. It returns
// whether the waiter has its turn, and the leader's last applied index. If wait is true, AwaitTurn
// blocks for up to three seconds until the turn comes. If ctx ends, later waiters may pass this
// waiter. The waiter's ID must not contain a space, because a space ends the ID in the peer
// request.
//
// On the leader, the request continues in pollQueueAsLeader.
func (s *Server) AwaitTurn(ctx context.Context, key, waiter string, wait bool) (turn bool, applied raft.Index, err error) {
	// Server.Drain also ends the poll, so that the poll does not delay a shutdown.
	pollCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	unregister := context.AfterFunc(s.draining, cancel)
	defer unregister()

	action := queueJoin
	if wait {
		action = queueJoinAndWait
	}
	body, err := s.callLeader(pollCtx, pollQueue, encodeQueueRequest(action, key, waiter))
	switch {
	case ctx.Err() != nil:
		// The client is gone, so later waiters may pass its waiter. An error is ignored, because
		// the leader soon removes a waiter that has stopped polling.
		leave := encodeQueueRequest(queueLeave, key, waiter)
		_, _ = s.callLeader(context.WithoutCancel(ctx), pollQueue, leave)
		return false, 0, ctx.Err()
	case s.draining.Err() != nil:
		// The waiter keeps its place, and can poll through another node.
		return false, 0, raft.ErrStopped
	case errors.Is(err, raft.ErrOutcomeUnknown):
		// A poll is safe to repeat. So the client gets raft.ErrNoLeader, which tells it to retry.
		return false, 0, raft.ErrNoLeader
	}
	turn, applied = decodeQueueResponse(body)
	return turn, applied, err
}

// LeaveQueue tells the leader that a waiter has stopped waiting, so that the waiters behind it can
// get the turn. On the leader, the request continues in pollQueueAsLeader.
func (s *Server) LeaveQueue(ctx context.Context, key, waiter string) error {
	_, err := s.callLeader(ctx, pollQueue, encodeQueueRequest(queueLeave, key, waiter))
	if errors.Is(err, raft.ErrOutcomeUnknown) {
		// Leaving is safe to repeat. So the client gets raft.ErrNoLeader, which tells it to retry.
		return raft.ErrNoLeader
	}
	return err
}

// pollQueueAsLeader serves the procedure pollQueue. The request continues in kvstore.Store.AwaitTurn
// or kvstore.Store.LeaveQueue.
func (s *Server) pollQueueAsLeader(ctx context.Context, args []byte) ([]byte, error) {
	if len(args) == 0 {
		return nil, errUnknownProcedure
	}
	action, key, waiter := decodeQueueRequest(args)
	if action == queueLeave {
		s.store.LeaveQueue(key, waiter)
		return nil, nil
	}
	var wait time.Duration
	if action == queueJoinAndWait {
		wait = queueWait
	}
	turn, applied, err := s.store.AwaitTurn(ctx, key, waiter, wait)
	return encodeQueueResponse(turn, applied), err
}

func encodeQueueRequest(action queueAction, key, waiter string) []byte {
	return append([]byte{byte(action)}, waiter+" "+key...)
}

func decodeQueueRequest(args []byte) (action queueAction, key, waiter string) {
	waiter, key, _ = strings.Cut(string(args[1:]), " ")
	return queueAction(args[0]), key, waiter
}

// encodeQueueResponse encodes the applied index, followed by one byte if the waiter has its turn.
func encodeQueueResponse(turn bool, applied raft.Index) []byte {
	body := binary.AppendUvarint(nil, uint64(applied))
	if turn {
		body = append(body, 1)
	}
	return body
}

func decodeQueueResponse(body []byte) (turn bool, applied raft.Index) {
	index, rest, _ := cutUvarint(body)
	return len(rest) > 0, raft.Index(index)
}
