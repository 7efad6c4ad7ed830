package client

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// This file makes a call wait for a permit, which enforces the limit on calls in flight (see limiter.go).

// maxSpareBody is the largest request that may take a spare permit. A few larger requests can fill a link.
const maxSpareBody = 16 << 10

var errNoPermit = errors.New("the request was not sent: the client has too many calls in flight")

// permit allows one call to be in flight. The call's context carries it, so that it covers all of the call's requests.
type permit struct {
	limiter          *limiter  // nil if the call is exempt
	source           semaphore // where the permit returns to: the limiter's base permits, or the spare permits
	began            time.Time
	beganQuiet       bool        // the limiter was at most half full when the call began
	beganWithholding bool        // the limiter was withholding permits when the call began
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

// hedgePermit allows one call to have overlapping attempts. Each attempt needs a connection, so hedges are limited too.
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

// takePermit waits until a call may begin, and returns the context for its requests. Without a limit, a burst would add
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
			own, offers = nil, nil // The call accepts no permit anymore, and fails when its deadline passes.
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
