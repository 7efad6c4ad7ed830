package client_test

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests a held lock: how renewals extend its lease, and when and why the lease's context ends.
//
// The default TTL is 10 s. The client renews a lease ten times per TTL, and at least once per second. A lease is lost
// if its key is deleted or overwritten. It expires if no renewal succeeds for 90% of the TTL.

// onRenewals applies faults to renewals, round-robin.
func onRenewals(faults ...fault) fault {
	var renewals atomic.Int64
	return func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if !r.URL.Query().Has("renew") {
			node.ServeHTTP(w, r)
			return
		}
		earlier := int(renewals.Add(1)) - 1
		handle := faults[earlier%len(faults)]
		handle(w, r, node)
	}
}

func TestOverwrittenLeaseIsLostAndReleasesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		lease := lock(t, c, client.LockOptions{Value: "same"})

		txn(t, c, client.Set(lockKey, "same").WithTTL(time.Hour))
		<-lease.Context().Done()

		assert.Equal(t, client.ErrLeaseLost, context.Cause(lease.Context()))
		_, err := c.Txn(t.Context(), lease.Check())
		assert.ErrorIs(t, err, client.ErrConditionFailed)

		err = lease.Release()

		assert.NoError(t, err)
		assert.Equal(t, time.Hour, get(t, c, lockKey).TTL, "Release must leave the new key alone")
	})
}

func TestLeaseEndsBeforeAnotherClientHoldsTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		holder := dial(node)
		lease := lock(t, holder, client.LockOptions{})

		node.cluster.CutOff(holder)
		lock(t, dial(node), client.LockOptions{}) // This call returns once the holder's key has expired.

		assert.Equal(t, client.ErrLeaseExpired, context.Cause(lease.Context()))
	})
}

// lockAndCancel takes the lock in Go's usual way, which ends the context as soon as Lock has returned.
func lockAndCancel(t *testing.T, c *client.Client) *client.Lease {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	lease, err := c.Lock(ctx, lockKey, client.LockOptions{})
	require.NoError(t, err)
	return lease
}

func TestLockOutlastsItsContextUntilRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		rival := dial(node)
		lease := lockAndCancel(t, dial(node))
		assert.Equal(t, context.Canceled, lease.Context().Err())

		_, err := rival.Lock(t.Context(), lockKey, client.LockOptions{MaxWait: time.Minute})

		assert.IsType(t, &client.LockedError{}, err)
		require.NoError(t, lease.Release())
		requireAbsent(t, rival, lockKey)
	})
}

func TestRenewalsThatOutlastTheContextEnd(t *testing.T) {
	for name, end := range map[string]func(*testing.T, *client.Client, *client.Lease){
		"Release": func(t *testing.T, _ *client.Client, l *client.Lease) { require.NoError(t, l.Release()) },
		"Close":   func(_ *testing.T, c *client.Client, _ *client.Lease) { c.Close() },
		"loss":    func(t *testing.T, c *client.Client, _ *client.Lease) { set(t, c, lockKey, "another holder") },
	} {
		runInVirtualTime(t, name, func(t *testing.T) {
			var renewals atomic.Int64
			c := dialThrough(t, onRenewals(editingHeader(func(http.Header) { renewals.Add(1) })))
			lease := lockAndCancel(t, c)
			time.Sleep(2 * time.Second)
			require.NotZero(t, renewals.Load())

			end(t, c, lease)
			time.Sleep(2 * time.Second) // Only the next renewal notices a loss.
			renewals.Store(0)
			time.Sleep(time.Minute)

			assert.Zero(t, renewals.Load())
		})
	}
}

func TestCloseEndsTheContextOfALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		lease := lock(t, c, client.LockOptions{})

		c.Close()
		<-lease.Context().Done()

		assert.Equal(t, client.ErrClosed, context.Cause(lease.Context()))
	})
}

func TestLeaseSurvivesFaults(t *testing.T) {
	const ttl = 6 * time.Second
	for name, faults := range map[string][]fault{
		"slow link":      {delayResponse(1200 * time.Millisecond)},
		"lost responses": {loseResponse, freeze, pass},
		"rotated token":  {respond(401, "unauthorized"), pass},
		"proxy's 404":    {respond(404, ""), pass},
	} {
		runInVirtualTime(t, name, func(t *testing.T) {
			node := newNode(t)
			c := dial(proxy(t, node, onRenewals(faults...)))
			lease := lock(t, c, client.LockOptions{TTL: ttl})

			time.Sleep(10 * ttl)

			assert.NoError(t, context.Cause(lease.Context()))
			assert.Equal(t, lease.Token(), get(t, dial(node), lockKey).Index)
		})
	}
}

func TestLeaseSurvivesAPartitionOfItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := dbdbtest.NewVirtual(t, 3)
		leader := cluster.Leader()
		c := open(client.Config{}, endpointOf(cluster, leader))
		lease := lock(t, c, client.LockOptions{TTL: 5 * time.Second})

		cluster.Partition(leader)
		time.Sleep(30 * time.Second)

		assert.NoError(t, context.Cause(lease.Context()))
	})
}

// A node answers a renewal with 204, so a 200 must come from another program.
func TestAnotherProgramCannotRenewALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		c := dial(proxy(t, node, onRenewals(respond(200, ""))))
		misled := lock(t, c, client.LockOptions{})

		lock(t, dial(node), client.LockOptions{}) // This call returns once the first key has expired.

		assert.Equal(t, client.ErrLeaseExpired, context.Cause(misled.Context()))
	})
}

// The leader restarts the TTL at some point between the request and the response. The client must assume the earliest.
func TestRenewalCountsFromItsRequest(t *testing.T) {
	const ttl, delay = 10 * time.Second, 300 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onRenewals(delayResponse(delay)))
		lease := lock(t, c, client.LockOptions{TTL: ttl})

		<-lease.Renewed()

		assertAbout(t, ttl-delay, lease.Remaining())
	})
}

func TestRejectedRenewalDoesNotExtendTheLease(t *testing.T) {
	const ttl = 10 * time.Second
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onRenewals(respond(401, "unauthorized")))
		lease := lock(t, c, client.LockOptions{TTL: ttl})

		time.Sleep(ttl / 2)

		assertAbout(t, ttl/2, lease.Remaining())
	})
}

// The holder needs time to stop its work before another client can take the lock.
func TestLeaseEndsWithATenthOfItsTTLLeft(t *testing.T) {
	const ttl = 10 * time.Second
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onRenewals(freeze))
		lease := lock(t, c, client.LockOptions{TTL: ttl})

		<-lease.Context().Done()

		assert.Equal(t, ttl/10, lease.Remaining())
	})
}

func TestDeletedLeaseIsLostAtTheNextRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		lease, err := c.Lock(t.Context(), "job", client.LockOptions{TTL: time.Hour})
		require.NoError(t, err)

		_, err = c.Delete(t.Context(), "job")
		require.NoError(t, err)
		time.Sleep(time.Second + latency) // The client renews at least once per second.

		assert.Equal(t, client.ErrLeaseLost, context.Cause(lease.Context()))
	})
}

// The next holder may start as soon as the key is deleted, which is before Release returns.
func TestReleaseEndsTheLeaseBeforeItDeletesTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onWrites(pass, delayResponse(100*time.Millisecond)))
		lease, err := c.Lock(t.Context(), "job", client.LockOptions{})
		require.NoError(t, err)

		released := make(chan error, 1)
		go func() { released <- lease.Release() }()
		time.Sleep(latency)

		requireAbsent(t, c, "job")
		require.Empty(t, released, "Release must still be waiting for its response")
		assert.Error(t, lease.Context().Err())
		assert.NoError(t, <-released)
	})
}

// The grant, which is the response to the write that creates the key, uses up a third of the TTL on its way.
func TestSlowGrantIsRenewedBeforeLockReturns(t *testing.T) {
	const ttl = 10 * time.Second
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onWrites(delayResponse(ttl/3)))

		lease := lock(t, c, client.LockOptions{TTL: ttl})

		assertAbout(t, ttl, lease.Remaining())
	})
}

func TestExpiredLeaseReportsItsRejectedRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onRenewals(respond(403, "permission_denied")))
		lease := lock(t, c, client.LockOptions{})

		<-lease.Context().Done()

		cause := context.Cause(lease.Context())
		assert.ErrorIs(t, cause, client.ErrLeaseExpired)
		assert.ErrorIs(t, cause, client.ErrRejected)
		assert.EqualError(t, cause, "lease expired: its last renewal was rejected: injected")
		assert.ErrorIs(t, lease.RenewalError(), client.ErrRejected)
	})
}

func TestLeaseWithoutItsKeyHasNoTimeRemaining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		released := lock(t, c, client.LockOptions{})
		require.NoError(t, released.Release())
		assert.Zero(t, released.Remaining())

		lost := lock(t, c, client.LockOptions{})
		set(t, c, lockKey, "another holder")
		<-lost.Context().Done()
		assert.Zero(t, lost.Remaining())
	})
}

// The response to the first renewal arrives at the very instant at which the lease is due to end.
func TestRenewalAtTheLastMomentSavesTheLeaseOrDoesNotCount(t *testing.T) {
	const ttl, margin = 10 * time.Second, time.Second
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		for range 50 { // Go's scheduler decides whether the renewal or the expiry comes first.
			var due atomic.Pointer[time.Time]
			c := open(client.Config{FixedEndpoints: true, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := node.cluster.Dial(ctx, addr)
				return heldConn{conn, &due}, err
			}}, node)
			lease := lock(t, c, client.LockOptions{TTL: ttl})

			end := time.Now().Add(lease.Remaining() - margin)
			due.Store(&end)
			synctest.Sleep(time.Until(end))

			isAlive := lease.Context().Err() == nil
			isExtended := lease.Remaining() > margin
			require.Equal(t, isAlive, isExtended, "the lease's context and Remaining disagree about the renewal")
			require.NoError(t, lease.Release())
			c.Close()
		}
	})
}

// heldConn returns no data before a given time.
type heldConn struct {
	net.Conn
	until *atomic.Pointer[time.Time]
}

func (c heldConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if until := c.until.Load(); until != nil {
		time.Sleep(time.Until(*until))
	}
	return n, err
}
