package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"
	"time"
)

// The causes with which a lease's context ends, other than those of its parent, Release and Close.
var (
	ErrLeaseLost    = errors.New("lease lost: its key was deleted or overwritten")
	ErrLeaseExpired = errors.New("lease expired: no node renewed it in time")
)

const releaseTimeout = 5 * time.Second

// Lease is a held lock: a key with a TTL that the client renews in the background.
type Lease struct {
	client *Client
	key    string
	ttl    time.Duration
	token  uint64

	ctx     context.Context
	end     context.CancelCauseFunc
	renewed chan struct{}

	mu sync.Mutex
	// confirmed is when the first attempt of the last successful request was sent. A later attempt may only
	// have replayed its result, which does not restart the TTL.
	confirmed time.Time
}

// Context ends before the lock can expire, and so before another client can hold it. If the key is deleted or
// overwritten, it ends at the next renewal. context.Cause says why.
func (l *Lease) Context() context.Context { return l.ctx }

// Token returns the fencing token, which is larger for each later holder. It is the key's index.
func (l *Lease) Token() uint64 { return l.token }

// Check returns an operation that makes a transaction fail unless the lock is still held.
func (l *Lease) Check() Op { return Check(l.key, l.token) }

// Remaining returns how long the key will certainly not expire, even without another renewal.
func (l *Lease) Remaining() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.ttl-age(l.confirmed), 0)
}

// Renewed receives after a renewal has extended Remaining.
func (l *Lease) Renewed() <-chan struct{} { return l.renewed }

// Release ends the lease, and deletes its key unless another client has it. It takes no context, so that it
// also works during a shutdown, and waits for up to 5 s. After an error, the key expires by itself.
func (l *Lease) Release() error {
	l.end(nil)
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	if _, err := l.client.txn(ctx, true, Delete(l.key).If(l.token)); !errors.Is(err, ErrConditionFailed) {
		return err
	}
	return nil
}

func (l *Lease) start(ctx context.Context) {
	l.ctx, l.end = l.client.bind(ctx)
	l.renewed = make(chan struct{}, 1)
	go l.keepAlive()
}

// keepAlive renews the lease until it ends. No error but the loss of the key is final: a rejected token, for
// example, may be replaced in time.
func (l *Lease) keepAlive() {
	defer l.end(nil)
	interval, margin := min(l.ttl/10, time.Second), l.ttl/10
	expiry := time.AfterFunc(l.Remaining()-margin, func() { l.end(ErrLeaseExpired) })
	defer expiry.Stop()
	for pause := interval - (l.ttl - l.Remaining()); sleep(l.ctx, pause); {
		// Timers stop while the machine is suspended, so Remaining may be over although expiry has not fired.
		ctx, cancel := context.WithTimeout(l.ctx, max(l.Remaining()-margin, interval))
		begin, err := time.Now(), l.renew(ctx)
		cancel()
		switch pause = interval - time.Since(begin); {
		case err == nil:
			expiry.Reset(l.Remaining() - margin)
			select {
			case l.renewed <- struct{}{}:
			default:
			}
		case errors.Is(err, ErrLeaseLost):
			l.end(err)
		case l.Remaining() <= margin:
			l.end(ErrLeaseExpired)
		}
	}
}

func (l *Lease) renew(ctx context.Context) error {
	sent := time.Now()
	_, err := l.client.run(ctx, &call{hedged: true, Request: Request{
		Method: http.MethodPost, Path: keyPath(l.key) + "?renew=true",
		Header: http.Header{"If-Match": {fmt.Sprintf(`"%d"`, l.token)}},
	}})
	if e, ok := errors.AsType[*Error](err); ok && (e.Code == "unknown_key" || e.Code == "condition_failed") {
		return ErrLeaseLost
	}
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.confirmed = sent
	}
	return err
}

// keyPath escapes slashes only if a proxy that cleans paths would alter the key, because Apache rejects %2F.
func keyPath(key string) string {
	escaped := url.PathEscape(key)
	if path.Clean("/"+key) == "/"+key {
		escaped = strings.ReplaceAll(escaped, "%2F", "/")
	}
	return "/v1/kv/" + escaped
}
