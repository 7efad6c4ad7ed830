package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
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
	// OnWait is called whenever the caller begins to wait for a holder.
	OnWait func(holder Entry)
}

// LockedError means that another client holds the lock.
type LockedError struct{ Holder Entry }

func (e *LockedError) Error() string {
	return fmt.Sprintf("%.64s holds the lock %q", e.Holder.Value, e.Holder.Key)
}

// Lock waits until the key does not exist, creates it with a TTL, and keeps renewing it. Waiters are not
// served in order. The lease ends when ctx does, so use MaxWait to limit only the wait.
//
// A lock also serves as an election, in which Get and Watch name the leader, and as a service registration,
// if each instance locks a key of its own.
func (c *Client) Lock(ctx context.Context, key string, o LockOptions) (*Lease, error) {
	waiting := ctx
	if o.MaxWait != 0 {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, o.MaxWait)
		defer cancel()
	}
	host, _ := os.Hostname()
	unique := fmt.Sprintf("%s-%d-%s", host, os.Getpid(), rand.Text()[:10])
	for {
		lease := &Lease{client: c, key: key, ttl: cmp.Or(o.TTL, 10*time.Second), confirmed: time.Now()}
		holder, err := lease.acquire(ctx, cmp.Or(o.Value, unique), unique)
		switch {
		case errors.Is(err, ErrNotFound), errors.Is(err, ErrLeaseLost): // the lock may be free again
			continue
		case err != nil:
			return nil, err
		case lease.token != 0:
			lease.start(ctx)
			return lease, nil
		case waiting.Err() != nil:
			return nil, cmp.Or[error](ctx.Err(), &LockedError{holder})
		case o.OnWait != nil:
			o.OnWait(holder)
		}
		c.awaitRelease(waiting, key)
	}
}

// TryLock is like Lock, but returns a *LockedError instead of waiting.
func (c *Client) TryLock(ctx context.Context, key string, o LockOptions) (*Lease, error) {
	o.MaxWait = -1
	return c.Lock(ctx, key, o)
}

// acquire sets the lease's token, or returns the other holder. Each call is a new write, with a new
// idempotency key: a retry of a failed one would fail forever.
func (l *Lease) acquire(ctx context.Context, value, unique string) (holder Entry, err error) {
	created, err := l.client.txn(ctx, true, Set(l.key, value).If(0).WithTTL(l.ttl))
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

// awaitRelease returns once the key has been deleted. It also returns soon if no node serves the watch, as when
// all are at their limit: its caller then polls.
func (c *Client) awaitRelease(ctx context.Context, key string) {
	for batch, err := range c.watch(ctx, "/v1/kv?watch=true&values=false&prefix="+url.QueryEscape(key), time.Second) {
		if err != nil {
			sleep(ctx, maxBackoff)
			return
		}
		exists := !batch.Reset
		for _, e := range batch.Events {
			if e.Key == key {
				exists = !e.Deleted
			}
		}
		if !exists {
			return
		}
	}
}
