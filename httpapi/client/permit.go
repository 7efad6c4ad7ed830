package client

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// maxSpareBody is the largest request that may take a spare permit. A few larger requests can fill a link.
const maxSpareBody = 16 << 10

var errNoPermit = errors.New("the request was not sent: the client has too many calls in flight")

// permit is a call's place in a limiter. The call's context carries it, so that one permit covers all of the call's requests.
type permit struct {
	limiter          *limiter  // nil if the call is exempt
	source           semaphore // the limiter's own permits, or the spare ones
	began            time.Time
	beganQuiet       bool        // the limiter was quiet
	beganWithholding bool        // the limiter was withholding permits
	hasResult        atomic.Bool // the latest request was neither rejected nor cut off
}

type permitKey struct{}

// permitOf returns the permit that ctx carries, or nil.
func permitOf(ctx context.Context) *permit {
	p, _ := ctx.Value(permitKey{}).(*permit)
	return p
}

// exempt returns a context whose calls have no limits. It must not become a lease's context, or the application's
// calls would bypass the limits.
func exempt(ctx context.Context) context.Context {
	return context.WithValue(ctx, permitKey{}, &permit{})
}

// hedgePermit is one call's right to hedge. Hedging multiplies a call's connections, so a limiter has few hedge permits.
type hedgePermit struct {
	limiter *limiter // nil if the call is exempt
	isHeld  bool
}

// tryAcquire reports whether the call may hedge.
func (p *hedgePermit) tryAcquire() bool {
	if p.limiter == nil {
		return true
	}
	p.isHeld = p.isHeld || p.limiter.hedgePermits.tryAcquire()
	return p.isHeld
}

func (p *hedgePermit) release() {
	if p.isHeld {
		p.limiter.hedgePermits.release()
	}
}

// takePermit waits until a call may begin, and returns the context for its requests. Without permits, a burst would add
// connections and load until leases expire. The wait counts toward the call's giveUpAt.
func (c *Client) takePermit(ctx context.Context, l *limiter, call *call) (_ context.Context, free func(), _ error) {
	if err := c.checkEnded(ctx); err != nil {
		return nil, nil, err
	}
	if call.stream {
		ctx = exempt(ctx)
	}
	if permitOf(ctx) != nil {
		return ctx, func() {}, nil
	}
	source := l.permits
	if !source.tryAcquire() {
		source = c.awaitPermit(ctx, l, call)
	}
	if source == nil {
		return nil, nil, &Error{cause: errNoPermit, ended: c.ended(ctx)}
	}
	p := l.begin(source)
	return context.WithValue(ctx, permitKey{}, p), p.free, nil
}

// awaitPermit returns the semaphore in which the call now holds a permit, or nil if the call must fail.
func (c *Client) awaitPermit(ctx context.Context, l *limiter, call *call) semaphore {
	own, offers := l.permits, l.spareOffers
	if len(call.Body) > maxSpareBody {
		offers = nil
	}
	call.giveUpAt = cmp.Or(call.giveUpAt, time.Now().Add(c.retryTimeout))
	giveUp := time.After(time.Until(call.giveUpAt))
	tooLate := tooLateToBegin(ctx)
	for {
		select {
		case own <- struct{}{}:
			return own
		case <-offers:
			return l.spare
		case <-tooLate:
			own, offers = nil, nil // The call leaves the queues, and fails when its deadline passes.
			continue
		case <-giveUp:
		case <-ctx.Done():
		case <-c.lifetime.Done():
		}
		return nil
	}
}

// tooLateToBegin returns a channel that fires shortly before the deadline of ctx, if it has one. Under overload,
// each call would otherwise get its permit just in time to be cut off, which costs a connection and leaves the
// outcome unknown.
func tooLateToBegin(ctx context.Context) <-chan time.Time {
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		return nil
	}
	left := time.Until(deadline)
	return time.After(left - min(left/4, time.Second))
}
