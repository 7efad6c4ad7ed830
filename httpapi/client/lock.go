package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"time"
)

// LockOptions configures a lock. All fields are optional.
type LockOptions struct {
	// TTL is how long the lock outlives a holder that dies, in whole seconds. The default is 10 s. Below
	// 5 s, a failover may end the lease.
	TTL time.Duration
	// Value is the key's value while the lock is held, such as the address of a leader or a service. The
	// default is the hostname, the process ID and a random suffix.
	Value string
	// MaxWait limits the wait for other holders. With 0, there is no limit.
	MaxWait time.Duration
	// OnWait is called when the caller begins to wait, and every few seconds if the holder has changed.
	// It must not block.
	OnWait func(holder Entry)
}

// validate rejects now what a node would reject only after the wait.
func (o LockOptions) validate() error {
	switch {
	case o.TTL < 0 || o.TTL > maxTTL || o.TTL%time.Second != 0:
		return invalid("invalid_ttl", "the TTL %v is not whole seconds from 1 s to 24 h", o.TTL)
	case len(o.Value) > maxValueBytes:
		return invalid("value_too_large", "the value is larger than %d bytes", maxValueBytes)
	}
	return nil
}

// LockedError means that another client holds the lock. Holder has only a Key if that client is about to take it.
type LockedError struct{ Holder Entry }

func (e *LockedError) Error() string {
	if e.Holder.Index == 0 {
		return fmt.Sprintf("an earlier waiter is taking the lock %q", e.Holder.Key)
	}
	return fmt.Sprintf("%.64s holds the lock %q", e.Holder.Value, e.Holder.Key)
}

// Lock waits until the key does not exist, creates it with a TTL, and keeps renewing it. Waiters are
// served in arrival order while the leader is stable. The lease ends when ctx does, so use MaxWait to limit
// only the wait.
//
// A lock also serves as an election, in which Get and Watch name the leader, and as a service registration,
// if each instance locks a key of its own.
func (c *Client) Lock(ctx context.Context, key string, o LockOptions) (*Lease, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	waiting := ctx
	if o.MaxWait != 0 {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, o.MaxWait)
		defer cancel()
	}
	host, _ := os.Hostname()
	unique := fmt.Sprintf("%s-%d-%s", host, os.Getpid(), rand.Text()[:10])
	w := &waiter{client: c, key: key, id: rand.Text(), onWait: o.OnWait}
	for {
		queued := false
		if o.MaxWait >= 0 {
			err := w.awaitTurn(ctx, waiting)
			if queued = err == nil; !queued && !errors.Is(err, ErrRejected) {
				return nil, err
			}
		}
		lease := &Lease{client: c, key: key, ttl: cmp.Or(o.TTL, 10*time.Second), confirmed: time.Now()}
		holder, err := lease.acquire(ctx, cmp.Or(o.Value, unique), unique)
		switch {
		case ctx.Err() != nil && lease.token != 0:
			lease.start(ctx)
			_ = lease.Release() // otherwise it expires
			return nil, ctx.Err()
		case ctx.Err() != nil && err != nil && !errors.Is(err, ctx.Err()):
			return nil, fmt.Errorf("%w: %w", ctx.Err(), err)
		case errors.Is(err, ErrNotFound), errors.Is(err, ErrLeaseLost): // the lock may be free again
		case err != nil:
			return nil, err
		case lease.token != 0:
			lease.start(ctx)
			return lease, nil
		case waiting.Err() != nil:
			return nil, cmp.Or[error](ctx.Err(), &LockedError{holder})
		case !queued:
			w.awaitRelease(waiting, holder)
		}
	}
}

// TryLock is like Lock, but returns a *LockedError instead of waiting. It does not queue, so it may
// take the lock between two waiters.
func (c *Client) TryLock(ctx context.Context, key string, o LockOptions) (*Lease, error) {
	o.MaxWait = -1
	return c.Lock(ctx, key, o)
}

// acquire sets the lease's token, or returns the other holder. Each call is a new write, with a new
// idempotency key: a retry of a failed one would fail forever.
func (l *Lease) acquire(ctx context.Context, value, unique string) (holder Entry, err error) {
	created, err := l.create(ctx, value)
	if errors.Is(err, ErrConditionFailed) {
		// Without deduplication, an earlier attempt may have won. Only a generated value proves that, since
		// other clients may choose the same one. Its TTL began at an unknown time.
		if holder, err = l.client.Get(ctx, l.key); err != nil || holder.Value != unique {
			return holder, err
		}
		created.Index, l.confirmed = holder.Index, time.Time{}
	}
	// After a slow response, much of the TTL may be over.
	l.token = created.Index
	for renewals := 0; err == nil && renewals < 2 && l.Remaining() < l.ttl*3/4; renewals++ {
		err = l.renew(ctx)
	}
	if err == nil && l.Remaining() < l.ttl/2 {
		err = fmt.Errorf("%w: responses take too long for a TTL of %v", ErrUnavailable, l.ttl)
	}
	return Entry{}, err
}

// create makes the conditional write. It outlasts ctx by a moment, so that a grant that races with the
// cancellation can be released.
func (l *Lease) create(ctx context.Context, value string) (Result, error) {
	if err := ctx.Err(); err != nil {
		return Result{}, err
	}
	writing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(hedgeDelay, cancel) })()
	return l.client.txn(writing, true, Set(l.key, value).If(0).WithTTL(l.ttl))
}
