package client_test

import (
	"context"
	"math"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"
	"dbdb/kvstore"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

// This file tests how Lock waits for another holder: in the leader's queue, or with a watch if a proxy blocks the queue.
//
// The leader gives one waiter at a time its turn to create the lock's key, in the order of arrival. A waiter learns of
// its turn through a long poll, which is a request that the node holds open.

// startWaiter returns once a new goroutine in the group all has joined the lock's queue. When that waiter gets the
// lock, it sends its ID to turns and releases the lock.
func startWaiter(ctx context.Context, all *errgroup.Group, c *client.Client, id int, turns chan<- int) {
	waiting, joined := context.WithCancel(ctx)
	all.Go(func() error {
		defer joined()
		lease, err := c.Lock(ctx, lockKey, client.LockOptions{OnWait: func(client.Entry) { joined() }})
		if err != nil {
			return err
		}
		turns <- id
		return lease.Release()
	})
	<-waiting.Done()
}

func TestWaitersAreServedInOrderWithTwoLogEntriesEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const waiters = 30
		cluster := dbdbtest.NewVirtual(t, 3)
		var clients []*client.Client
		for _, node := range endpointsOf(cluster) {
			c := dial(node)
			set(t, c, "session", "opened") // A node's first write opens its session, which costs a log entry.
			clients = append(clients, c)
		}
		first := lock(t, clients[0], client.LockOptions{})
		var all errgroup.Group
		turns := make(chan int, waiters)
		for k := range waiters {
			startWaiter(t.Context(), &all, clients[k%3], k, turns)
		}

		require.NoError(t, first.Release())
		require.NoError(t, all.Wait())

		for k := range waiters {
			assert.Equal(t, k, <-turns)
		}
		end := set(t, clients[0], "end", "")
		// Each waiter takes and releases the lock. The other two entries are the first release and the write of "end".
		assert.EqualValues(t, 2*waiters+2, end-first.Token())
	})
}

func TestDistantWaiterIsNotOvertaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		near, far := dial(node), dial(proxy(t, node, delayResponse(50*time.Millisecond)))
		first := lock(t, near, client.LockOptions{})
		var all errgroup.Group
		turns := make(chan int, 2)
		startWaiter(t.Context(), &all, far, 1, turns)

		require.NoError(t, first.Release())
		lease := lock(t, near, client.LockOptions{})
		require.NoError(t, lease.Release())

		assert.Len(t, turns, 1, "the distant waiter must get the lock before the nearby client")
		require.NoError(t, all.Wait())
	})
}

func TestWaitersOutliveTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := dbdbtest.NewVirtual(t, 3)
		c := dial(endpointsOf(cluster)...)
		first := lock(t, c, client.LockOptions{})
		var all errgroup.Group
		turns := make(chan int, 5)
		for k := range cap(turns) {
			startWaiter(t.Context(), &all, c, k, turns)
		}

		cluster.Leader().Stop()
		require.NoError(t, first.Release())
		require.NoError(t, all.Wait())

		assert.Len(t, turns, cap(turns))
	})
}

func TestWaiterThatGivesUpLeavesTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		first := lock(t, c, client.LockOptions{})

		_, err := c.Lock(t.Context(), lockKey, client.LockOptions{MaxWait: time.Second})
		require.IsType(t, &client.LockedError{}, err)
		require.NoError(t, first.Release())

		// This call does not wait long enough for an abandoned place in the queue to expire.
		_, err = c.Lock(t.Context(), lockKey, client.LockOptions{MaxWait: time.Millisecond})
		assert.NoError(t, err, "the waiter that gave up still blocks the queue")
	})
}

func TestInvalidLockOptionsFailWithoutWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		lock(t, c, client.LockOptions{})

		for _, o := range []client.LockOptions{
			{TTL: 1500 * time.Millisecond}, // A TTL must be whole seconds.
			{TTL: -time.Second},
			{TTL: (kvstore.MaxTTL + 1) * time.Second},
			{Value: strings.Repeat("v", kvstore.MaxValueBytes+1)},
		} {
			o.MaxWait = time.Second
			_, err := c.Lock(t.Context(), lockKey, o)
			assert.ErrorIs(t, err, client.ErrRejected, o.TTL)
		}
	})
}

func TestLargestTTLAndValueAreValidForALock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		largestValid := client.LockOptions{
			TTL:   kvstore.MaxTTL * time.Second,
			Value: strings.Repeat("v", kvstore.MaxValueBytes),
		}

		_, err := c.Lock(t.Context(), "longest", largestValid)

		assert.NoError(t, err)
	})
}

// The node creates the lock's key, but its response, the grant, arrives after the deadline. Lock waits up to 500 ms
// more for such a response, so that it can delete the key instead of leaving it to expire.
func TestGrantThatRacesWithCancellationIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onWrites(delayResponse(100*time.Millisecond), pass))
		ctx := expiringAfter(t, 50*time.Millisecond)

		_, err := c.Lock(ctx, "job", client.LockOptions{})

		assert.ErrorIs(t, err, context.DeadlineExceeded)
		requireAbsent(t, c, "job")
	})
}

// releaseAfter releases a lease after d. The returned function waits for the release, and checks that it succeeded.
func releaseAfter(t *testing.T, lease *client.Lease, d time.Duration) (wait func()) {
	released := make(chan error, 1)
	time.AfterFunc(d, func() { released <- lease.Release() })
	return func() { assert.NoError(t, <-released) }
}

func TestLongWaitDoesNotShortenTheLease(t *testing.T) {
	const ttl = 10 * time.Second
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		first := lock(t, c, client.LockOptions{})
		awaitRelease := releaseAfter(t, first, time.Minute)
		defer awaitRelease()

		lease := lock(t, c, client.LockOptions{TTL: ttl})

		assertAbout(t, ttl, lease.Remaining())
	})
}

func TestWaiterPollsIfItsRequestsMayNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		first := lock(t, dial(node), client.LockOptions{})
		// The holder releases the lock just as the waiter's long poll is rejected.
		rejectLongPolls := func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if r.URL.Query().Get("wait") == "true" {
				_ = first.Release()
				respond(429, "busy")(w, r, node)
				return
			}
			node.ServeHTTP(w, r)
		}
		c := dial(proxy(t, node, rejectLongPolls))

		_, err := c.Lock(t.Context(), lockKey, client.LockOptions{})

		assert.NoError(t, err)
	})
}

// withoutQueues imitates a proxy that blocks the lock queues.
func withoutQueues(next fault) fault {
	return func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path == "/v1/queue" {
			http.NotFound(w, r)
			return
		}
		next(w, r, node)
	}
}

func TestWaiterWatchesIfAProxyBlocksTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const holdTime = time.Minute / 7 // A waiter that polled would not hit this odd time exactly.
		c := dialThrough(t, withoutQueues(pass))
		first := lock(t, c, client.LockOptions{})
		begin := time.Now()
		awaitRelease := releaseAfter(t, first, holdTime)
		defer awaitRelease()

		lock(t, c, client.LockOptions{})

		assertAbout(t, holdTime, time.Since(begin))
	})
}

// The node answers the distant waiter's poll at 950 ms. The response would arrive at 1,050 ms, but the waiter gives up
// at 1 s. The node no longer watches that connection, so the waiter must send a request to leave the queue.
func TestWaiterThatGivesUpWhileItsTurnIsOnTheWayLeavesTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		near, far := dial(node), dial(proxy(t, node, delayResponse(100*time.Millisecond)))
		first := lock(t, near, client.LockOptions{})
		awaitRelease := releaseAfter(t, first, 950*time.Millisecond)
		defer awaitRelease()

		_, err := far.Lock(t.Context(), lockKey, client.LockOptions{MaxWait: time.Second})
		require.IsType(t, &client.LockedError{}, err)

		_, err = near.Lock(t.Context(), lockKey, client.LockOptions{MaxWait: time.Millisecond})
		assert.NoError(t, err, "the waiter that gave up still blocks the queue")
	})
}

func TestLongestMaxWaitDoesNotOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))

		_, err := c.Lock(t.Context(), lockKey, client.LockOptions{MaxWait: math.MaxInt64})

		assert.NoError(t, err)
	})
}
