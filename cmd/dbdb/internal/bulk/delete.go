package bulk

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"dbdb/cmd/dbdb/internal/httpclient"
	"dbdb/httpapi/client"
	"dbdb/kvstore/api"
)

// This file deletes many keys.

// CheckWritable fails if the token may not write the whole prefix, so that a deletion is not denied halfway.
// It polls a lock queue with a prefix in place of a key. A node checks the permission to write that prefix before it
// rejects the poll as invalid.
func (c *Client) CheckWritable(ctx context.Context, prefix string) error {
	_, err := c.db.Do(ctx, client.Request{Method: http.MethodPost, Path: "/v1/queue?prefix=" + url.QueryEscape(prefix), Idempotent: true})
	// Of all rejections, only a denial matters.
	if err == nil || (errors.Is(err, client.ErrRejected) && !httpclient.IsDenied(err)) {
		return nil
	}
	return fmt.Errorf("nothing was deleted: checking the token's permissions: %w", err)
}

// ScannedKey is a key with the index that it had in a scan.
type ScannedKey struct {
	Key   string
	Index uint64
}

// encodedKeys limits how many deletions are encoded at once, because a deletion takes more memory than its key.
const encodedKeys = 10_000

// DeleteUnchanged deletes each of the sorted keys, unless it has changed since the scan. It calls count whenever more
// keys are gone. It returns the changed keys that it has found, even if it fails.
func (c *Client) DeleteUnchanged(ctx context.Context, keys []ScannedKey, count func(keys int)) (changed []string, err error) {
	d := &deleter{db: c, count: count}
	for some := range slices.Chunk(keys, encodedKeys) {
		for _, batch := range splitIntoBatches(deletions(some)) {
			// The scan has just looked up the keys, so few batches need another lookup.
			err := d.Send(ctx, keysOf(batch), transaction(batch))
			if errors.Is(err, client.ErrConditionFailed) {
				// Beside a busy writer, a lookup of several pages would be outdated before it ends.
				err = c.applyBatches(ctx, d, slices.Collect(slices.Chunk(batch, PageKeys)))
			}
			if err != nil {
				return d.changed, err
			}
		}
	}
	return d.changed, nil
}

// deletion is an operation of POST /apply.
type deletion struct {
	Op  string `json:"op"`
	Key string `json:"key"`
	If  uint64 `json:"if"`
}

func deletions(keys []ScannedKey) (ops []Op) {
	for _, k := range keys {
		encoded := api.JSON(deletion{Op: "del", Key: k.Key, If: k.Index})
		ops = append(ops, Op{Key: k.Key, IfIndex: k.Index, Encoded: encoded})
	}
	return ops
}

// deleter is the Handler of DeleteUnchanged.
type deleter struct {
	db      *Client
	count   func(keys int)
	changed []string
}

// Send deletes keys in one transaction. A repeated request does no harm, because a key never gets its index back. So
// a lost response is retried even if a proxy keeps the cluster from deduplicating writes.
func (d *deleter) Send(ctx context.Context, keys []string, transaction []byte) error {
	request := client.Request{Method: http.MethodPost, Path: "/apply", Body: transaction, Idempotent: true}
	if _, err := d.db.Do(ctx, request); err != nil {
		return err
	}
	d.count(len(keys))
	return nil
}

// Skip records the keys that another client has written since the scan. A key that is gone counts as deleted: it
// may have expired, or an attempt whose response was lost may have deleted it.
func (d *deleter) Skip(_ context.Context, keys []string, existing map[string]client.Entry) error {
	for _, key := range keys {
		if _, exists := existing[key]; exists {
			d.changed = append(d.changed, key)
		} else {
			d.count(1)
		}
	}
	return nil
}
