package client

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// This file decides what a call says about its outcome when its context ends or the client is closed.

// errTimeUp ends the contexts with which the client limits its own requests. It does not match
// context.DeadlineExceeded, which would blame the caller's context.
var errTimeUp = errors.New("timed out")

func withTimeLimit(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, limit, errTimeUp)
}

// ended returns an error if ctx has ended or the client is closed.
func (c *Client) ended(ctx context.Context) error {
	err := contextError(ctx)
	switch {
	case c.lifetime.Err() == nil:
		return err
	case err == nil:
		return ErrClosed
	}
	return fmt.Errorf("%w: %w", err, ErrClosed)
}

// checkEnded returns the error of a call that has ended before its first attempt, or nil.
func (c *Client) checkEnded(ctx context.Context) error {
	if err := c.ended(ctx); err != nil {
		return &Error{Node: c.endpoints.after("")[0], cause: err, isUntried: true}
	}
	return nil
}

// contextError returns ctx.Err, and adds the context's cause only if the client itself set that cause. Any other
// cause may be the error of another request, as in an errgroup, and would then misreport this request's outcome.
func contextError(ctx context.Context) error {
	cause := context.Cause(ctx)
	if _, rejected := cause.(*rejectedLeaseError); rejected {
		cause = ErrLeaseExpired // it was the renewal that the nodes rejected, not this request
	}
	switch cause {
	case errTimeUp:
		return errTimeUp
	case ErrLeaseLost, ErrLeaseExpired:
		return fmt.Errorf("%w: %w", ctx.Err(), cause)
	}
	return ctx.Err()
}

// withLifetime returns a context that also ends when the client is closed.
func (c *Client) withLifetime(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	if c.lifetime.Err() != nil { // Cancel now, because AfterFunc might run only after this function has returned.
		cancel(ErrClosed)
	}
	stop := context.AfterFunc(c.lifetime, func() { cancel(ErrClosed) })
	return ctx, func(cause error) {
		stop()
		cancel(cause)
	}
}

// sleep waits for d, and returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// age is time.Since, but also counts time during which the machine was suspended. Round(0) selects the wall clock.
func age(t time.Time) time.Duration { return max(time.Since(t), time.Since(t.Round(0))) }
