package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"time"
)

// pollTimeout is a second longer than a node waits for a turn. A waiter that gives up on a frozen node
// then reaches the next one before it loses its place.
const pollTimeout = 4 * time.Second

// waiter is a client's place in the leader's queue for a lock.
type waiter struct {
	client  *Client
	key, id string
	onWait  func(holder Entry)
	holder  uint64 // the index last reported to onWait
}

// awaitTurn returns nil when the lock is free and all earlier waiters have been served, and a *LockedError if
// waiting ends first. The error matches ErrRejected if the cluster has no queues.
func (w *waiter) awaitTurn(ctx, waiting context.Context) error {
	for {
		// This request fails over, and keeps the waiter's place after an error below.
		turn, err := w.poll(ctx, &call{hedged: true}, "false")
		if turn || err != nil {
			return err
		}
		for !turn && err == nil && waiting.Err() == nil {
			w.report(waiting)
			polling, cancel := context.WithTimeout(waiting, pollTimeout)
			turn, err = w.poll(polling, &call{retryTimeout: hedgeDelay}, "true")
			cancel()
		}
		if turn {
			return nil
		}
		if !sleep(waiting, minBackoff) {
			return w.giveUp(ctx)
		}
	}
}

func (w *waiter) poll(ctx context.Context, c *call, wait string) (turn bool, err error) {
	query := url.Values{"key": {w.key}, "waiter": {w.id}, "wait": {wait}}
	c.Request = Request{Method: http.MethodPost, Path: "/v1/queue?" + query.Encode()}
	a, err := w.client.run(ctx, c)
	if err != nil {
		return false, err
	}
	var reply struct{ Turn *bool }
	if json.Unmarshal(a.response.Body, &reply) != nil || reply.Turn == nil {
		return false, responseError(a.response)
	}
	return *reply.Turn, nil
}

// report calls onWait if the lock has a new holder.
func (w *waiter) report(ctx context.Context) {
	if w.onWait == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second) // the waiter must poll again in time
	defer cancel()
	if holder, err := w.client.Get(ctx, w.key); err == nil && holder.Index != w.holder {
		w.holder = holder.Index
		w.onWait(holder)
	}
}

func (w *waiter) giveUp(ctx context.Context) error {
	holder, err := w.client.Get(ctx, w.key)
	if errors.Is(err, ErrNotFound) { // it is another waiter's turn
		holder, err = Entry{Key: w.key}, nil
	}
	return cmp.Or[error](ctx.Err(), err, &LockedError{holder})
}

// awaitRelease is how a waiter waits if the cluster has no queues. It returns once the key has been deleted,
// or soon if no node serves the watch: its caller then polls.
func (w *waiter) awaitRelease(ctx context.Context, holder Entry) {
	if w.onWait != nil {
		w.onWait(holder)
	}
	for batch, err := range w.client.watch(ctx, "/v1/kv?watch=true&values=false&prefix="+url.QueryEscape(w.key), time.Second) {
		if err != nil {
			sleep(ctx, maxBackoff)
			return
		}
		exists := !batch.Reset
		for _, e := range batch.Events {
			if e.Key == w.key {
				exists = !e.Deleted
			}
		}
		if !exists {
			return
		}
	}
}
