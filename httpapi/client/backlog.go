package client

import "context"

// This file holds the changes that wait for the consumer of a watch.

const (
	// maxMergedBytes limits a merged batch. Beyond it, the watch stops reading until its consumer has caught up.
	maxMergedBytes = 4 << 20
	// eventBytes approximates the size of an Event without its key and value.
	eventBytes = 64
)

// delivery is what a watch yields: a batch or an error.
type delivery struct {
	batch Batch
	err   error
	bytes int // the approximate size of the batch's events
}

func deliveryOf(b Batch) delivery {
	d := delivery{batch: b}
	for _, e := range b.Events {
		d.bytes += eventBytes + len(e.Key) + len(e.Value)
	}
	return d
}

// backlog holds the one delivery that waits for a watch's consumer. Batches that arrive meanwhile are merged into
// it, so that a slow consumer skips intermediate states instead of falling ever further behind.
type backlog chan delivery

func newBacklog() backlog { return make(backlog, 1) }

// add adds a delivery, and returns false if ctx ends first. Only one goroutine may call it.
func (b backlog) add(ctx context.Context, next delivery) bool {
	select {
	case waiting := <-b:
		if merged, ok := merge(waiting, next); ok {
			next = merged
		} else {
			b <- waiting
		}
	default:
	}
	select {
	case b <- next:
		return true
	case <-ctx.Done():
		return false
	}
}

// merge combines two consecutive deliveries, if possible. An error replaces an error, and a reset replaces any batch.
func merge(first, second delivery) (merged delivery, ok bool) {
	switch {
	case first.err != nil || second.err != nil:
		return second, first.err != nil && second.err != nil
	case second.batch.Reset:
		return second, true
	case first.batch.Reset: // A reset lists a whole state, so it must not gain deletions or repeated keys.
		return delivery{}, false
	case first.bytes+second.bytes > maxMergedBytes:
		return delivery{}, false
	}
	second.batch.Events = append(first.batch.Events, second.batch.Events...)
	second.bytes += first.bytes
	return second, true
}
