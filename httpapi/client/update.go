package client

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// This file runs a read-modify-write as a transaction, and runs it again after a conflict.

// Tx collects the reads and writes of one run of an Update function. It is not safe for concurrent use.
type Tx struct {
	client *Client
	ctx    context.Context
	reads  map[string]Entry // the index is 0 if the key did not exist
	writes map[string]Op
	err    error // a failed read prevents the commit even if the function ignores it
	// cluster is the cluster of the first read, to which the other reads and the commit are bound.
	cluster string
}

// Update runs a read-modify-write as a serializable transaction, with optimistic concurrency control: the
// writes of fn are applied atomically, if no key that it read has changed. Otherwise fn runs again, until
// ctx ends, so it must have no other side effects.
//
// If fn returns an error, nothing is written. Update returns that error only after it has confirmed that the
// reads were consistent, so no decision rests on a state that never existed.
func (c *Client) Update(ctx context.Context, fn func(*Tx) error) error {
	for conflicts := 0; ; conflicts++ {
		tx := &Tx{client: c, ctx: ctx, reads: map[string]Entry{}, writes: map[string]Op{}}
		result := fn(tx)
		if result != nil {
			clear(tx.writes)
		}
		if err := tx.commit(); !errors.Is(err, ErrConditionFailed) {
			return cmp.Or(err, result)
		}
		if !sleep(ctx, rand.N(time.Millisecond<<min(conflicts, 6))) {
			return c.ended(ctx)
		}
	}
}

// Get is like Client.Get. It sees the transaction's own writes, which have no index yet. A missing key
// counts as read too: if another client creates that key, the transaction's function runs again.
func (tx *Tx) Get(key string) (Entry, error) {
	if o, written := tx.writes[key]; written {
		if o.kind == "del" {
			return Entry{}, notFound(key)
		}
		return Entry{Key: key, Value: o.value, TTL: o.ttl}, nil
	}
	if _, read := tx.reads[key]; !read {
		if tx.err != nil { // the transaction has failed, so do not wait for the cluster again
			return Entry{}, tx.err
		}
		e, cluster, err := tx.client.get(tx.ctx, key, boundTo(tx.cluster))
		if err != nil && !errors.Is(err, ErrNotFound) {
			tx.err = err
			return Entry{}, err
		}
		tx.reads[key] = e
		tx.cluster = cmp.Or(tx.cluster, cluster)
	}
	if tx.reads[key].Index == 0 {
		return Entry{}, notFound(key)
	}
	return tx.reads[key], nil
}

// Set sets a key when the transaction commits. The key is then permanent, even if it had a TTL.
func (tx *Tx) Set(key, value string) { tx.writes[key] = Set(key, value) }

// SetWithTTL is Set for a key that expires; see [Op.WithTTL]. Passing the TTL from Get restarts the key's TTL, and
// leaves a permanent key permanent.
func (tx *Tx) SetWithTTL(key, value string, ttl time.Duration) {
	tx.writes[key] = Set(key, value).WithTTL(ttl)
}

// Delete deletes a key when the transaction commits.
func (tx *Tx) Delete(key string) { tx.writes[key] = Delete(key) }

func (tx *Tx) commit() error {
	readOnly := len(tx.writes) == 0
	if tx.err != nil || (readOnly && len(tx.reads) <= 1) { // a single read is consistent by itself
		return tx.err
	}
	for key, e := range tx.reads {
		tx.writes[key] = cmp.Or(tx.writes[key], Check(key, e.Index)).If(e.Index)
	}
	policy := call{Idempotent: readOnly}
	if tx.cluster != "" {
		policy.binding = boundTo(tx.cluster)
	}
	_, err := tx.client.txn(tx.ctx, policy, slices.Collect(maps.Values(tx.writes))...)
	if e, ok := errors.AsType[*Error](err); ok && readOnly {
		e.unknown = false // A commit that only checks keys has no effect, whatever its outcome.
	}
	return err
}
