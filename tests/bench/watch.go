package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// startWatchers returns once each of n watches is established or refused, with the number that
// are established. A watch that fails later fails the row.
func (c *contestant) startWatchers(ctx context.Context, n int, watcher func(k int) (prefix string, changed func(string) error)) (int, error) {
	apps, err := c.openApps(n, true)
	if err != nil {
		return 0, err
	}
	var accepted atomic.Int64
	err = inParallel(n, func(k int) error {
		settled := make(chan struct{})
		prefix, changed := watcher(k)
		go func() {
			err := apps[k].watch(ctx, prefix, sync.OnceFunc(func() { accepted.Add(1); close(settled) }), changed)
			if errors.Is(err, errRefused) {
				apps[k].close() // an idle connection would count as memory of the other watches
				close(settled)
			} else {
				c.fail(fmt.Errorf("watcher %d of %s: %w", k, c.name, err))
			}
		}()
		return await(ctx, settled, "a watch is neither established nor refused")
	})
	c.extra["watches"] = float64(accepted.Load())
	return int(accepted.Load()), err
}

// await waits until done is closed, and reports the problem if that takes too long.
func await(ctx context.Context, done <-chan struct{}, problem string) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(patience):
		return fmt.Errorf("%s after %v", problem, patience)
	}
}

// notifications measures the time from sending a write until each watcher's code sees it.
// One client at the leader writes. Only accepted watches count, and the memory of a watch is its
// share of the growth of the nodes' resident memory, which includes its connection.
type notifications struct {
	watchers int
	rate     int  // writes per second
	memory   bool // there are enough watchers to measure the memory of one
}

func (n notifications) run(ctx context.Context, c *contestant, window time.Duration) (err error) {
	period := time.Second / time.Duration(n.rate)
	// The window is doubled because slow rates have few writes.
	warmUpWrites, measuredWrites := max(1, int(fleetWarmUp/period)), max(1, int(2*window/period))
	feed := newFeed(warmUpWrites + measuredWrites)
	before, err := c.residentMemory()
	if err != nil {
		return err
	}
	subscribers := make([]subscriber, n.watchers)
	accepted, err := c.startWatchers(ctx, n.watchers, func(k int) (string, func(string) error) {
		subscribers[k] = subscriber{feed, make([]sample, 0, len(feed.values))}
		return feedPrefix, subscribers[k].receive
	})
	if err != nil || accepted == 0 {
		return err
	}
	feed.incomplete.Store(int64(accepted))
	runtime.GC() // or the garbage of the setup is collected during the measurement
	err = profiled([]*contestant{c}, func() error {
		if err := feed.publish(ctx, c.apps[0], period); err != nil {
			return err
		}
		return await(ctx, feed.complete, "watchers are missing events")
	})
	if err != nil {
		return err
	}
	var delays []sample
	for _, s := range subscribers {
		if len(s.delays) > 0 {
			delays = append(delays, s.delays[warmUpWrites:]...)
		}
	}
	c.extra["notify-p50-ms"] = percentile(delays, 0.5).Seconds() * 1e3
	c.extra["notify-p99-ms"] = percentile(delays, 0.99).Seconds() * 1e3
	after, err := c.residentMemory()
	if n.memory {
		c.extra["kB/watch"] = (after - before) * (1 << 20) / 1e3 * float64(len(c.nodes)) / float64(accepted)
	}
	return err
}

const feedPrefix = "feed/"

// feed is a sequence of writes to one key, which every subscriber must receive in order.
type feed struct {
	values     []string
	begin      time.Time
	sent       []atomic.Int64 // when each write was sent, as a time.Duration since begin
	incomplete atomic.Int64   // subscribers that lack the last write
	complete   chan struct{}  // closed when there are none
}

func newFeed(writes int) *feed {
	f := &feed{begin: time.Now(), sent: make([]atomic.Int64, writes), complete: make(chan struct{})}
	for write := range uint32(writes) {
		f.values = append(f.values, value(0, write+1, defaultValueBytes))
	}
	return f
}

// publish sends a write in each period. Jitter keeps the writes out of phase with the servers'
// timers, and is the same for each store.
func (f *feed) publish(ctx context.Context, writer conn, period time.Duration) error {
	begin, jitter := time.Now(), rand.New(rand.NewPCG(1, 1))
	for k, v := range f.values {
		due := begin.Add(time.Duration((float64(k) + jitter.Float64()/2) * float64(period)))
		if !pause(ctx, time.Until(due)) {
			return context.Cause(ctx)
		}
		f.sent[k].Store(int64(time.Since(f.begin)))
		if err := writer.set(feedPrefix+"key", v); err != nil {
			return err
		}
	}
	return nil
}

type subscriber struct {
	feed   *feed
	delays []sample // one for each write so far
}

func (s *subscriber) receive(value string) error {
	f, next := s.feed, len(s.delays)
	now := time.Since(f.begin)
	if next == len(f.values) || value != f.values[next] {
		return &wrongAnswer{"out of order", fmt.Sprintf("the event after write %d has the value %q", next, value)}
	}
	s.delays = append(s.delays, sample{took: now - time.Duration(f.sent[next].Load())})
	if len(s.delays) == len(f.values) && f.incomplete.Add(-1) == 0 {
		close(f.complete)
	}
	return nil
}
