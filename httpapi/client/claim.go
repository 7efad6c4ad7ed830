package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"
)

// This file creates, renews and releases a key with a TTL. Leases, locks and registrations build on it: see
// lease.go, lock.go, queue.go and register.go.

const (
	defaultTTL     = 10 * time.Second
	releaseTimeout = 5 * time.Second
	// cleanupWait is how long a canceled or failed call waits for its cleanup.
	cleanupWait = 500 * time.Millisecond
)

// claim is the key of a lease or a registration. The client owns the key as long as the key keeps the index at which it
// was created, and the client stays in the same cluster.
type claim struct {
	client *Client
	key    string
	ttl    time.Duration

	index   uint64 // 0 while the client does not own the key
	cluster string

	onOtherCluster func(error) // If set, it learns early that a renewal finds only another cluster.
}

// validateClaim rejects invalid arguments before the caller waits for the key.
func validateClaim(key, value string, ttl time.Duration) error {
	switch {
	case ttl < 0 || ttl > maxTTL || ttl%time.Second != 0:
		return invalid("invalid_ttl", "the TTL %v is not whole seconds from 1 s to 24 h", ttl)
	case len(value) > maxValueBytes:
		return invalid("value_too_large", "the value is larger than %d bytes", maxValueBytes)
	}
	return validateKey(key)
}

// renewalInterval is short, so that the owner soon notices that it has lost the key.
func (c *claim) renewalInterval() time.Duration { return min(c.ttl/10, time.Second) }

// create creates the key unless it exists. The write outlasts ctx by cleanupWait, so that a canceled caller can still
// delete the key. Each call has a new idempotency key, or the cluster would replay an earlier call's failure.
func (c *claim) create(ctx context.Context, value string, policy call) error {
	if err := c.client.checkEnded(ctx); err != nil {
		return err
	}
	writing, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(cleanupWait, func() { cancel(errTimeUp) }) })
	defer stop()
	policy.Idempotent, policy.binding = true, boundTo("")
	a, err := c.client.txn(writing, policy, Set(c.key, value).If(0).WithTTL(c.ttl))
	if e, failed := errors.AsType[*Error](err); failed {
		e.ended = c.client.ended(ctx)
		return e
	}
	c.index, c.cluster = resultOf(a).Index, a.servedBy
	return nil
}

// renew restarts the key's TTL. It returns ErrLeaseLost, unwrapped, if the client no longer owns the key.
func (c *claim) renew(ctx context.Context) error {
	_, err := c.client.run(exempt(ctx), call{
		Method: http.MethodPost, Path: keyPath(c.key) + "?renew=true",
		Header: http.Header{"If-Match": {fmt.Sprintf(`"%d"`, c.index)}},
		hedged: true, binding: boundTo(c.cluster), onOtherCluster: c.onOtherCluster,
	})
	if e, ok := errors.AsType[*Error](err); ok && (e.Code == "unknown_key" || e.Code == "condition_failed") {
		return ErrLeaseLost
	}
	return err
}

// release deletes the key unless another client has it. After an error, the key expires by itself.
func (c *claim) release() error {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	policy := call{Idempotent: true, binding: boundTo(c.cluster)}
	_, err := c.client.txn(exempt(ctx), policy, Delete(c.key).If(c.index))
	if errors.Is(err, ErrConditionFailed) {
		return nil
	}
	return err
}

// keyPath returns a key's URL path. Apache rejects %2F, so slashes are escaped only in keys such as "a/../b", which a
// proxy that cleans paths would alter.
func keyPath(key string) string {
	escaped := url.PathEscape(key)
	if path.Clean("/"+key) == "/"+key {
		escaped = strings.ReplaceAll(escaped, "%2F", "/")
	}
	return "/v1/kv/" + escaped
}
