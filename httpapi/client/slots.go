package client

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// maxCalls limits the calls in flight. Slow calls hedge, which adds connections and load, so an unlimited burst would
// delay renewals until leases expire.
const maxCalls = 128

var errNoSlot = errors.New("the request was not sent: the client has too many calls in flight")

type exemptKey struct{}

// exempt returns a context whose calls neither wait for a slot nor hold one. It must not become a lease's context,
// or the application's calls would bypass the limit.
func exempt(ctx context.Context) context.Context { return context.WithValue(ctx, exemptKey{}, true) }

// takeSlot waits until a call may begin. The wait counts toward the call's giveUpAt.
func (c *Client) takeSlot(ctx context.Context, slots chan struct{}, call *call) (free func(), _ error) {
	if err := c.checkEnded(ctx); err != nil {
		return nil, err
	}
	if call.stream || ctx.Value(exemptKey{}) != nil {
		return func() {}, nil
	}
	free = func() { <-slots }
	select {
	case slots <- struct{}{}:
		return free, nil
	default:
	}
	call.giveUpAt = cmp.Or(call.giveUpAt, time.Now().Add(c.retryTimeout))
	giveUp := time.After(time.Until(call.giveUpAt))
	tooLate := tooLateToBegin(ctx)
	queue := slots
	for {
		select {
		case queue <- struct{}{}:
			return free, nil
		case <-tooLate:
			queue = nil // The call leaves the queue, and fails when its deadline passes.
			continue
		case <-giveUp:
		case <-ctx.Done():
		case <-c.lifetime.Done():
		}
		return nil, &Error{cause: errNoSlot, ended: c.ended(ctx)}
	}
}

// tooLateToBegin returns a channel that fires shortly before the deadline of ctx, if it has one. Under overload,
// each call would otherwise get its slot just in time to be cut off, which costs a connection and leaves the
// outcome unknown.
func tooLateToBegin(ctx context.Context) <-chan time.Time {
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		return nil
	}
	left := time.Until(deadline)
	return time.After(left - min(left/4, time.Second))
}
