package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"dbdb/cmd/dbdb/internal/backup"
	dbdb "dbdb/httpapi/client"
	"dbdb/kvstore"
)

// This file stores the keys of dbdb import --skip-existing.
//
// Each key is set on the condition that it does not exist, and only that condition protects the keys of other
// clients. But one failed condition fails a whole batch. So the creator first looks up the keys of a batch, and sends
// only those that are missing. If a client creates one of them in between, the creator starts over with each half of
// the batch. Sending the whole batch again could fail for as long as that client keeps writing.
//
// Only one batch is in flight at a time. So a failure leaves the outcome of at most one batch unknown, and a later
// line of a key finds that the key exists.

// sortBytes limits how much of the input is sorted at once, and so the memory of the import.
const sortBytes = 4 << 20

// creation is a line of the input, with the operation that creates its key.
type creation struct {
	line      int
	key       string
	operation []byte
}

// creator creates the keys that do not exist, and prints them.
type creator struct {
	*client
	count *counter

	pending      []creation
	pendingBytes int
}

func newCreator(c *client, count *counter) *creator {
	if c.unbuffered == os.Stdout {
		signal.Ignore(syscall.SIGPIPE) // A closed pipe must not end the process before it has named the created keys.
	}
	return &creator{client: c, count: count}
}

func (c *creator) add(ctx context.Context, line backup.Line) error {
	if len(line.Key) > kvstore.MaxKeyBytes { // The key might not fit into the URL of a lookup.
		return fmt.Errorf("line %d: the key is larger than %d bytes", line.Number, kvstore.MaxKeyBytes)
	}
	operation := line.Raw.Operation(`"op":"set","if":0`)
	c.pending = append(c.pending, creation{line: line.Number, key: line.Key, operation: operation})
	c.pendingBytes += len(operation)
	if c.pendingBytes < sortBytes {
		return nil
	}
	return c.createPending(ctx)
}

// hasFailed returns false, because a creator sends nothing in the background.
func (c *creator) hasFailed() bool { return false }

func (c *creator) finish(ctx context.Context, _ int) error { return c.createPending(ctx) }

// createPending creates the pending keys in sorted order, so that a few pages of the store cover a whole batch.
func (c *creator) createPending(ctx context.Context) error {
	sorted := c.pending
	c.pending, c.pendingBytes = nil, 0
	// The sort is stable, so the first line of a repeated key remains.
	slices.SortStableFunc(sorted, func(a, b creation) int { return strings.Compare(a.key, b.key) })
	sorted = slices.CompactFunc(sorted, func(a, b creation) bool { return a.key == b.key })
	return c.createBatches(ctx, splitIntoBatches(sorted))
}

// splitIntoBatches returns batches of at most batchBytes. A larger creation is a batch by itself.
func splitIntoBatches(all []creation) (batches [][]creation) {
	size := 0
	for _, next := range all {
		nextSize := len(next.operation) + len(",")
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

// createBatches works through a queue of batches. If some keys make a batch fail, its halves join the queue.
func (c *creator) createBatches(ctx context.Context, queue [][]creation) error {
	for len(queue) > 0 {
		batch := queue[0]
		queue = queue[1:]
		err := c.create(ctx, batch)
		isConflict := errors.Is(err, dbdb.ErrConditionFailed)
		halves := [][]creation{batch[:len(batch)/2], batch[len(batch)/2:]}
		switch {
		case err == nil:
		case isConflict && len(batch) == 1:
			// A client has just created the key, so it is skipped.
		case isConflict:
			// The halves come last. Otherwise the import could trail a client that creates the same keys in order,
			// and fail once for each key.
			queue = append(queue, halves...)
		case !rejectsSomeKey(err):
			return err
		case len(batch) == 1:
			return fmt.Errorf("line %d: %w", batch[0].line, err)
		default:
			// The halves come first, so that a file of wrong lines fails after a few requests.
			queue = append(halves, queue...)
		}
	}
	return nil
}

// rejectsSomeKey reports whether a part of a rejected batch might succeed. That is so if a line is invalid, or if the
// keys are not all under one prefix of a scoped token.
func rejectsSomeKey(err error) bool {
	e, ok := errors.AsType[*dbdb.Error](err)
	statuses := []int{http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusForbidden}
	return ok && errors.Is(e, dbdb.ErrRejected) && slices.Contains(statuses, e.Status)
}

// create looks up the keys of a batch, and creates the missing keys in one transaction.
func (c *creator) create(ctx context.Context, batch []creation) error {
	var keys []string
	for _, next := range batch {
		keys = append(keys, next.key)
	}
	exists, err := c.lookUp(ctx, keys)
	if err != nil {
		return err
	}
	var missing []string
	var operations [][]byte
	for _, next := range batch {
		if !exists[next.key] {
			missing = append(missing, next.key)
			operations = append(operations, next.operation)
		}
	}
	if len(missing) == 0 {
		return nil
	}

	// Unlike the batch of a plain import, this request is not idempotent: a retry would take the keys of the first
	// attempt for existing keys. The Go client therefore retries it only if the cluster deduplicates writes.
	_, err = c.do(ctx, http.MethodPost, "/apply", transaction(operations))
	if errors.Is(err, dbdb.ErrOutcomeUnknown) {
		_ = printKeys(c.Err, "dbdb: possibly created: ", missing)
	}
	if err != nil {
		return err
	}
	c.count.addQuietly(len(missing)) // A running counter would garble the keys on the screen.
	if err := printKeys(c.unbuffered, "", missing); err != nil {
		_ = printKeys(c.Err, "dbdb: created: ", missing)
		return fmt.Errorf("cannot print the created keys: %w", err)
	}
	return nil
}

// transaction returns the body of POST /apply. A single operation needs no list, and then a node's error does not
// give it a number.
func transaction(operations [][]byte) []byte {
	if len(operations) == 1 {
		return operations[0]
	}
	return fmt.Appendf(nil, "[%s]", bytes.Join(operations, []byte(",")))
}

// printKeys prints one line per key, each of which begins with the label.
func printKeys(out io.Writer, label string, keys []string) error {
	var lines bytes.Buffer
	for _, key := range keys {
		fmt.Fprintf(&lines, "%s%s\n", label, printable(key, 0))
	}
	_, err := lines.WriteTo(out)
	return err
}
