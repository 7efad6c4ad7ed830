package client_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

func lock(t *testing.T, c *client.Client, o client.LockOptions) *client.Lease {
	lease, err := c.Lock(t.Context(), "a/../job", o)
	require.NoError(t, err)
	return lease
}

func TestHoldersTakeTurnsWithRisingTokens(t *testing.T) {
	c := dial(t, newNode(t))
	var holders atomic.Int64
	var token atomic.Uint64
	var all errgroup.Group
	for range 8 {
		all.Go(func() error {
			lease, err := c.Lock(t.Context(), "job", client.LockOptions{Value: "the same for all"})
			if err != nil {
				return err
			}
			assert.Equal(t, int64(1), holders.Add(1))
			assert.Less(t, token.Swap(lease.Token()), lease.Token())
			_, err = c.Txn(t.Context(), lease.Check())
			holders.Add(-1)
			return errors.Join(err, lease.Release())
		})
	}
	assert.NoError(t, all.Wait())
}

func TestLockedErrorNamesTheHolder(t *testing.T) {
	c := dial(t, newNode(t))
	lock(t, c, client.LockOptions{Value: "web3"})
	_, tried := c.TryLock(t.Context(), "a/../job", client.LockOptions{Value: "web3"})
	_, waited := c.Lock(t.Context(), "a/../job", client.LockOptions{MaxWait: 50 * time.Millisecond})
	for _, err := range []error{tried, waited} {
		assert.IsType(t, &client.LockedError{}, err)
		assert.EqualError(t, err, `web3 holds the lock "a/../job"`)
	}
}

func TestMaxWaitDoesNotLimitTheLease(t *testing.T) {
	lease := lock(t, dial(t, newNode(t)), client.LockOptions{MaxWait: time.Millisecond})
	<-lease.Renewed()
	assert.NoError(t, lease.Context().Err())
}

func TestOverwrittenLeaseIsLostAndReleasesNothing(t *testing.T) {
	c := dial(t, newNode(t))
	lease := lock(t, c, client.LockOptions{Value: "same"})
	_, err := c.Txn(t.Context(), client.Set("a/../job", "same").WithTTL(time.Hour))
	require.NoError(t, err)
	<-lease.Context().Done()
	assert.Equal(t, client.ErrLeaseLost, context.Cause(lease.Context()))
	_, err = c.Txn(t.Context(), lease.Check())
	assert.ErrorIs(t, err, client.ErrConditionFailed)
	assert.NoError(t, lease.Release())
	assert.Equal(t, time.Hour, get(t, c, "a/../job").TTL)
}

// onRenewals applies faults to renewals, round-robin.
func onRenewals(faults ...fault) fault {
	var renewals atomic.Int64
	return func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if !r.URL.Query().Has("renew") {
			node.ServeHTTP(w, r)
			return
		}
		faults[int(renewals.Add(1)-1)%len(faults)](w, r, node)
	}
}

// lockBeforeFault injects the fault only once the lock is held, because Lock itself renews after a slow grant.
func lockBeforeFault(t *testing.T, node, key string, ttl time.Duration, f fault) *client.Lease {
	var held atomic.Bool
	defer held.Store(true)
	lease, err := dial(t, proxy(t, node, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if held.Load() {
			f(w, r, node)
		} else {
			pass(w, r, node)
		}
	})).Lock(t.Context(), key, client.LockOptions{TTL: ttl})
	require.NoError(t, err)
	return lease
}

func TestLeaseEndsBeforeAnotherClientHoldsTheLock(t *testing.T) {
	skipIfShort(t)
	node := newNode(t)
	cutOff := lockBeforeFault(t, node, "a/../job", 4*time.Second, onRenewals(freeze))
	lock(t, dial(t, node), client.LockOptions{})
	assert.Equal(t, client.ErrLeaseExpired, context.Cause(cutOff.Context()))
}

func TestLeaseSurvivesFaults(t *testing.T) {
	skipIfShort(t)
	node := newNode(t)
	const ttl = 6 * time.Second
	leases := map[string]*client.Lease{}
	for name, f := range map[string]fault{
		"slow link":      onRenewals(delayResponse(1200 * time.Millisecond)),
		"lost responses": onRenewals(loseResponse, freeze, pass),
		"rotated token":  onRenewals(respond(401, "unauthorized"), pass),
		"proxy's 404":    onRenewals(respond(404, ""), pass),
	} {
		leases[name] = lockBeforeFault(t, node, name, ttl, f)
	}
	time.Sleep(ttl * 3 / 2)
	for name, lease := range leases {
		assert.NoError(t, context.Cause(lease.Context()), name)
		assert.Equal(t, lease.Token(), get(t, dial(t, node), name).Index, name)
	}
}

func TestLeaseSurvivesAPartitionOfItsNode(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	cluster := dbdbtest.New(t, 3)
	leader := cluster.Leader()
	lease := lock(t, open(t, client.Config{Endpoints: []string{leader.Addr}}), client.LockOptions{TTL: 5 * time.Second})
	cluster.Partition(leader)
	time.Sleep(6 * time.Second)
	assert.NoError(t, context.Cause(lease.Context()))
}

func TestReplayedGrantDoesNotRestartTheLease(t *testing.T) {
	const ttl, delay = time.Hour, 300 * time.Millisecond
	c := dial(t, proxy(t, newNode(t), onWrites(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		defer time.Sleep(delay)
		loseResponse(w, r, node)
	}, pass)))
	lease, err := c.TryLock(t.Context(), "job", client.LockOptions{TTL: ttl, Value: "chosen"})
	require.NoError(t, err)
	assert.Less(t, lease.Remaining(), ttl-delay)
}

func TestGrantThatExpiredOnItsWayIsNotUsed(t *testing.T) {
	skipIfShort(t)
	node := newNode(t)
	direct, expired := dial(t, node), make(chan struct{})
	c := dial(t, proxy(t, node, onWrites(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		node.ServeHTTP(editHeader{w, func(http.Header) {
			_, err := direct.Lock(t.Context(), "job", client.LockOptions{Value: "successor"})
			assert.NoError(t, err)
			close(expired)
		}}, r)
	}, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		<-expired
		node.ServeHTTP(w, r)
	})))
	_, err := c.TryLock(t.Context(), "job", client.LockOptions{TTL: time.Second})
	assert.EqualError(t, err, `successor holds the lock "job"`)
}

func TestWithoutDeduplicationOnlyAGeneratedValueProvesOwnership(t *testing.T) {
	node := newNode(t)
	lossy := func() *client.Client {
		return dial(t, proxy(t, node, withoutDeduplication(onWrites(loseResponse, pass))))
	}
	lease, err := lossy().TryLock(t.Context(), "generated", client.LockOptions{})
	require.NoError(t, err)
	assert.Equal(t, get(t, dial(t, node), "generated").Index, lease.Token())
	_, err = lossy().TryLock(t.Context(), "chosen", client.LockOptions{Value: "web3"})
	assert.IsType(t, &client.LockedError{}, err)
}

func TestWaiterPollsIfNoNodeServesItsWatch(t *testing.T) {
	node := newNode(t)
	first := lock(t, dial(t, node), client.LockOptions{})
	lock(t, dial(t, proxy(t, node, withoutQueues(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Query().Has("watch") {
			_ = first.Release()
			respond(429, "busy")(w, r, node)
			return
		}
		node.ServeHTTP(w, r)
	}))), client.LockOptions{})
}

func TestAnotherProgramCannotRenewALease(t *testing.T) {
	skipIfShort(t)
	node := newNode(t)
	misled := lockBeforeFault(t, node, "a/../job", 4*time.Second, onRenewals(respond(200, "")))
	lock(t, dial(t, node), client.LockOptions{})
	assert.Equal(t, client.ErrLeaseExpired, context.Cause(misled.Context()))
}
