package commands

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"dbdb/cmd/dbdb/internal/backup"
	"dbdb/httpapi/client"
)

// This file applies many operations, each of which requires its key to have a certain index. It serves the
// conditional imports (conditional.go) and dbdb del --prefix.
//
// One failed condition fails a whole batch. So applyBatches first looks up the keys of a batch, and sends only the
// operations whose condition holds. If a client changes one of their keys in between, it starts over with each half of
// the batch. Sending the whole batch again could fail for as long as that client keeps writing.
//
// Only one batch is in flight at a time, so a failure leaves the outcome of at most one batch unknown.

// conditionalOp is an operation of POST /apply, with its condition.
type conditionalOp struct {
	key     string
	ifIndex uint64
	encoded []byte
	line    *backup.Line // the operation's source in an import, or nil
}

// blame adds the operation's line, if it has one, to an error.
func (o conditionalOp) blame(err error) error {
	if o.line == nil {
		return err
	}
	return fmt.Errorf("line %d: %w", o.line.Number, err)
}

// batchHandler is the part of a command that applyBatches calls. Each method gets at least one operation.
type batchHandler interface {
	// send applies the operations in one transaction.
	send(ctx context.Context, ops []conditionalOp) error
	// skip takes the operations whose condition has failed. existing has at least those of their keys that exist,
	// without the values.
	skip(ctx context.Context, ops []conditionalOp, existing map[string]client.Entry) error
}

// splitIntoBatches returns batches of at most batchBytes. A larger operation is a batch by itself.
func splitIntoBatches(all []conditionalOp) (batches [][]conditionalOp) {
	size := 0
	for _, next := range all {
		nextSize := len(next.encoded) + len(",")
		if len(batches) == 0 || size+nextSize > batchBytes {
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
func (inv *invocation) applyBatches(ctx context.Context, h batchHandler, queue [][]conditionalOp) error {
	for len(queue) > 0 {
		batch := queue[0]
		queue = queue[1:]
		err := inv.applyBatch(ctx, h, batch)
		isConflict := errors.Is(err, client.ErrConditionFailed)
		halves := [][]conditionalOp{batch[:len(batch)/2], batch[len(batch)/2:]}
		switch {
		case err == nil:
		case isConflict && len(batch) == 1:
			if err := inv.skipJustChanged(ctx, h, batch); err != nil {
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
func (inv *invocation) applyBatch(ctx context.Context, h batchHandler, batch []conditionalOp) error {
	existing, err := inv.lookUp(ctx, keysOf(batch), false)
	if err != nil {
		return err
	}
	var unchanged, changed []conditionalOp
	for _, op := range batch {
		if existing[op.key].Index == op.ifIndex { // A missing key has index 0.
			unchanged = append(unchanged, op)
		} else {
			changed = append(changed, op)
		}
	}
	if len(unchanged) > 0 {
		if err := h.send(ctx, unchanged); err != nil {
			return err
		}
	}
	if len(changed) == 0 {
		return nil
	}
	return h.skip(ctx, changed, existing) // This comes last, because a batch that fails is tried again.
}

// skipJustChanged skips a batch whose only key a client has changed since its lookup.
func (inv *invocation) skipJustChanged(ctx context.Context, h batchHandler, batch []conditionalOp) error {
	existing, err := inv.lookUp(ctx, keysOf(batch), false)
	if err != nil {
		return err
	}
	return h.skip(ctx, batch, existing)
}

func keysOf(ops []conditionalOp) (keys []string) {
	for _, op := range ops {
		keys = append(keys, op.key)
	}
	return keys
}

// transaction returns the body of POST /apply. A single operation needs no list, and then a node's error does not
// give it a number.
func transaction(ops []conditionalOp) []byte {
	if len(ops) == 1 {
		return ops[0].encoded
	}
	var operations [][]byte
	for _, op := range ops {
		operations = append(operations, op.encoded)
	}
	return fmt.Appendf(nil, "[%s]", bytes.Join(operations, []byte(",")))
}
