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
	s.roundTrip.Store(int64(roundTrip))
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
	byteTime time.Duration
	freeAt   time.Time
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

// failures runs a load, and returns how many of its calls failed.
func (s *site) failures(t *testing.T, op operation, l load) int {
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
	for name, op := range map[string]operation{"Get": reading, "List": listing, "stale Page": readingStalePage, "Set": writing("v")} {
		for _, roundTrip := range []time.Duration{70 * time.Millisecond, 200 * time.Millisecond} {
			runInBubble(t, fmt.Sprint(name, " at ", roundTrip), func(t *testing.T) {
				steady := load{calls: 2000, interval: time.Second / 2500, timeout: 4 * roundTrip}
				assert.Zero(t, newSite(t, roundTrip).failures(t, op, steady))
			})
		}
	}
}

func TestDistantClientTakesAThousandLocksPerSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		steady := load{calls: 1000, interval: time.Millisecond, timeout: 800 * time.Millisecond}
		assert.Zero(t, newSite(t, 200*time.Millisecond).failures(t, lockingNewKeys(), steady))
	})
}

func TestClientThatBecomesDistantGetsSparePermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 0)
		s.roundTrip.Store(int64(200 * time.Millisecond))
		s.failures(t, reading, load{calls: 6, interval: time.Second, timeout: time.Second})
		threeRoundTrips := load{calls: maxCalls + spareCalls, timeout: 700 * time.Millisecond}
		assert.Zero(t, s.failures(t, reading, threeRoundTrips))
	})
}

func TestFirstBurstOfADistantClientGetsSparePermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 70*time.Millisecond)
		s.client = s.cluster.ClientWith(client.Config{FixedEndpoints: true, Dial: s.dial})
		assert.Zero(t, s.failures(t, reading, load{calls: 3000, timeout: time.Second}))
	})
}

// If the limiter took the quick rejection for the round-trip time, it would consider the cluster nearby.
func TestQuickRejectionDoesNotCostTheSparePermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 0)
		_, _, err := s.client.Page(t.Context(), client.PageOptions{Limit: 20_000})
		require.ErrorIs(t, err, client.ErrRejected)
		s.roundTrip.Store(int64(200 * time.Millisecond))
		twoRoundTrips := load{calls: 3 * maxCalls, timeout: 500 * time.Millisecond}
		assert.Zero(t, s.failures(t, reading, twoRoundTrips))
	})
}

// limitTo replaces the site's client with one that has a fixed limit.
func (s *site) limitTo(t *testing.T, calls int) {
	s.board = newSwitchboard(s.cluster)
	s.client = s.cluster.ClientWith(client.Config{FixedEndpoints: true, Dial: s.dial, MaxCalls: calls})
	set(t, s.client, "k", "v")
}

func TestMaxCallsLimitsEachLimiterOfADistantClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 70*time.Millisecond)
		s.limitTo(t, 3)
		var limiters sync.WaitGroup
		for _, op := range []operation{reading, readingStalePage, writing("v")} {
			limiters.Go(func() { assert.Zero(t, s.failures(t, op, load{calls: 20, timeout: time.Minute})) })
		}
		limiters.Wait()
		assert.Len(t, s.board.opened(), 3*3)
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
			assert.Zero(t, s.failures(t, writing(strings.Repeat("v", 20_000)), load{calls: 400, timeout: time.Minute}))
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
		assert.NoError(t, c.Update(ctx, func(tx *client.Tx) error {
			_, _ = tx.Get("x")
			tx.Set("x", "1")
			return nil
		}))
	})
}

func TestUnlimitedCallsBeginAtOnceAndKeepTheirConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 70*time.Millisecond)
		s.limitTo(t, math.MaxInt)
		oneRoundTrip := load{calls: maxCalls + spareCalls + 1, timeout: 100 * time.Millisecond}
		assert.Zero(t, s.failures(t, reading, oneRoundTrip))
		assert.Zero(t, s.failures(t, reading, oneRoundTrip))
		assert.Len(t, s.board.opened(), oneRoundTrip.calls)
	})
}

func TestEveryCallWithinMaxCallsMayHedge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const calls = maxCalls + 1
		s := newSite(t, 0)
		s.limitTo(t, calls)
		s.fsyncTime.Store(int64(time.Second))
		s.failures(t, writing("v"), load{calls: calls, timeout: 700 * time.Millisecond})
		assert.Len(t, s.board.opened(), 2*calls)
	})
}

func TestBurstOnAFullLinkKeepsItsLease(t *testing.T) {
	for name, op := range map[string]operation{"Get": reading, "Set": writing(strings.Repeat("v", 4000))} {
		runInBubble(t, name, func(t *testing.T) {
			s := newSite(t, 30*time.Millisecond)
			set(t, s.client, "k", strings.Repeat("v", 20_000))
			s.up.limitTo10Mbit()
			s.down.limitTo10Mbit()
			lease, err := s.client.Lock(t.Context(), "job", client.LockOptions{TTL: 3 * time.Second})
			require.NoError(t, err)
			assert.Zero(t, s.failures(t, op, load{calls: 1000, timeout: time.Minute}))
			assert.NoError(t, context.Cause(lease.Context()))
		})
	}
}

func TestLastingQueueIsNotMistakenForDistance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 30*time.Millisecond)
		s.up.limitTo10Mbit()
		overload := load{calls: 3000, interval: 2 * time.Millisecond, timeout: time.Minute}
		assert.Zero(t, s.failures(t, writing(strings.Repeat("v", 3000)), overload))
		assert.Less(t, len(s.board.opened()), maxCalls+maxCalls/2)
	})
}

func TestNextBurstBeginsWithoutSparePermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 70*time.Millisecond)
		s.failures(t, reading, load{calls: 1000, timeout: time.Minute})
		oneRoundTrip := load{calls: maxCalls + 1, timeout: 100 * time.Millisecond}
		assert.Equal(t, 1, s.failures(t, reading, oneRoundTrip))
	})
}

// Slow responses may come from the burst itself, and more calls in flight would then delay the renewals.
func TestBrieflySlowClientGetsNoSparePermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 0)
		s.roundTrip.Store(int64(100 * time.Millisecond))
		assert.Zero(t, s.failures(t, writing("v"), load{calls: 2000, interval: time.Second / 2000, timeout: time.Minute}))
		assert.LessOrEqual(t, len(s.board.opened()), maxCalls)
	})
}

func TestLargeWritesGetNoSparePermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 30*time.Millisecond)
		assert.Zero(t, s.failures(t, writing(strings.Repeat("v", 16<<10)), load{calls: 2 * maxCalls, timeout: time.Minute}))
		assert.LessOrEqual(t, len(s.board.opened()), maxCalls)
	})
}

func TestBurstOfADistantClientKeepsItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 70*time.Millisecond)
		lease := lock(t, s.client, client.LockOptions{TTL: time.Second})
		assert.Zero(t, s.failures(t, reading, load{calls: 10_000, timeout: time.Minute}))
		assert.NoError(t, context.Cause(lease.Context()))
		assert.LessOrEqual(t, len(s.board.opened()), maxCalls+spareCalls+1, "the renewals need one connection")
	})
}

func TestOnlyOneLimiterOfCallsHedges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 70*time.Millisecond)
		s.flood(t, writing("v"))
		time.Sleep(175 * time.Millisecond) // after two round trips, all spare permits are in use
		s.fsyncTime.Store(int64(time.Second))
		time.Sleep(900 * time.Millisecond) // each write is due for its first hedge
		assert.Len(t, s.board.opened(), maxCalls+spareCalls+maxCalls)
	})
}

func TestCallsThatWaitToHedgeStillLeaveASilentConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 70*time.Millisecond)
		time.AfterFunc(175*time.Millisecond, s.board.silence) // after two round trips, all spare permits are in use
		assert.Zero(t, s.failures(t, reading, load{calls: 4*maxCalls + spareCalls, timeout: time.Second}))
	})
}

func TestReadsDoNotWaitForSlowDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 0)
		s.fsyncTime.Store(int64(time.Second))
		s.flood(t, writing("v"))
		assert.Zero(t, s.failures(t, reading, load{calls: 600, interval: 5 * time.Millisecond, timeout: 200 * time.Millisecond}))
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
		for name, op := range map[string]operation{
			"Page":    readingStalePage,
			"key":     requesting("/v1/kv/k?consistency=stale"),
			"get":     requesting("/get?key=k&consistency=stale"),
			"status":  requesting("/v1/status"),
			"members": requesting("/v1/members"),
		} {
			assert.Zero(t, s.failures(t, op, load{calls: 5, interval: 100 * time.Millisecond, timeout: 200 * time.Millisecond}), name)
		}
	})
}
