package main

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// arrivalGap lets one waiter's request arrive before the next is sent, which defines their order.
	arrivalGap = 4 * time.Millisecond
	// settleTime lets the last waiters begin to wait.
	settleTime = 250 * time.Millisecond
	// holdTime makes overlapping holders observable. It does not count towards a turn.
	holdTime = time.Millisecond
)

// lockQueue has waiters queue for a held lock. After its release, each takes it once.
// Log entries count from before the first waiter arrives, so they include queueing.
type lockQueue struct{ waiters int }

func (q lockQueue) run(ctx context.Context, c *contestant, _ time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*patience, errors.New("waiters never get the lock"))
	defer cancel()
	apps, err := c.openApps(1+q.waiters, false)
	if err != nil {
		return err
	}
	locks := make([]lockFunc, len(apps))
	if err := inParallel(len(apps), func(k int) (err error) {
		locks[k], err = apps[k].locker(ctx, "lock")
		return err
	}); err != nil {
		return err
	}
	before, err := apps[0].revision(ctx)
	if err != nil {
		return err
	}
	var section criticalSection
	var took time.Duration
	if err := profiled([]*contestant{c}, func() (err error) {
		took, err = section.contend(ctx, locks[0], locks[1:])
		return err
	}); err != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	after, err := apps[0].revision(ctx)
	c.extra["turns/s"] = float64(q.waiters) / (took - section.held).Seconds()
	c.extra["entries/turn"] = float64(after-before-1) / float64(len(locks))
	c.extra["displacement"] = meanDisplacement(section.grants)
	return err
}

// criticalSection records the turns of a lock's waiters.
type criticalSection struct {
	occupied sync.Mutex    // only ever tried, since the store's lock must do the excluding
	grants   []int         // the arrival number of each holder
	held     time.Duration // by all of them
}

// contend returns the time from the first holder's release to the last waiter's.
func (s *criticalSection) contend(ctx context.Context, first lockFunc, waiters []lockFunc) (time.Duration, error) {
	unlock, err := first()
	if err != nil {
		return 0, err
	}
	s.occupied.Lock()
	var g errgroup.Group
	var arrivals atomic.Int64
	for _, lock := range waiters {
		g.Go(func() error { return s.takeTurn(lock, int(arrivals.Add(1))-1) })
		pause(ctx, arrivalGap)
	}
	pause(ctx, settleTime)
	s.occupied.Unlock()
	begin := time.Now()
	err = errors.Join(unlock(), g.Wait())
	return time.Since(begin), err
}

func (s *criticalSection) takeTurn(lock lockFunc, arrival int) error {
	unlock, err := lock()
	if err != nil {
		return err
	}
	if !s.occupied.TryLock() {
		return errors.Join(&wrongAnswer{"not exclusive", "two clients hold the lock"}, unlock())
	}
	begin := time.Now()
	time.Sleep(holdTime)
	s.grants, s.held = append(s.grants, arrival), s.held+time.Since(begin)
	s.occupied.Unlock()
	return unlock()
}

// meanDisplacement is how many places a waiter is from its place in arrival order, on average:
// 0 for a FIFO queue, and a third of the waiters for a random order.
func meanDisplacement(grants []int) float64 {
	sum := 0.0
	for place, arrival := range grants {
		sum += math.Abs(float64(place - arrival))
	}
	return sum / float64(len(grants))
}
