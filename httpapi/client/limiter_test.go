package client_test

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"
	"dbdb/tests/testkit/fsync"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the limit on calls in flight against a cluster. Each kind of call has a limiter with maxCalls
// permits. A distant client may add spare permits, but a client whose link is merely saturated must not.
//
// Each request in flight needs a connection, so the tests count connections to see how many requests overlapped.
//
// A client is distant if even its shortest calls take 25 ms. It accepts a longer round trip as its new distance only
// after 2 s of slower calls. A call hedges, or starts a second attempt, after 500 ms without a response.

// spareCalls is the number of spare permits, which a client's limiters share.
const spareCalls = 384

// site is a cluster of three nodes and a client. A test can change the round-trip time, the bandwidth and the duration
// of an fsync.
type site struct {
	cluster   *dbdbtest.Cluster
	client    *client.Client
	board     *switchboard
	roundTrip atomic.Int64 // between the client and the nodes, as a time.Duration
	fsyncTime atomic.Int64 // as a time.Duration
	up, down  link
}

func newSite(t *testing.T, roundTrip time.Duration) *site {
	s := &site{}
	s.setRoundTrip(roundTrip)
	s.cluster = dbdbtest.NewVirtual(t, 3, dbdbtest.WithEnvironment(func(_ string, env *dbdbtest.Environment) {
		env.Logger = slog.New(slog.DiscardHandler)
		env.FS = fsync.Intercept(env.FS, func(sync func() error) error {
			time.Sleep(time.Duration(s.fsyncTime.Load()))
			return sync()
		})
	}))
	s.board = newSwitchboard(s.cluster)
	s.client = s.cluster.ClientWith(client.Config{FixedEndpoints: true, Dial: s.dial})
	set(t, s.client, "k", "v")
	return s
}

func (s *site) setRoundTrip(d time.Duration) { s.roundTrip.Store(int64(d)) }
func (s *site) setFsyncTime(d time.Duration) { s.fsyncTime.Store(int64(d)) }

func (s *site) dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := s.board.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return distantConn{conn, s}, nil
}

// link is the bandwidth that all of a client's connections share in one direction.
type link struct {
	mu       sync.Mutex
	byteTime time.Duration // how long one byte takes, or 0 without a limit
	freeAt   time.Time     // when the link has carried all bytes so far
}

func (l *link) limitTo10Mbit() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byteTime = 800 * time.Nanosecond
}

// carry waits until the link has carried all earlier bytes, and n more.
func (l *link) carry(n int) {
	l.mu.Lock()
	wait := max(time.Until(l.freeAt), 0) + time.Duration(n)*l.byteTime
	l.freeAt = time.Now().Add(wait)
	l.mu.Unlock()
	time.Sleep(wait)
}

// distantConn adds the site's bandwidth limits and round-trip time to a connection.
type distantConn struct {
	net.Conn
	site *site
}

func (c distantConn) Write(p []byte) (int, error) {
	c.site.up.carry(len(p))
	time.Sleep(time.Duration(c.site.roundTrip.Load()))
	return c.Conn.Write(p)
}

func (c distantConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 4096)]) // the responses share the link, piece by piece
	if n > 0 {
		c.site.down.carry(n)
	}
	return n, err
}

// An operation is one call of a client.
type operation func(context.Context, *client.Client) error

func reading(ctx context.Context, c *client.Client) error {
	_, err := c.Get(ctx, "k")
	return err
}

func listing(ctx context.Context, c *client.Client) error {
	_, err := c.List(ctx, "k")
	return err
}

func readingStalePage(ctx context.Context, c *client.Client) error {
	_, _, err := c.Page(ctx, client.PageOptions{Stale: true})
	return err
}

func requesting(path string) operation {
	return func(ctx context.Context, c *client.Client) error {
		_, err := c.Do(ctx, client.Request{Path: path})
		return err
	}
}

func writing(value string) operation {
	return func(ctx context.Context, c *client.Client) error {
		_, err := c.Set(ctx, "other", value)
		return err
	}
}

func lockingNewKeys() operation {
	var keys atomic.Int64
	return func(ctx context.Context, c *client.Client) error {
		_, err := c.Lock(ctx, fmt.Sprint(keys.Add(1)), client.LockOptions{})
		return err
	}
}

// load is a number of calls that start one interval apart, or all at once.
type load struct {
	calls             int
	interval, timeout time.Duration
}

// runLoad runs a load, and returns how many of its calls failed.
func (s *site) runLoad(t *testing.T, op operation, l load) int {
	var failed atomic.Int64
	var calls sync.WaitGroup
	for range l.calls {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), l.timeout)
			defer cancel()
			if op(ctx, s.client) != nil {
				failed.Add(1)
			}
		})
		time.Sleep(l.interval)
	}
	calls.Wait()
	return int(failed.Load())
}

// flood starts more calls than the client has permits. They end with the test.
func (s *site) flood(t *testing.T, op operation) {
	for range 2 * (maxCalls + spareCalls) {
		go func() { _ = op(t.Context(), s.client) }()
	}
	synctest.Wait()
}

func TestDistantClientMakesThousandsOfCallsPerSecond(t *testing.T) {
	for name, op := range map[string]operation{
		"Get":        reading,
		"List":       listing,
		"stale Page": readingStalePage,
		"Set":        writing("v"),
	} {
		for _, roundTrip := range []time.Duration{70 * time.Millisecond, 200 * time.Millisecond} {
			runInVirtualTime(t, fmt.Sprint(name, " at ", roundTrip), func(t *testing.T) {
				s := newSite(t, roundTrip)
				steady := load{calls: 2000, interval: time.Second / 2500, timeout: 4 * roundTrip}

				failed := s.runLoad(t, op, steady)

				assert.Zero(t, failed)
			})
		}
	}
}

func TestDistantClientTakesAThousandLocksPerSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 200*time.Millisecond)
		steady := load{calls: 1000, interval: time.Millisecond, timeout: 800 * time.Millisecond}

		failed := s.runLoad(t, lockingNewKeys(), steady)

		assert.Zero(t, failed)
	})
}

func TestClientThatBecomesDistantGetsSparePermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 0)
		s.setRoundTrip(200 * time.Millisecond)
		// A few seconds of slow calls let the limiter measure the new distance.
		s.runLoad(t, reading, load{calls: 6, interval: time.Second, timeout: time.Second})
		threeRoundTrips := load{calls: maxCalls + spareCalls, timeout: 700 * time.Millisecond}

		failed := s.runLoad(t, reading, threeRoundTrips)

		assert.Zero(t, failed)
	})
}

func TestFirstBurstOfADistantClientGetsSparePermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 70*time.Millisecond)
		// The site's client has already made calls, so the test needs a new client.
		s.client = s.cluster.ClientWith(client.Config{FixedEndpoints: true, Dial: s.dial})

		failed := s.runLoad(t, reading, load{calls: 3000, timeout: time.Second})

		assert.Zero(t, failed)
	})
}

// If the limiter took the quick rejection for the round-trip time, it would consider the cluster nearby.
func TestQuickRejectionDoesNotCostTheSparePermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 0)
		_, _, err := s.client.Page(t.Context(), client.PageOptions{Limit: 20_000})
		require.ErrorIs(t, err, client.ErrRejected)
		s.setRoundTrip(200 * time.Millisecond)
		twoRoundTrips := load{calls: 3 * maxCalls, timeout: 500 * time.Millisecond}

		failed := s.runLoad(t, reading, twoRoundTrips)

		assert.Zero(t, failed)
	})
}

// limitTo replaces the site's client with one that has a fixed limit.
func (s *site) limitTo(t *testing.T, calls int) {
	s.board = newSwitchboard(s.cluster)
	s.client = s.cluster.ClientWith(client.Config{FixedEndpoints: true, Dial: s.dial, MaxCalls: calls})
	set(t, s.client, "k", "v")
}

func TestMaxCallsLimitsEachKindOfCallOfADistantClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 3
		s := newSite(t, 70*time.Millisecond)
		s.limitTo(t, limit)
		kinds := []operation{reading, readingStalePage, writing("v")}

		var loads sync.WaitGroup
		for _, op := range kinds {
			loads.Go(func() {
				failed := s.runLoad(t, op, load{calls: 20, timeout: time.Minute})
				assert.Zero(t, failed)
			})
		}
		loads.Wait()

		assert.Len(t, s.board.opened(), limit*len(kinds))
	})
}

// A renewal waits on the link behind all writes in flight. Each write takes 16 ms of the link's time, so 16 writes
// delay a renewal by 0.26 s, and 128 writes by 2 s.
func TestLowMaxCallsKeepsALeaseThroughLargeWritesOnAFullLink(t *testing.T) {
	for limit, keepsLease := range map[int]bool{16: true, maxCalls: false} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t, 30*time.Millisecond)
			s.limitTo(t, limit)
			s.up.limitTo10Mbit()
			lease := lock(t, s.client, client.LockOptions{TTL: 3 * time.Second})

			failed := s.runLoad(t, writing(strings.Repeat("v", 20_000)), load{calls: 400, timeout: time.Minute})

			assert.Zero(t, failed)
			assert.Equal(t, keepsLease, lease.Context().Err() == nil, "with a limit of %d", limit)
		})
	}
}

func TestOnePermitIsEnoughForLocksAndUpdates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := open(client.Config{MaxCalls: 1}, newNode(t))
		lease := lock(t, c, client.LockOptions{})
		time.AfterFunc(time.Second, func() { assert.NoError(t, lease.Release()) })

		ctx := lock(t, c, client.LockOptions{MaxWait: 2 * time.Second}).Context()
		err := c.Update(ctx, func(tx *client.Tx) error {
			_, _ = tx.Get("x")
			tx.Set("x", "1")
			return nil
		})

		assert.NoError(t, err)
	})
}

func TestUnlimitedCallsBeginAtOnceAndKeepTheirConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 70*time.Millisecond)
		s.limitTo(t, math.MaxInt)
		oneRoundTrip := load{calls: maxCalls + spareCalls + 1, timeout: 100 * time.Millisecond}

		failedFirst := s.runLoad(t, reading, oneRoundTrip)
		failedSecond := s.runLoad(t, reading, oneRoundTrip)

		assert.Zero(t, failedFirst)
		assert.Zero(t, failedSecond)
		assert.Len(t, s.board.opened(), oneRoundTrip.calls, "the second burst must reuse the connections")
	})
}

func TestEveryCallWithinMaxCallsMayHedge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const calls = maxCalls + 1
		s := newSite(t, 0)
		s.limitTo(t, calls)
		s.setFsyncTime(time.Second)

		s.runLoad(t, writing("v"), load{calls: calls, timeout: 700 * time.Millisecond})

		assert.Len(t, s.board.opened(), 2*calls, "each call must make one attempt, and one hedge after 500 ms")
	})
}

func TestBurstOnAFullLinkKeepsItsLease(t *testing.T) {
	for name, op := range map[string]operation{"Get": reading, "Set": writing(strings.Repeat("v", 4000))} {
		runInVirtualTime(t, name, func(t *testing.T) {
			s := newSite(t, 30*time.Millisecond)
			set(t, s.client, "k", strings.Repeat("v", 20_000))
			s.up.limitTo10Mbit()
			s.down.limitTo10Mbit()
			lease, err := s.client.Lock(t.Context(), "job", client.LockOptions{TTL: 3 * time.Second})
			require.NoError(t, err)

			failed := s.runLoad(t, op, load{calls: 1000, timeout: time.Minute})

			assert.Zero(t, failed)
			assert.NoError(t, context.Cause(lease.Context()))
		})
	}
}

func TestLastingQueueIsNotMistakenForDistance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 30*time.Millisecond)
		s.up.limitTo10Mbit()
		// A write arrives every 2 ms, but takes more than 2.4 ms of the link's time.
		overload := load{calls: 3000, interval: 2 * time.Millisecond, timeout: time.Minute}

		failed := s.runLoad(t, writing(strings.Repeat("v", 3000)), overload)

		assert.Zero(t, failed)
		assert.Less(t, len(s.board.opened()), maxCalls+maxCalls/2, "the client added many calls to a saturated link")
	})
}

func TestNextBurstBeginsWithoutSparePermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 70*time.Millisecond)
		s.runLoad(t, reading, load{calls: 1000, timeout: time.Minute}) // This burst earns spare permits.
		oneRoundTrip := load{calls: maxCalls + 1, timeout: 100 * time.Millisecond}

		failed := s.runLoad(t, reading, oneRoundTrip)

		assert.Equal(t, 1, failed, "only maxCalls calls may begin in the first round trip")
	})
}

// Slow responses may come from the burst itself, and more calls in flight would then delay the renewals.
func TestBrieflySlowClientGetsNoSparePermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 0)
		s.setRoundTrip(100 * time.Millisecond)

		failed := s.runLoad(t, writing("v"), load{calls: 2000, interval: time.Second / 2000, timeout: time.Minute})

		assert.Zero(t, failed)
		assert.LessOrEqual(t, len(s.board.opened()), maxCalls)
	})
}

// A few large requests can saturate a link, so a request of more than 16 KiB never takes a spare permit.
func TestLargeWritesGetNoSparePermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 30*time.Millisecond)

		failed := s.runLoad(t, writing(strings.Repeat("v", 16<<10)), load{calls: 2 * maxCalls, timeout: time.Minute})

		assert.Zero(t, failed)
		assert.LessOrEqual(t, len(s.board.opened()), maxCalls)
	})
}

func TestBurstOfADistantClientKeepsItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 70*time.Millisecond)
		lease := lock(t, s.client, client.LockOptions{TTL: time.Second})

		failed := s.runLoad(t, reading, load{calls: 10_000, timeout: time.Minute})

		assert.Zero(t, failed)
		assert.NoError(t, context.Cause(lease.Context()))
		const renewalConns = 1
		assert.LessOrEqual(t, len(s.board.opened()), maxCalls+spareCalls+renewalConns)
	})
}

func TestSparePermitsAllowNoMoreHedges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 70*time.Millisecond)

		s.flood(t, writing("v"))
		time.Sleep(175 * time.Millisecond) // after two round trips, all spare permits are in use
		s.setFsyncTime(time.Second)
		time.Sleep(900 * time.Millisecond) // each write is due for its first hedge

		const firstAttempts = maxCalls + spareCalls
		const hedges = maxCalls
		assert.Len(t, s.board.opened(), firstAttempts+hedges)
	})
}

func TestCallsThatWaitToHedgeStillLeaveASilentConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 70*time.Millisecond)
		time.AfterFunc(175*time.Millisecond, s.board.silence) // after two round trips, all spare permits are in use

		failed := s.runLoad(t, reading, load{calls: 4*maxCalls + spareCalls, timeout: time.Second})

		assert.Zero(t, failed)
	})
}

func TestReadsDoNotWaitForSlowDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 0)
		s.setFsyncTime(time.Second)
		s.flood(t, writing("v"))
		steady := load{calls: 600, interval: 5 * time.Millisecond, timeout: 200 * time.Millisecond}

		failed := s.runLoad(t, reading, steady)

		assert.Zero(t, failed)
	})
}

func TestLocalReadsDoNotWaitForAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 30*time.Millisecond)
		s.cluster.Nodes[1].Stop()
		s.cluster.Nodes[2].Stop()
		for _, op := range []operation{reading, listing, writing("v"), lockingNewKeys()} {
			s.flood(t, op)
		}
		steady := load{calls: 5, interval: 100 * time.Millisecond, timeout: 200 * time.Millisecond}

		for name, op := range map[string]operation{
			"Page":    readingStalePage,
			"key":     requesting("/v1/kv/k?consistency=stale"),
			"get":     requesting("/get?key=k&consistency=stale"),
			"status":  requesting("/v1/status"),
			"members": requesting("/v1/members"),
		} {
			failed := s.runLoad(t, op, steady)

			assert.Zero(t, failed, name)
		}
	})
}
