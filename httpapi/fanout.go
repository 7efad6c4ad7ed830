package httpapi

import (
	"context"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

// This file wakes watches. The fanout follows the store's history, and tells each watch which part
// of the history has changes for it. The watch then reads those changes itself (watch.go).

const (
	// markerPeriod is how often the node confirms that it is current, and all watches send a marker.
	markerPeriod = 5 * time.Second
	// watchSilence is how long a watch may go unconfirmed. It then ends, so that its client fails
	// over. This bounds how stale a watcher can be.
	watchSilence = 15 * time.Second
	// After a round, the fanout pauses for as long as the round took, within these bounds. So a
	// change on an idle node is delivered at once, and batches grow with the load.
	minBatchPause, maxBatchPause = time.Millisecond, 10 * time.Millisecond
)

// fanout wakes only the watches that a change concerns, and never waits for any of them. Its
// goroutines run only while there are watches.
type fanout struct {
	store   *kvstore.Store
	cluster *cluster.Server

	mu     sync.Mutex
	topics map[keyRange]map[*subscription]struct{}
	// lengths has the distinct lengths of the topics' prefixes. It is nil if it must be recomputed.
	lengths []int
	stop    context.CancelFunc
}

// subscription is one watch's connection to the fanout.
type subscription struct {
	// wake holds an index while the watch has work. The watch has already been told of every change
	// up to that index that concerns it, so it may skip that part of the history.
	wake chan raft.Index
	// through is the index up to which the woken watch must read the history.
	through atomic.Uint64
	// isConfirmed is set when the watch should send a marker even if it has no changes.
	isConfirmed atomic.Bool
	// silence ends the watch unless the fanout keeps resetting it.
	silence *time.Timer
}

// notify tells the watch that the history between two indexes concerns it. If the watch has not
// taken its previous notification yet, the two merge: the range keeps its start and gets a new end.
func (sub *subscription) notify(after, through raft.Index) {
	sub.through.Store(uint64(through))
	select {
	case sub.wake <- after:
	default:
	}
}

// subscribe notifies sub of all changes that the store has not applied yet, and perhaps of earlier
// changes too.
func (f *fanout) subscribe(keys keyRange, sub *subscription) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.topics) == 0 {
		f.start()
	}
	if f.topics[keys] == nil {
		f.topics[keys] = map[*subscription]struct{}{}
		f.lengths = nil
	}
	f.topics[keys][sub] = struct{}{}
}

func (f *fanout) unsubscribe(keys keyRange, sub *subscription) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.topics[keys], sub)
	if len(f.topics[keys]) == 0 {
		delete(f.topics, keys)
	}
	if len(f.topics) == 0 {
		f.stop()
	}
}

// start starts the fanout's goroutines. The caller holds mu.
func (f *fanout) start() {
	ctx, stop := context.WithCancel(context.Background())
	f.stop = stop
	f.topics = map[keyRange]map[*subscription]struct{}{}
	confirmed := make(chan struct{}, 1)
	go f.confirmCurrent(ctx, confirmed)
	go f.run(ctx, f.store.Applied(), confirmed)
}

// run notifies the watches in rounds. Each round covers the changes since the previous round.
func (f *fanout) run(ctx context.Context, after raft.Index, confirmed <-chan struct{}) {
	wakeAll := false
	for ctx.Err() == nil {
		begin := time.Now()
		subs, through, next := f.findWatches(ctx, after, wakeAll)
		for k, sub := range subs {
			sub.notify(after, through)
			if k%16 == 15 {
				runtime.Gosched() // Thousands of runnable watches would delay Raft: see yield.
			}
		}
		after = through
		cluster.Pause(ctx, min(max(time.Since(begin), minBatchPause), maxBatchPause))
		wakeAll = false
		select {
		case <-next:
		case <-confirmed:
			wakeAll = true
		case <-ctx.Done():
		}
	}
}

// findWatches reads the history from after to its end, and returns the watches that those changes
// concern. It also returns the index of that end, and a channel that the next change closes.
func (f *fanout) findWatches(ctx context.Context, after raft.Index, all bool) (subs []*subscription, through raft.Index, next <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx.Err() != nil {
		return nil, after, nil // The topics may already belong to the next goroutine.
	}
	changed := map[keyRange]bool{}
	through = after
	for next == nil {
		var changes []kvstore.Change
		var complete bool
		changes, through, next, complete = f.store.SharedChanges(through)
		if !complete {
			all = true // The dropped changes may concern any watch.
		}
		for k := range changes {
			f.markTopics(changed, changes[k].Key)
		}
	}
	topics := maps.Keys(changed)
	if all {
		topics = maps.Keys(f.topics)
	}
	for keys := range topics {
		subs = slices.AppendSeq(subs, maps.Keys(f.topics[keys]))
	}
	return subs, through, next
}

// markTopics adds the topics that contain key to changed. The caller holds mu.
func (f *fanout) markTopics(changed map[keyRange]bool, key string) {
	exact := keyRange{prefix: key, exact: true}
	if f.topics[exact] != nil {
		changed[exact] = true
	}
	for _, n := range f.prefixLengths() {
		if n > len(key) {
			continue
		}
		prefix := keyRange{prefix: key[:n]}
		if f.topics[prefix] != nil {
			changed[prefix] = true
		}
	}
}

func (f *fanout) prefixLengths() []int {
	if f.lengths == nil {
		distinct := map[int]bool{}
		for keys := range f.topics {
			distinct[len(keys.prefix)] = true
		}
		f.lengths = slices.Collect(maps.Keys(distinct))
	}
	return f.lengths
}

// confirmCurrent passes a linearizable read barrier every markerPeriod, and then extends the life of
// all watches. Heartbeats would not be proof: a follower may hear its leader and still receive no
// entries.
func (f *fanout) confirmCurrent(ctx context.Context, confirmed chan<- struct{}) {
	for cluster.Pause(ctx, markerPeriod) {
		begin := time.Now()
		if f.cluster.Readable(ctx, false) != nil {
			continue
		}
		f.extendWatches(watchSilence - time.Since(begin))
		select {
		case confirmed <- struct{}{}:
		default:
		}
	}
}

func (f *fanout) extendWatches(life time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, subs := range f.topics {
		for sub := range subs {
			sub.silence.Reset(life)
			sub.isConfirmed.Store(true)
		}
	}
}
