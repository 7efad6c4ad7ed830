package client_test

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

// This file tests how Lock and TryLock take a lock. A grant is the response to the write that creates the lock's key.

// lockKey has a ".." segment, so the tests fail if the client puts the key into a URL's path without escaping it.
const lockKey = "a/../job"

// lock waits for the lock on lockKey, and fails the test if Lock returns an error.
func lock(t *testing.T, c *client.Client, o client.LockOptions) *client.Lease {
	t.Helper()
	lease, err := c.Lock(t.Context(), lockKey, o)
	require.NoError(t, err)
	return lease
}

func TestHoldersTakeTurnsWithRisingTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		var holders atomic.Int64
		var token atomic.Uint64

		var all errgroup.Group
		for range 8 {
			all.Go(func() error {
				lease, err := c.Lock(t.Context(), "job", client.LockOptions{Value: "the same for all"})
				if err != nil {
					return err
				}
				holdersNow := holders.Add(1)
				previousToken := token.Swap(lease.Token())
				assert.Equal(t, int64(1), holdersNow, "several callers hold the lock at once")
				assert.Less(t, previousToken, lease.Token())
				_, err = c.Txn(t.Context(), lease.Check())
				holders.Add(-1)
				return errors.Join(err, lease.Release())
			})
		}

		assert.NoError(t, all.Wait())
	})
}

func TestLockedErrorNamesTheHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		lock(t, c, client.LockOptions{Value: "web3"})

		_, tried := c.TryLock(t.Context(), lockKey, client.LockOptions{Value: "web3"})
		_, waited := c.Lock(t.Context(), lockKey, client.LockOptions{MaxWait: 50 * time.Millisecond})

		for _, err := range []error{tried, waited} {
			assert.IsType(t, &client.LockedError{}, err)
			assert.EqualError(t, err, `web3 holds the lock "a/../job"`)
		}
	})
}

func TestLockSaysThatAKeyHasNoTTL(t *testing.T) {
	const want = `the key "balance" has no TTL`
	for name, cluster := range map[string]fault{"with queues": pass, "without queues": withoutQueues(pass)} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := dialThrough(t, cluster)
				index := set(t, c, "balance", "100")
				data := client.Entry{Key: "balance", Value: "100", Index: index}

				_, tried := c.TryLock(t.Context(), "balance", client.LockOptions{})
				_, waited := c.Lock(t.Context(), "balance", client.LockOptions{MaxWait: time.Second})

				for _, err := range []error{tried, waited} {
					assert.Equal(t, &client.LockedError{Holder: data}, err)
					assert.ErrorContains(t, err, want)
				}
			})
		})
	}
}

func TestMaxWaitDoesNotLimitTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lease := lock(t, dial(newNode(t)), client.LockOptions{MaxWait: time.Millisecond})

		<-lease.Renewed()

		assert.NoError(t, lease.Context().Err())
	})
}

// The TTL starts with the first attempt, whose response is lost. The retry only replays that attempt's result.
func TestReplayedGrantDoesNotRestartTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ttl, delay = time.Hour, 300 * time.Millisecond
		c := dialThrough(t, onWrites(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			defer time.Sleep(delay) // The sleep is deferred because loseResponse does not return.
			loseResponse(w, r, node)
		}, pass))

		lease, err := c.TryLock(t.Context(), "job", client.LockOptions{TTL: ttl, Value: "chosen"})

		require.NoError(t, err)
		assert.Less(t, lease.Remaining(), ttl-delay)
	})
}

func TestGrantThatExpiredOnItsWayIsNotUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		direct := dial(node)
		expired := make(chan struct{})
		// The proxy holds back the grant and all retries until the key has expired, and a successor has the lock.
		holdGrant := editingHeader(func(http.Header) {
			_, err := direct.Lock(t.Context(), "job", client.LockOptions{Value: "successor"})
			assert.NoError(t, err)
			close(expired)
		})
		holdRetry := func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			<-expired
			node.ServeHTTP(w, r)
		}
		c := dial(proxy(t, node, onWrites(holdGrant, holdRetry)))

		_, err := c.TryLock(t.Context(), "job", client.LockOptions{TTL: time.Second})

		assert.EqualError(t, err, `successor holds the lock "job"`)
	})
}

// The first attempt creates the key, but its response is lost, so the retry finds the key taken. The client recognizes
// a random value that it generated. A value that the caller chose could also be another client's.
func TestWithoutDeduplicationOnlyAGeneratedValueProvesOwnership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		lossy := func() *client.Client {
			return dial(proxy(t, node, withoutDeduplication(onWrites(loseResponse, pass))))
		}

		lease, err := lossy().TryLock(t.Context(), "generated", client.LockOptions{})
		require.NoError(t, err)
		assert.Equal(t, get(t, dial(node), "generated").Index, lease.Token())

		_, err = lossy().TryLock(t.Context(), "chosen", client.LockOptions{Value: "web3"})
		assert.IsType(t, &client.LockedError{}, err)
	})
}

func TestWaiterPollsIfNoNodeServesItsWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		first := lock(t, dial(node), client.LockOptions{})
		// The holder releases the lock just as the waiter's watch is rejected, so only polling can find it free.
		rejectWatches := func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if r.URL.Query().Has("watch") {
				_ = first.Release()
				respond(429, "busy")(w, r, node)
				return
			}
			node.ServeHTTP(w, r)
		}
		c := dial(proxy(t, node, withoutQueues(rejectWatches)))

		_, err := c.Lock(t.Context(), lockKey, client.LockOptions{})

		assert.NoError(t, err)
	})
}
