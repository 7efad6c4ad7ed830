package bulk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"dbdb/httpapi/client"
)

// This file applies many operations, each of which requires its key to have a certain index. It serves the
// conditional imports and dbdb del --prefix.
//
// One failed condition fails a whole batch. So Apply first looks up the keys of a batch, and sends only the
// operations whose condition holds. If a client changes one of their keys in between, it starts over with each half of
// the batch. Sending the whole batch again could fail for as long as that client keeps writing.
//
// Only one batch is in flight at a time, so a failure leaves the outcome of at most one batch unknown.

// BatchBytes limits the size of a batch. Larger batches are hardly faster, and the log cannot split them.
const BatchBytes = 100 << 10

// Op is an operation of POST /apply, with its condition.
type Op struct {
	Key     string
	IfIndex uint64
	Encoded []byte
	Line    int // the operation's line in an input file, or 0
}

// blame adds the operation's line, if it has one, to an error.
func (o Op) blame(err error) error {
	if o.Line == 0 {
		return err
	}
	return fmt.Errorf("line %d: %w", o.Line, err)
}

// Handler is the part of a command that Apply calls. Each method gets at least one key, and the keys are sorted.
type Handler interface {
	// Send applies a transaction, which has one operation for each of the keys.
	Send(ctx context.Context, keys []string, transaction []byte) error
	// Skip takes the keys whose condition has failed. existing has at least those of them that exist, without the
	// values.
	Skip(ctx context.Context, keys []string, existing map[string]client.Entry) error
}

// Apply passes each operation to the handler, to be sent or skipped. The operations must be sorted by their keys,
// which must be distinct.
func (c *Client) Apply(ctx context.Context, ops []Op, h Handler) error {
	return c.applyBatches(ctx, h, splitIntoBatches(ops))
}

// splitIntoBatches returns batches of at most BatchBytes. A larger operation is a batch by itself.
func splitIntoBatches(all []Op) (batches [][]Op) {
	size := 0
	for _, next := range all {
		nextSize := len(next.Encoded) + len(",")
		if len(batches) == 0 || size+nextSize > BatchBytes {
			batches = append(batches, nil)
			size = 0
		}
		last := len(batches) - 1
		batches[last] = append(batches[last], next)
		size += nextSize
	}
	return batches
}

// applyBatches works through a queue of batches, each sorted by key. If some keys make a batch fail, its halves join
// the queue.
func (c *Client) applyBatches(ctx context.Context, h Handler, queue [][]Op) error {
	for len(queue) > 0 {
		batch := queue[0]
		queue = queue[1:]
		err := c.applyBatch(ctx, h, batch)
		isConflict := errors.Is(err, client.ErrConditionFailed)
		halves := [][]Op{batch[:len(batch)/2], batch[len(batch)/2:]}
		switch {
		case err == nil:
		case isConflict && len(batch) == 1:
			if err := c.skipJustChanged(ctx, h, batch); err != nil {
				return err
			}
		case isConflict:
			// The halves come last. Otherwise the command could trail a client that writes the same keys in order,
			// and fail once for each key.
			queue = append(queue, halves...)
		case !rejectsSomeKey(err):
			return err
		case len(batch) == 1:
			return batch[0].blame(err)
		default:
			// The halves come first, so that a file of denied keys fails after a few requests.
			queue = append(halves, queue...)
		}
	}
	return nil
}

// rejectsSomeKey reports whether a part of a rejected batch might succeed. That is so if the keys are not all under
// one prefix of a scoped token, or if the batch is too large for a proxy.
func rejectsSomeKey(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	statuses := []int{http.StatusRequestEntityTooLarge, http.StatusForbidden}
	return ok && errors.Is(e, client.ErrRejected) && slices.Contains(statuses, e.Status)
}

// applyBatch looks up the keys of a batch, and sends the operations whose condition holds.
func (c *Client) applyBatch(ctx context.Context, h Handler, batch []Op) error {
	existing, err := c.LookUp(ctx, keysOf(batch), false)
	if err != nil {
		return err
	}
	var unchanged, changed []Op
	for _, op := range batch {
		if existing[op.Key].Index == op.IfIndex { // A missing key has index 0.
			unchanged = append(unchanged, op)
		} else {
			changed = append(changed, op)
		}
	}
	if len(unchanged) > 0 {
		if err := h.Send(ctx, keysOf(unchanged), transaction(unchanged)); err != nil {
			return err
		}
	}
	if len(changed) == 0 {
		return nil
	}
	return h.Skip(ctx, keysOf(changed), existing) // This comes last, because a batch that fails is tried again.
}

// skipJustChanged skips a batch whose only key a client has changed since its lookup.
func (c *Client) skipJustChanged(ctx context.Context, h Handler, batch []Op) error {
	existing, err := c.LookUp(ctx, keysOf(batch), false)
	if err != nil {
		return err
	}
	return h.Skip(ctx, keysOf(batch), existing)
}

func keysOf(ops []Op) (keys []string) {
	for _, op := range ops {
		keys = append(keys, op.Key)
	}
	return keys
}

// transaction returns the body of POST /apply. A single operation needs no list, and then a node's error does not
// give it a number.
func transaction(ops []Op) []byte {
	if len(ops) == 1 {
		return ops[0].Encoded
	}
	var operations [][]byte
	for _, op := range ops {
		operations = append(operations, op.Encoded)
	}
	return fmt.Appendf(nil, "[%s]", bytes.Join(operations, []byte(",")))
}
