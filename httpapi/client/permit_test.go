package client_test

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests which calls need a permit to be in flight, and what a call does while all permits are taken.
//
// A permit is one unit of the client's limit on concurrent calls. Writes, reads and Lock calls have separate permits.
// Renewals, registrations and watches need none, so that a burst of other calls cannot hold them up.

// maxCalls is the default number of permits for each kind of call.
const maxCalls = 128

// saturated returns a client whose write permits are all held by requests that hang for d. The client abandons a silent
// request after 15 s, so d must not be longer. The client's RetryTimeout is 5 s. A Get of the key "slow" hangs too.
func saturated(t *testing.T, node endpoint, d time.Duration) *client.Client {
	cfg := client.Config{FixedEndpoints: true, RetryTimeout: 5 * time.Second}
	c := open(cfg, proxy(t, node, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path == "/slow" || r.URL.Query().Get("key") == "slow" {
			<-r.Context().Done()
			return
		}
		node.ServeHTTP(w, r)
	}))
	ctx := expiringAfter(t, d)
	for range maxCalls {
		go func() { _, _ = c.Do(ctx, client.Request{Method: http.MethodPost, Path: "/slow"}) }()
	}
	time.Sleep(10 * latency) // Each of these writes first makes a read, and only then takes its write permit.
	return c
}

func TestBurstSharesFewConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, board := dialSwitched(newNode(t))
		// A lease's renewals need no permit, but calls under the lease's context must not inherit that exemption.
		ctx := lock(t, c, client.LockOptions{}).Context()

		var calls sync.WaitGroup
		for k := range 4 * maxCalls {
			calls.Go(func() {
				err := c.Update(ctx, func(tx *client.Tx) error {
					_, _ = tx.Get(fmt.Sprint(k))
					tx.Set(fmt.Sprint(k), "1")
					return nil
				})

				assert.NoError(t, err)
			})
		}
		calls.Wait()

		assert.LessOrEqual(t, len(board.opened()), 2*maxCalls, "reads and writes may each use maxCalls connections")
	})
}

func TestWriteWithoutAPermitFailsDefinitely(t *testing.T) {
	for reason, after := range map[error]time.Duration{
		context.DeadlineExceeded: time.Second,
		client.ErrClosed:         time.Second,
		client.ErrUnavailable:    5 * time.Second, // the client's RetryTimeout
	} {
		synctest.Test(t, func(t *testing.T) {
			c := saturated(t, newNode(t), 15*time.Second)
			ctx := t.Context()
			switch reason {
			case context.DeadlineExceeded:
				ctx = expiringAfter(t, after)
			case client.ErrClosed:
				time.AfterFunc(after, c.Close)
			}

			begin := time.Now()
			_, err := c.Set(ctx, "x", "1")

			assertAbout(t, after, time.Since(begin))
			assert.ErrorIs(t, err, reason)
			assert.ErrorIs(t, err, client.ErrUnavailable)
			assert.NotErrorIs(t, err, client.ErrOutcomeUnknown)
		})
	}
}

// A permit becomes free about 200 ms before the deadline. A write that began so late would risk being cut off with an
// unknown outcome, so a call accepts no permit in the last quarter of its time, or the last second if that is shorter.
func TestWaitingWriteDoesNotBeginJustBeforeItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := saturated(t, newNode(t), 2*time.Second)

		_, err := c.Set(expiringAfter(t, 2200*time.Millisecond), "x", "1")

		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.ErrorIs(t, err, client.ErrUnavailable)
	})
}

// A permit becomes free with about a third of the write's time left.
func TestWaitingWriteBeginsWhileItHasTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := saturated(t, newNode(t), 2*time.Second)

		_, err := c.Set(expiringAfter(t, 3*time.Second), "x", "1")

		assert.NoError(t, err)
	})
}

func TestLockWithoutAPermitReportsAnOutageUnlessItIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent := proxy(t, newNode(t), freeze)
		c := dial(silent)
		for k := range maxCalls {
			go func() { _, _ = c.Lock(t.Context(), fmt.Sprint(k), client.LockOptions{}) }()
		}
		synctest.Wait()

		_, err := c.Lock(expiringAfter(t, 100*time.Millisecond), "job", client.LockOptions{})
		assert.ErrorIs(t, err, client.ErrUnavailable)

		_, err = c.Lock(canceledAfter(t, 100*time.Millisecond), "job", client.LockOptions{})
		assert.Equal(t, context.Canceled, err)
	})
}

func TestWaitForAPermitCountsTowardRetryTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy := proxy(t, newNode(t), onWrites(respond(429, "busy")))
		c := saturated(t, busy, 4*time.Second)

		begin := time.Now()
		_, err := c.Set(t.Context(), "x", "1")

		assert.EqualError(t, err, "injected", "want the detail of the proxy's 429")
		assert.Less(t, time.Since(begin), 6*time.Second, "the RetryTimeout of 5 s must include the wait of 4 s")
	})
}

func TestBurstOfLocksSharesFewConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, board := dialSwitched(newNode(t))

		var calls sync.WaitGroup
		for k := range 3 * maxCalls {
			calls.Go(func() {
				_, err := c.Lock(t.Context(), fmt.Sprint(k), client.LockOptions{})
				assert.NoError(t, err)
			})
		}
		calls.Wait()

		assert.LessOrEqual(t, len(board.opened()), maxCalls)
	})
}

func TestLockWaitersHoldNoPermit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		for range maxCalls + 1 {
			go func() { _, _ = c.Lock(t.Context(), "contended", client.LockOptions{}) }()
		}
		time.Sleep(time.Second)

		_, err := c.Lock(t.Context(), lockKey, client.LockOptions{MaxWait: time.Second})

		assert.NoError(t, err, "the waiters for another lock hold all permits")
	})
}

func TestOtherCallsDoNotDelayALock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := saturated(t, newNode(t), 15*time.Second)

		// The client can take a lock, and renew it beyond its TTL.
		lease := lock(t, c, client.LockOptions{TTL: 2 * time.Second})
		time.Sleep(3 * time.Second)
		require.NoError(t, context.Cause(lease.Context()))

		// The client can also release the lock, and wait for it.
		time.AfterFunc(time.Second, func() { assert.NoError(t, lease.Release()) })
		hasWaited := false
		lock(t, c, client.LockOptions{MaxWait: 2 * time.Second, OnWait: func(client.Entry) { hasWaited = true }})
		assert.True(t, hasWaited)
	})
}

func TestRegistrationAndWatchNeedNoPermit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := saturated(t, newNode(t), 15*time.Second)
		// A watch is a read, so hanging requests must hold all read permits too.
		for range maxCalls {
			go func() { _, _ = c.Get(t.Context(), "slow") }()
		}
		synctest.Wait()
		ctx := expiringAfter(t, time.Second)

		go func() { _ = c.Register(ctx, "x", "1", client.RegisterOptions{}) }()

		// The watch yields an error unless it sees the registered key before ctx ends.
		for batch, err := range c.Watch(ctx, "x") {
			require.NoError(t, err)
			if len(batch.Events) > 0 {
				break
			}
		}
	})
}
