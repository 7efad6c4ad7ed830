package client

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the rules of limiter.go without a cluster, so that a test can afford many seconds of heavy load.
//
// A limiter's distance is the duration of its shortest call. If the distance is long, calls that take little longer are
// prompt, and earn spare permits. If all calls are slower for forgetAfter, the limiter measures the distance again: it
// withholds permits until it is quiet, with only quietCalls in flight.

// route simulates the network and the nodes. Calls queue for one shared link, and then take a round trip.
type route struct {
	client *Client

	mu           sync.Mutex
	roundTrip    time.Duration
	linkTime     time.Duration // how long each call occupies the link
	freeAt       time.Time     // when the link has carried all calls so far
	inFlight     int
	fewest, most int // the extremes of inFlight when a call began
	finished     int
}

// manyCallers are enough to take all permits, and still leave calls waiting.
const manyCallers = 2 * (basePermits + sparePermits)

// newBusyRoute returns a route whose client always has more reads than permits.
func newBusyRoute(t *testing.T, roundTrip, linkTime time.Duration) *route {
	r := newRoute(t, Config{}, roundTrip, linkTime)
	r.startCallers(t, manyCallers)
	return r
}

// newRoute returns a route whose client has made one call, and so knows its distance.
func newRoute(t *testing.T, cfg Config, roundTrip, linkTime time.Duration) *route {
	cfg.FixedEndpoints = true
	c, err := New(cfg)
	require.NoError(t, err)
	r := &route{client: c, roundTrip: roundTrip, linkTime: linkTime}
	r.call(t.Context())
	return r
}

// startCallers starts goroutines that make one call after the other until the test ends.
func (r *route) startCallers(t *testing.T, count int) {
	var callers sync.WaitGroup
	t.Cleanup(callers.Wait)
	for range count {
		callers.Go(func() {
			for t.Context().Err() == nil {
				r.call(t.Context())
			}
		})
	}
}

func (r *route) call(ctx context.Context) {
	ctx, free, err := r.client.takePermit(ctx, r.client.limiters.reads, &call{})
	if err != nil {
		return
	}
	defer free()
	time.Sleep(r.enter())
	permitOf(ctx).hasResult.Store(true)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight--
	r.finished++
}

// enter counts a new call, queues it on the link, and returns how long the call will take.
func (r *route) enter() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight++
	r.fewest = min(r.fewest, r.inFlight)
	r.most = max(r.most, r.inFlight)
	wait := max(time.Until(r.freeAt), 0) + r.linkTime
	r.freeAt = time.Now().Add(wait)
	return wait + r.roundTrip
}

// run sets the round trip, and collects new statistics for a time.
func (r *route) run(roundTrip, d time.Duration) (fewest, most, finished int) {
	r.mu.Lock()
	r.roundTrip = roundTrip
	r.fewest, r.most = r.inFlight, r.inFlight
	r.finished = 0
	r.mu.Unlock()
	time.Sleep(d)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.fewest, r.most, r.finished
}

const (
	ms = time.Millisecond
	// fastLink keeps the calls apart, so that they finish in the same order in every run.
	fastLink = time.Microsecond
)

func TestBusyLimiterWidensAgainAfterAMove(t *testing.T) {
	for _, move := range []struct{ from, to time.Duration }{{10 * ms, 100 * ms}, {70 * ms, 140 * ms}, {200 * ms, 480 * ms}} {
		t.Run(fmt.Sprint(move.from, " to ", move.to), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newBusyRoute(t, move.from, fastLink)
				r.run(move.from, 3*move.from)
				r.run(move.to, forgetAfter+7*move.to)
				_, most, _ := r.run(move.to, move.to)
				assert.Equal(t, basePermits+sparePermits, most)
			})
		})
	}
}

func TestVeryDistantLimiterKeepsItsSparePermits(t *testing.T) {
	for _, roundTrip := range []time.Duration{250 * ms, 490 * ms} {
		synctest.Test(t, func(t *testing.T) {
			r := newBusyRoute(t, roundTrip, fastLink)
			r.run(roundTrip, 3*roundTrip)
			_, _, finished := r.run(roundTrip, 10*roundTrip)
			assert.GreaterOrEqual(t, finished, 9*(basePermits+sparePermits), roundTrip)
		})
	}
}

func TestMeasuringAgainNeitherLengthensTheQueueNorIdlesTheLink(t *testing.T) {
	const linkTime, duration = 3 * ms, 20 * time.Second
	for _, roundTrip := range []time.Duration{ms, 30 * ms, 180 * ms} {
		synctest.Test(t, func(t *testing.T) {
			r := newBusyRoute(t, roundTrip, linkTime)
			r.run(roundTrip, forgetAfter)
			fewest, most, finished := r.run(roundTrip, duration)
			assert.Equal(t, quietCalls, fewest, roundTrip)
			assert.Equal(t, basePermits, most, roundTrip)
			assert.InEpsilon(t, int(duration/linkTime), finished, 0.01, roundTrip)
		})
	}
}

func TestLimiterThatCannotEarnSparePermitsWithholdsNone(t *testing.T) {
	for _, roundTrip := range []time.Duration{20 * ms, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			r := newBusyRoute(t, ms, fastLink)
			r.run(roundTrip, ms)
			fewest, most, _ := r.run(roundTrip, 2*forgetAfter)
			assert.Greater(t, fewest, quietCalls, roundTrip)
			assert.Equal(t, basePermits, most, roundTrip)
		})
	}
}

// A brief slowdown makes the limiter start to withhold permits. Afterward, calls are again too fast to earn spare
// permits, but the limiter must still return the permits that it withheld.
func TestWithheldPermitsReturnWhenCallsCanEarnNoSpareOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newBusyRoute(t, ms, 150*time.Microsecond)
		r.run(ms, 2*forgetAfter)
		r.run(20*ms, 9*ms)
		r.run(ms, 200*ms)
		_, most, _ := r.run(ms, 100*ms)
		assert.Equal(t, basePermits, most)
	})
}

func TestLimiterWithFreePermitsOrAFixedLimitWithholdsNone(t *testing.T) {
	for callers, cfg := range map[int]Config{100: {}, manyCallers: {MaxCalls: basePermits}} {
		synctest.Test(t, func(t *testing.T) {
			const roundTrip, linkTime = 100 * ms, ms / 2
			r := newRoute(t, cfg, 10*ms, linkTime)
			r.startCallers(t, callers)
			r.run(roundTrip, time.Second)
			fewest, most, _ := r.run(roundTrip, 2*forgetAfter)
			assert.Equal(t, min(callers, basePermits), fewest)
			assert.Equal(t, fewest, most)
		})
	}
}

func TestBarelyPromptCallsDoNotPreserveAnOldDistance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const before, barelyPrompt, after = 100 * ms, 149 * ms, 160 * ms
		r := newBusyRoute(t, before, fastLink)
		r.run(before, 3*before)
		for range 4 {
			r.run(after, 5*after)
			r.run(barelyPrompt, after)
		}
		r.run(after, after)
		_, _, finished := r.run(after, 5*after)
		assert.GreaterOrEqual(t, finished, 4*(basePermits+sparePermits))
	})
}

// A call that takes hedgeDelay cannot earn a spare permit. If each such call returned a withheld permit, the limiter
// might never become quiet enough to measure its distance.
func TestCallsThatCouldHedgeDoNotEndAMeasurement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimiters(0).writes
		l.distance = 200 * ms
		finish := func(took time.Duration) {
			p := &permit{limiter: l, source: l.permits, began: time.Now().Add(-took)}
			p.hasResult.Store(true)
			p.free()
		}
		for range basePermits {
			l.permits <- struct{}{}
		}
		for range basePermits - quietCalls {
			finish(400 * ms)
		}
		finish(hedgeDelay)
		assert.Equal(t, basePermits-quietCalls, l.withheld)
	})
}
