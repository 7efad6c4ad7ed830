package session

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/replica"

	"golang.org/x/sync/semaphore"
)

// This file numbers a write, and retries it until it has a result. Start at Client.Write.

// Send makes one attempt to get a command into the leader's log, and returns the command's result.
// The error raft.ErrOutcomeUnknown means that the command may be in a log. Any other error means
// that this attempt put the command into no log, and never will.
type Send func(ctx context.Context, cmd []byte) (replica.Result, error)

// Client sends the writes of one node. It is safe for concurrent use, and all its writes share one
// session.
type Client struct {
	// Pause is for simulations, where all requests share one goroutine and so must not block. If it
	// is set, a request that has to wait calls Pause instead of blocking. Pause returns false if the
	// request has run out of time.
	Pause func(ctx context.Context) bool

	current atomic.Pointer[session] // nil until a write opens a session
	opening *semaphore.Weighted     // held by the one request that is opening a session
}

// NewClient returns a Client without a session. The first write opens a session.
func NewClient() *Client { return &Client{opening: semaphore.NewWeighted(1)} }

// Write sends a command until it gets a result, and ensures that the command takes effect at most
// once. The error raft.ErrOutcomeUnknown means that the command may have taken effect, or may still
// take effect. After any other error, the command never takes effect.
//
// cmd must come from kvstore.Encode, without a session. Write modifies cmd and send may keep it, so
// the caller must not reuse it.
func (c *Client) Write(ctx context.Context, cmd []byte, send Send) (replica.Result, error) {
	// This loop repeats only if the state machine has evicted the session.
	for {
		s, err := c.currentSession(ctx, send)
		if err != nil {
			return replica.Result{}, err
		}
		err = c.acquire(ctx, s.inFlight)
		if err != nil {
			return replica.Result{}, err
		}

		// Every attempt carries the same session, slot and sequence number. That is how
		// kvstore.Store.executeOnce recognizes a retry.
		slot := s.takeSlot()
		kvstore.SetNumber(cmd, s.id, slot.number, slot.seq)
		result, attempts, err := c.sendWithRetries(ctx, cmd, send)
		s.releaseSlot(slot)
		if err != nil {
			return result, err
		}
		if !isUnknownSession(result) {
			return result, nil
		}

		// The session was evicted, so the last attempt changed nothing. But an earlier attempt may
		// have taken effect before the eviction, and a new session would execute the write again.
		if attempts > 1 {
			return replica.Result{}, raft.ErrOutcomeUnknown
		}
		// No earlier attempt reached a log, so it is safe to start over in a new session.
		c.current.CompareAndSwap(s, nil)
		cmd = bytes.Clone(cmd) // A log may still hold the old bytes, so SetNumber must not change them.
	}
}

// sendWithRetries sends a command, and retries for as long as its outcome is unknown. attempts
// counts only the attempts that may have reached a log.
//
// Once an attempt may have reached a log, only a result can settle the outcome. The error of a later
// attempt says nothing about the earlier attempt. So from then on, the only error that
// sendWithRetries returns is raft.ErrOutcomeUnknown.
func (c *Client) sendWithRetries(ctx context.Context, cmd []byte, send Send) (result replica.Result, attempts int, err error) {
	// The first retry usually follows a change of leader, for which send waits by itself. Later
	// retries pause, so that a lasting failure causes no busy loop.
	for wait := time.Duration(0); ; wait = retryPause {
		result, err = send(ctx, cmd)
		switch {
		case err == nil:
			return result, attempts + 1, nil
		case errors.Is(err, raft.ErrOutcomeUnknown):
			attempts++
		case attempts == 0:
			// The command is in no log, so the failure is definite.
			return result, 0, err
		case errors.Is(err, raft.ErrStopped):
			// The node is stopping, so it cannot retry.
			return result, attempts, raft.ErrOutcomeUnknown
		}
		hasTime := c.pause(ctx, wait)
		if !hasTime {
			return result, attempts, raft.ErrOutcomeUnknown
		}
	}
}

// isUnknownSession reports whether the state machine rejected a command because it does not have
// the command's session.
func isUnknownSession(r replica.Result) bool {
	result, err := kvstore.DecodeResult(r.Index, r.Value)
	return err == nil && result.Outcome == kvstore.UnknownSession
}

// currentSession returns the node's session, and opens a session if there is none. Only one request
// opens it, while the other requests wait. If that request fails, another request tries.
func (c *Client) currentSession(ctx context.Context, send Send) (*session, error) {
	if s := c.current.Load(); s != nil {
		return s, nil
	}
	// The requests do not queue. Under load, the first in a queue would always be about to time out,
	// so on a slow cluster no request would see its session open.
	err := c.poll(ctx, c.opening)
	if err != nil {
		return nil, err
	}
	defer c.opening.Release(1)
	if s := c.current.Load(); s != nil {
		return s, nil // Another request opened the session while this request waited.
	}
	opened, _, err := c.sendWithRetries(ctx, kvstore.OpenSession(), send)
	if errors.Is(err, raft.ErrOutcomeUnknown) {
		// The session may be open, but the write itself was never sent. So its failure is definite.
		return nil, raft.ErrNoLeader
	}
	if err != nil {
		return nil, err
	}
	s := &session{id: opened.Index, inFlight: semaphore.NewWeighted(kvstore.MaxSlots)}
	c.current.Store(s)
	return s, nil
}

// retryPause is how long a request waits before each retry but the first, and how often it polls.
const retryPause = 10 * time.Millisecond

// pause waits before a retry. It returns false if the request has run out of time.
func (c *Client) pause(ctx context.Context, wait time.Duration) bool {
	if c.Pause != nil {
		return c.Pause(ctx)
	}
	select {
	case <-time.After(wait):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// acquire takes one unit of a semaphore. If c.Pause is set, it polls instead of blocking.
func (c *Client) acquire(ctx context.Context, sem *semaphore.Weighted) error {
	if c.Pause == nil {
		return sem.Acquire(ctx, 1)
	}
	return c.poll(ctx, sem)
}

// poll takes one unit of a semaphore, without favoring the request that has waited longest.
func (c *Client) poll(ctx context.Context, sem *semaphore.Weighted) error {
	for !sem.TryAcquire(1) {
		hasTime := c.pause(ctx, retryPause)
		if !hasTime {
			return ctx.Err()
		}
	}
	return nil
}
