package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"net/http"
	"time"
)

const (
	positionHeader = "Dbdb-Position"
	// idempotencyKeyHeader is in lower case to hide it from net/http, which would resend the request after
	// a broken connection and report only the second attempt.
	idempotencyKeyHeader = "idempotency-key"
	// positionLifetime is short enough that the cluster has evicted no result since.
	positionLifetime = 2 * time.Second
)

// position is a log index that was committed when the client received it. The value is empty if the
// cluster does not deduplicate writes.
type position struct {
	value     string
	requested time.Time
}

// addIdempotencyKey makes a write safe to repeat, if the cluster is known to deduplicate. Finding that out
// after the first attempt would be too late: that attempt may have been applied without its key.
func (c *Client) addIdempotencyKey(ctx context.Context, write *call) error {
	p := c.position.Load()
	if p == nil || age(p.requested) > positionLifetime {
		// This read also finds a node with a quorum before anything is at stake. Any token may send this
		// exact query.
		p = &position{requested: time.Now()}
		resp, err := c.Do(ctx, Request{Path: "/v1/kv?limit=1&values=false"})
		if err != nil && !errors.Is(err, ErrRejected) { // a node that rejects the scan may still take the write
			return err
		}
		if p.value = resp.Header.Get(positionHeader); err == nil {
			c.position.Store(p)
		}
	}
	key, header := write.Header.Get(idempotencyKeyHeader), http.Header{}
	if p.value != "" {
		key, header[positionHeader], write.hedged = cmp.Or(key, rand.Text()), []string{p.value}, true
	}
	maps.Copy(header, write.Header)
	if header.Del(idempotencyKeyHeader); key != "" { // Del removes only the canonical spelling
		header[idempotencyKeyHeader] = []string{key}
	}
	write.Header = header
	return nil
}
