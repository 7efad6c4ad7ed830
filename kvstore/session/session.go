// Package session retries writes across leader changes and ensures that each is applied at most once.
//
// When a leader fails, the outcome of in-flight writes is unknown. Client.Write resends them to the
// next leader until it has their results, and the state machine deduplicates them by sequence number
// (kvstore/sessions.go). In the paper (§8) clients do this; here the node that serves them does.
package session

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/replica"

	"golang.org/x/sync/semaphore"
)

// Send puts a command into the leader's log, and returns its result. The error is
// raft.ErrOutcomeUnknown if the command may be in a log. After any other error it is in none,
// and never will be.
type Send func(ctx context.Context, cmd []byte) (replica.Result, error)

// Client writes for one node.
type Client struct {
	// Pause lets a request wait for a moment, and reports whether it has more time. Set it only
	// where requests share one goroutine, as in a simulation: then none of them may block.
	Pause func(ctx context.Context) bool

	current atomic.Pointer[session] // nil if there is none
	opening *semaphore.Weighted     // one: a request that opens a session
}

// NewClient returns a Client without a session. The first write opens one.
func NewClient() *Client { return &Client{opening: semaphore.NewWeighted(1)} }

// Write carries out a command of kvstore.Encode that has no number. Its errors are those of Send.
// It keeps cmd and changes it.
func (c *Client) Write(ctx context.Context, cmd []byte, send Send) (replica.Result, error) {
	for {
		// All requests share a session.
		s, err := c.session(ctx, send)
		if err != nil {
			return replica.Result{}, err
		}
		// Each request has a slot for itself, and a number that was never used there.
		if err := c.acquire(ctx, s.room); err != nil {
			return replica.Result{}, err
		}
		slot := s.take()
		kvstore.SetNumber(cmd, s.id, slot.place, slot.seq)
		// The same bytes are sent until there is a result, or no more time.
		result, attempts, err := c.repeat(ctx, cmd, send)
		s.release(slot)
		// A result is final. It may be that of an earlier attempt.
		if err != nil || !isUnknown(result) {
			return result, err
		}
		// The state machines have forgotten the session. An earlier attempt may have worked.
		if attempts > 1 {
			return replica.Result{}, raft.ErrOutcomeUnknown
		}
		// This was the only one, and it changed nothing. Another session, another number.
		c.current.CompareAndSwap(s, nil)
		cmd = bytes.Clone(cmd) // the log keeps the old one
	}
}

// pauseTime is how long a request waits before it is sent again.
const pauseTime = 10 * time.Millisecond

func (c *Client) pause(ctx context.Context) bool {
	if c.Pause != nil {
		return c.Pause(ctx)
	}
	select {
	case <-time.After(pauseTime):
		return true
	case <-ctx.Done():
		return false
	}
}

// acquire waits for one of several places.
func (c *Client) acquire(ctx context.Context, places *semaphore.Weighted) error {
	if c.Pause == nil {
		return places.Acquire(ctx, 1)
	}
	for !places.TryAcquire(1) {
		if !c.Pause(ctx) {
			return ctx.Err()
		}
	}
	return nil
}

// repeat sends a command until it has a result. An attempt counts if the command may be in a log.
// If one counts and there is no result, the outcome is unknown, whatever the last attempt says.
func (c *Client) repeat(ctx context.Context, cmd []byte, send Send) (result replica.Result, attempts int, err error) {
	for {
		result, err = send(ctx, cmd)
		switch {
		case err == nil:
			return result, attempts + 1, nil
		case errors.Is(err, raft.ErrOutcomeUnknown):
			attempts++
		case attempts == 0:
			return result, 0, err
		case errors.Is(err, raft.ErrStopped): // there is no next attempt
			return result, attempts, raft.ErrOutcomeUnknown
		}
		if !c.pause(ctx) {
			return result, attempts, raft.ErrOutcomeUnknown
		}
	}
}

func isUnknown(r replica.Result) bool {
	result, err := kvstore.DecodeResult(r.Index, r.Value)
	return err == nil && result.Outcome == kvstore.UnknownSession
}

// session returns the current session. If there is none, one request opens it, and the others
// wait. If that one gives up, another one goes on.
func (c *Client) session(ctx context.Context, send Send) (*session, error) {
	if s := c.current.Load(); s != nil {
		return s, nil
	}
	if err := c.acquire(ctx, c.opening); err != nil {
		return nil, err
	}
	defer c.opening.Release(1)
	if s := c.current.Load(); s != nil {
		return s, nil
	}
	opened, _, err := c.repeat(ctx, kvstore.OpenSession(), send)
	if errors.Is(err, raft.ErrOutcomeUnknown) {
		return nil, raft.ErrNoLeader // whether the session is open or not, nothing was written
	}
	if err != nil {
		return nil, err
	}
	s := &session{id: opened.Index, room: semaphore.NewWeighted(kvstore.MaxSlots)}
	c.current.Store(s)
	return s, nil
}

// session is one that the state machines know, unless they have forgotten it.
type session struct {
	id   raft.Index
	room *semaphore.Weighted // for requests

	mu   sync.Mutex
	free []slot // those that were used, the last one at the end
	used int    // how many there are
}

// slot is the place of one request at a time. The next one has the number seq.
type slot struct {
	place int
	seq   uint64
}

// take returns a free slot, the last used one if possible: the state machines remember each slot
// that was ever used. The caller has a place in room.
func (s *session) take() slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.free); n > 0 {
		next := s.free[n-1]
		s.free = s.free[:n-1]
		return next
	}
	s.used++
	return slot{place: s.used - 1, seq: 1}
}

// release frees a slot. Its number is used up, even if the request got no answer: it may still be
// in a log, and would be taken for the next one.
func (s *session) release(used slot) {
	s.mu.Lock()
	s.free = append(s.free, slot{used.place, used.seq + 1})
	s.mu.Unlock()
	s.room.Release(1)
}
