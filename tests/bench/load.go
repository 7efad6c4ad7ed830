package main

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// load is clients in a closed loop: each sends a request when it has the answer to the last
// one.
type load struct {
	begin   time.Time
	cancel  context.CancelFunc
	clients *errgroup.Group
	samples [][]sample // by client
	done    atomic.Int64
}

// sample is a request that succeeded.
type sample struct {
	end  time.Duration // since the load began
	took time.Duration
}

// errNoWork ends a client that has sent all its requests.
var errNoWork = errors.New("no work is left")

// afterFault is how long a client waits after a failed request, on average. The wait is random,
// because clients that retry in step would all notice the end of an outage late.
const afterFault = 20 * time.Millisecond

type loadOptions struct {
	// faults is set when servers are killed. Only a wrong answer then ends the load.
	faults bool
	// meanPause is how long a client waits before each request, on average. A sample excludes the pause.
	meanPause time.Duration
}

// startLoad starts a client for each function, which sends one request. The first error ends the load.
func startLoad(ctx context.Context, work []func() error, o loadOptions) *load {
	ctx, cancel := context.WithCancel(ctx)
	clients, ctx := errgroup.WithContext(ctx)
	l := &load{begin: time.Now(), cancel: cancel, clients: clients, samples: make([][]sample, len(work))}
	for k, send := range work {
		clients.Go(func() error {
			for ctx.Err() == nil {
				if o.meanPause > 0 && !pause(ctx, rand.N(2*o.meanPause)) {
					break
				}
				begin := time.Now()
				err := send()
				end := time.Now()
				switch wrong := (*wrongAnswer)(nil); {
				case err == nil:
					l.samples[k] = append(l.samples[k], sample{end.Sub(l.begin), end.Sub(begin)})
					l.done.Add(1)
				case errors.Is(err, errNoWork):
					return nil
				case !o.faults || errors.As(err, &wrong):
					return err
				default:
					pause(ctx, rand.N(2*afterFault))
				}
			}
			return nil
		})
	}
	return l
}

// stop ends the clients and returns all samples.
func (l *load) stop() ([]sample, error) {
	l.cancel()
	err := l.clients.Wait()
	return slices.Concat(l.samples...), err
}

// finish runs clients until none has work left.
func finish(ctx context.Context, work []func() error, faults bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Minute, errors.New("not finished after 10 minutes"))
	defer cancel()
	err := startLoad(ctx, work, loadOptions{faults: faults}).clients.Wait()
	return errors.Join(err, context.Cause(ctx))
}

// pause reports whether d has passed before ctx ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// percentile returns the smallest duration that is at least as long as a share of all.
func percentile(samples []sample, share float64) time.Duration {
	if len(samples) == 0 {
		return 0
	}
	slices.SortFunc(samples, func(a, b sample) int { return int(a.took - b.took) })
	return samples[max(1, int(math.Ceil(share*float64(len(samples)))))-1].took
}

// longestGap returns the longest time between two successful requests of which the second
// one ended after a moment.
func longestGap(samples []sample, after time.Duration) (longest time.Duration) {
	slices.SortFunc(samples, func(a, b sample) int { return int(a.end - b.end) })
	for k := 1; k < len(samples); k++ {
		if samples[k].end > after {
			longest = max(longest, samples[k].end-samples[k-1].end)
		}
	}
	return longest
}
