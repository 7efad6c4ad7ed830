package client_test

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests calls whose context ends: which error they return, and whether the client then avoids the node.

func expiringAfter(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func canceledAfter(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(d, cancel)
	return ctx
}

func TestInterruptedLockReturnsTheErrorOfItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		_, err := c.Lock(t.Context(), "job", client.LockOptions{})
		require.NoError(t, err)

		_, err = c.Lock(expiringAfter(t, time.Second), "job", client.LockOptions{})
		assert.Equal(t, context.DeadlineExceeded, err, "the deadline passed while Lock waited for the holder")

		_, err = c.Lock(canceledAfter(t, time.Nanosecond), "job", client.LockOptions{})
		assert.Equal(t, context.Canceled, err, "Lock was canceled during its first request")

		_, err = c.TryLock(expiringAfter(t, 0), "job", client.LockOptions{})
		assert.Equal(t, context.DeadlineExceeded, err, "the deadline passed before TryLock began")
	})
}

func TestCallThatEndsBeforeItsFirstAttemptBlamesNoNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))

		_, err := c.Set(expiringAfter(t, 0), "x", "1")

		assert.EqualError(t, err, "the request was not sent: context deadline exceeded")
	})
}

func TestCanceledCallWithoutEffectBlamesNoNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)

		_, err := dial(node).Set(canceledAfter(t, time.Nanosecond), "x", "1")

		assert.EqualError(t, err, "stopped waiting for "+node.addr+" (context canceled)")
	})
}

// A missed deadline makes the client try another node first, or a caller with short deadlines would never leave a
// frozen node. The other ways in which a caller ends a call say nothing about the node.
func TestOnlyAMissedDeadlineCountsAgainstANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		first := proxy(t, node, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if r.URL.Query().Get("key") == "slow" {
				<-r.Context().Done()
				return
			}
			node.ServeHTTP(w, r)
		})
		c := dial(first, node)
		// preferred returns the address that the client tries first.
		preferred := func() string {
			resp, err := c.Do(t.Context(), client.Request{Path: "/healthz"})
			require.NoError(t, err)
			return resp.Node
		}

		_, _ = c.Get(canceledAfter(t, 100*time.Millisecond), "slow")
		require.Equal(t, first.addr, preferred(), "a canceled call made the client leave its node")

		_, _ = c.Get(expiringAfter(t, 0), "x")
		require.Equal(t, first.addr, preferred(), "a call that was never sent made the client leave its node")

		for range 2 { // The first call takes the lock, and the second call waits in vain.
			_, _ = c.Lock(t.Context(), "job", client.LockOptions{MaxWait: time.Second})
		}
		require.Equal(t, first.addr, preferred(), "the end of MaxWait made the client leave its node")

		_, _ = c.Get(expiringAfter(t, 100*time.Millisecond), "slow")
		assert.Equal(t, node.addr, preferred(), "a missed deadline must make the client leave its node")
	})
}
