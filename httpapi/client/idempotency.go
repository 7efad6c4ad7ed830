package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"
)

// This file gives a write its idempotency key and its position, so that a retry is not applied twice. It also
// tracks the attempts that may take effect, on which the outcome of a failed write depends.

const (
	positionHeader       = "Dbdb-Position"
	idempotencyKeyHeader = "Idempotency-Key"
	// positionLifetime is how long a position is reused. The cluster remembers the results of writes for longer.
	positionLifetime = 2 * time.Second
	// positionPath is a cheap scan whose response carries a position. Every token is allowed to request it.
	positionPath = "/v1/kv?limit=1&values=false"
)

// position is a log index that was committed when the client received it. A write carries a position because the
// cluster remembers only recent results. If the cluster has evicted a result since that index, it could miss a
// duplicate, so it rejects the write as stale. The value is empty if a proxy has withheld it.
type position struct {
	value     string
	requested time.Time
}

// errOutdatedPosition tells writeKeys to start over. It never reaches the caller.
var errOutdatedPosition = errors.New("outdated position")

// outdatedPosition returns a rejection, so that [failover.record] never lets the error replace an unknown outcome.
func outdatedPosition() *Error {
	return &Error{Status: http.StatusBadRequest, Code: "stale_position", cause: errOutdatedPosition}
}

// writeKeys runs a write with an idempotency key and a position, which make it safe to repeat. If a proxy blocks the
// position query or removes its header, nothing shows that the key would reach the cluster, so the write gets neither.
func (c *Client) writeKeys(ctx context.Context, write call) (*attempt, error) {
	// One permit covers both requests, so that the position does not age while the write waits for a permit.
	ctx, free, err := c.takePermit(ctx, c.limiters.writes, &write)
	if err != nil {
		return &attempt{}, err
	}
	defer free()
	write.write, write.indexed = true, true
	given := canonical(write.Header)
	key := cmp.Or(given.Get(idempotencyKeyHeader), rand.Text())
	for {
		p, err := c.recentPosition(ctx, write)
		if err != nil {
			return &attempt{}, err
		}
		deduplicates := p.value != ""
		write.hedged = deduplicates
		write.Header = maps.Clone(given)
		write.position = nil
		if deduplicates {
			write.Header.Set(idempotencyKeyHeader, key)
		}
		if deduplicates && given.Get(positionHeader) == "" {
			write.Header.Set(positionHeader, p.value)
			write.position = p
		}
		if write.giveUpAt.IsZero() {
			write.giveUpAt = time.Now().Add(c.retryTimeout)
		}
		a, err := c.run(ctx, write)
		if !errors.Is(err, errOutdatedPosition) {
			return a, err
		}
	}
}

// canonical copies a header and canonicalizes its field names.
func canonical(h http.Header) http.Header {
	copied := http.Header{}
	for name, values := range h {
		copied[http.CanonicalHeaderKey(name)] = values
	}
	return copied
}

// recentPosition returns the cached position, or reads a new one. The read also finds a node with a quorum
// before the write is sent.
func (c *Client) recentPosition(ctx context.Context, write call) (*position, error) {
	if p := c.position.Load(); p != nil && !p.isOld() && !c.isForeign(p) {
		return p, nil
	}
	requested := time.Now()
	a, err := c.run(ctx, call{Request: Request{Path: positionPath}, binding: write.binding, hedged: true, giveUpAt: write.giveUpAt})
	if isRejection(err) { // a node that rejects the scan may still take the write
		return &position{}, nil
	}
	if err != nil {
		return nil, err
	}
	p := &position{a.response.Header.Get(positionHeader), requested}
	c.position.Store(p)
	return p, nil
}

// isOld reports whether the cluster may have evicted results since the position.
func (p *position) isOld() bool { return age(p.requested) > positionLifetime }

// isForeign reports whether a position is from a cluster that the client has left.
func (c *Client) isForeign(p *position) bool {
	cluster, _ := parsePosition(p.value)
	return cluster != "" && cluster != c.identity.current()
}

// sentAttempts tracks the attempts of a write that may take effect. The position can be replaced only while there are
// none. The client cannot wait for a node to reject the position as stale: a proxy may have sent the request twice, so
// the rejection does not prove that the write had no effect.
type sentAttempts struct {
	mu        sync.Mutex
	attempts  []*attempt
	abandoned bool // the write starts over, so no attempt with this position may be sent anymore
}

// admit records an attempt just before it is sent, or returns an error if the write must start over.
func (s *sentAttempts) admit(a *attempt, isOutdated bool) *Error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isOutdated && len(s.attempts) == 0 {
		s.abandoned = true
	}
	if s.abandoned {
		return outdatedPosition()
	}
	s.attempts = append(s.attempts, a)
	return nil
}

// withdraw records that an attempt certainly had no effect.
func (s *sentAttempts) withdraw(a *attempt) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.attempts = slices.DeleteFunc(s.attempts, func(other *attempt) bool { return other == a })
}
