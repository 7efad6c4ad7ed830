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

	mu        sync.Mutex
	roundTrip time.Duration
	linkTime  time.Duration // how long each call occupies the link
	freeAt    time.Time     // when the link has carried all calls so far
	inFlight  int
	stats     routeStats
}

// routeStats describes the calls of one phase.
type routeStats struct {
	fewestInFlight, mostInFlight int // sampled whenever a call begins
	finished                     int
}

// phase is a period with a constant round-trip time.
type phase struct {
	roundTrip, duration time.Duration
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
	r.stats.finished++
}

// enter counts a new call, queues it on the link, and returns how long the call will take.
func (r *route) enter() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight++
	r.stats.fewestInFlight = min(r.stats.fewestInFlight, r.inFlight)
	r.stats.mostInFlight = max(r.stats.mostInFlight, r.inFlight)
	wait := max(time.Until(r.freeAt), 0) + r.linkTime
	r.freeAt = time.Now().Add(wait)
	return wait + r.roundTrip
}

// run lets the callers work for one phase, and returns the statistics of that phase.
func (r *route) run(p phase) routeStats {
	r.mu.Lock()
	r.roundTrip = p.roundTrip
	r.stats = routeStats{fewestInFlight: r.inFlight, mostInFlight: r.inFlight}
	r.mu.Unlock()
	time.Sleep(p.duration)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stats
}

const (
	ms = time.Millisecond
	// fastLink is a negligible linkTime. It staggers the calls, so that they finish in the same order in every run.
	fastLink = time.Microsecond
)

func TestBusyLimiterEarnsAllSparePermitsAfterTheDistanceGrows(t *testing.T) {
	for _, move := range []struct{ from, to time.Duration }{
		{from: 10 * ms, to: 100 * ms},
		{from: 70 * ms, to: 140 * ms},
		{from: 200 * ms, to: 480 * ms},
	} {
		t.Run(fmt.Sprint(move.from, " to ", move.to), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newBusyRoute(t, move.from, fastLink)
				r.run(phase{roundTrip: move.from, duration: 3 * move.from})

				// Once the distance is outdated, the limiter gets seven round trips to become quiet, measure and grow.
				r.run(phase{roundTrip: move.to, duration: forgetAfter + 7*move.to})
				stats := r.run(phase{roundTrip: move.to, duration: move.to})

				assert.Equal(t, basePermits+sparePermits, stats.mostInFlight)
			})
		})
	}
}

func TestVeryDistantLimiterKeepsItsSparePermits(t *testing.T) {
	for _, roundTrip := range []time.Duration{250 * ms, 490 * ms} {
		synctest.Test(t, func(t *testing.T) {
			r := newBusyRoute(t, roundTrip, fastLink)
			r.run(phase{roundTrip: roundTrip, duration: 3 * roundTrip})

			stats := r.run(phase{roundTrip: roundTrip, duration: 10 * roundTrip})

			// Each permit serves one call per round trip. The bound leaves one round trip of slack.
			assert.GreaterOrEqual(t, stats.finished, 9*(basePermits+sparePermits), roundTrip)
		})
	}
}

func TestMeasuringAgainNeitherLengthensTheQueueNorIdlesTheLink(t *testing.T) {
	const linkTime, duration = 3 * ms, 20 * time.Second
	for _, roundTrip := range []time.Duration{ms, 30 * ms, 180 * ms} {
		synctest.Test(t, func(t *testing.T) {
			r := newBusyRoute(t, roundTrip, linkTime)
			r.run(phase{roundTrip: roundTrip, duration: forgetAfter})

			stats := r.run(phase{roundTrip: roundTrip, duration: duration})

			assert.Equal(t, quietCalls, stats.fewestInFlight, roundTrip)
			assert.Equal(t, basePermits, stats.mostInFlight, roundTrip)
			linkCapacity := int(duration / linkTime)
			assert.InEpsilon(t, linkCapacity, stats.finished, 0.01, roundTrip)
		})
	}
}

func TestLimiterThatCannotEarnSparePermitsWithholdsNone(t *testing.T) {
	// The first round trip is below minDistance, and the second is above hedgeDelay.
	for _, roundTrip := range []time.Duration{20 * ms, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			r := newBusyRoute(t, ms, fastLink)
			r.run(phase{roundTrip: roundTrip, duration: ms})

			stats := r.run(phase{roundTrip: roundTrip, duration: 2 * forgetAfter})

			assert.Greater(t, stats.fewestInFlight, quietCalls, roundTrip)
			assert.Equal(t, basePermits, stats.mostInFlight, roundTrip)
		})
	}
}

// A brief slowdown makes the limiter start to withhold permits. Afterward, calls are again too fast to earn spare
// permits, but the limiter must still return the permits that it withheld.
func TestWithheldPermitsReturnWhenCallsCanEarnNoSpareOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const linkTime = 150 * time.Microsecond // A call behind a full queue takes 19 ms, which is below minDistance.
		r := newBusyRoute(t, ms, linkTime)
		r.run(phase{roundTrip: ms, duration: 2 * forgetAfter})

		r.run(phase{roundTrip: 20 * ms, duration: 9 * ms})
		r.run(phase{roundTrip: ms, duration: 200 * ms})
		stats := r.run(phase{roundTrip: ms, duration: 100 * ms})

		assert.Equal(t, basePermits, stats.mostInFlight)
	})
}

func TestLimiterWithFreePermitsOrAFixedLimitWithholdsNone(t *testing.T) {
	for callers, cfg := range map[int]Config{100: {}, manyCallers: {MaxCalls: basePermits}} {
		synctest.Test(t, func(t *testing.T) {
			const roundTrip, linkTime = 100 * ms, ms / 2
			r := newRoute(t, cfg, 10*ms, linkTime)
			r.startCallers(t, callers)
			r.run(phase{roundTrip: roundTrip, duration: time.Second})

			stats := r.run(phase{roundTrip: roundTrip, duration: 2 * forgetAfter})

			assert.Equal(t, min(callers, basePermits), stats.fewestInFlight)
			assert.Equal(t, stats.fewestInFlight, stats.mostInFlight)
		})
	}
}

func TestBarelyPromptCallsDoNotPreserveAnOldDistance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			before       = 100 * ms
			barelyPrompt = 149 * ms // just below maxSlowdown times the old distance
			after        = 160 * ms // not prompt until the limiter measures its distance again
		)
		r := newBusyRoute(t, before, fastLink)
		r.run(phase{roundTrip: before, duration: 3 * before})

		for range 4 {
			r.run(phase{roundTrip: after, duration: 5 * after})
			r.run(phase{roundTrip: barelyPrompt, duration: after})
		}
		r.run(phase{roundTrip: after, duration: after})
		stats := r.run(phase{roundTrip: after, duration: 5 * after})

		// Each permit serves one call per round trip. The bound leaves one round trip of slack.
		assert.GreaterOrEqual(t, stats.finished, 4*(basePermits+sparePermits))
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
		// Fill the limiter. Then finish slow calls until it withholds as many permits as it may.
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
