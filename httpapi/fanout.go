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

const (
	// markerPeriod is how often the node confirms that it is current, and all watches send a marker.
	markerPeriod = 5 * time.Second
	// watchSilence is how long a watch may go unconfirmed. It then ends, so that its client fails over. This
	// bounds how stale a watcher can be.
	watchSilence = 15 * time.Second
	// After a round of deliveries, the next one waits for as long as that took, within these bounds. So a change
	// on an idle node is delivered at once, and batches grow with the load.
	minBatchPause, maxBatchPause = time.Millisecond, 10 * time.Millisecond
	// maxUpdateChanges and maxUpdateBytes bound what a slow watch pins in memory.
	maxUpdateChanges, maxUpdateBytes = 1 << 10, 256 << 10
)

// fanout decodes each change once, and wakes only the watches that it concerns. It never waits for a client: a
// watch that falls behind reads the store's history instead. Its goroutines run only while there are watches.
type fanout struct {
	store   *kvstore.Store
	cluster *cluster.Server

	mu      sync.Mutex
	topics  map[keyRange]map[*subscription]struct{}
	lengths []int // the distinct lengths of the topics' prefixes; nil if they must be recomputed
	stop    context.CancelFunc
}

// subscription is one watch's connection to the fanout.
type subscription struct {
	updates chan update // holds the one that the watch has not taken yet
	silence *time.Timer // ends the watch
	abort   func()      // ends a blocked write

	sending     atomic.Uint64 // one more than the index from which the watch is sending, or 0
	lastSending uint64        // at the last check
}

// update covers the log after from, up to at. No change between the previous update and from concerns the watch.
// An update without changes confirms that the node is current.
type update struct {
	from, at raft.Index
	changes  []kvstore.Change
	bytes    int
	overflow bool // the changes are missing, and must be read from the store
}

// subscribe delivers all changes that the store has not applied yet, and possibly earlier ones.
func (f *fanout) subscribe(keys keyRange, sub *subscription) (unsubscribe func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.topics) == 0 {
		var ctx context.Context
		ctx, f.stop = context.WithCancel(context.Background())
		f.topics = map[keyRange]map[*subscription]struct{}{}
		_, at, _, _ := f.store.Changes(raft.MaxIndex)
		confirmed := make(chan struct{}, 1)
		go f.confirmCurrent(ctx, confirmed)
		go f.run(ctx, at, confirmed)
	}
	if f.topics[keys] == nil {
		f.topics[keys], f.lengths = map[*subscription]struct{}{}, nil
	}
	f.topics[keys][sub] = struct{}{}
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if delete(f.topics[keys], sub); len(f.topics[keys]) == 0 {
			delete(f.topics, keys)
		}
		if len(f.topics) == 0 {
			f.stop()
		}
	}
}

func (f *fanout) run(ctx context.Context, at raft.Index, confirmed <-chan struct{}) {
	stallCheck := time.NewTicker(time.Second)
	defer stallCheck.Stop()
	for everyone, checked := false, at; ctx.Err() == nil; {
		begin := time.Now()
		var next <-chan struct{}
		at, next = f.round(ctx, at, everyone)
		if !f.store.Remembers(checked) { // under heavy writes, a second's worth of pinned values is too much
			checked = at
			f.each(f.abortIfStalled)
		}
		cluster.Pause(ctx, min(max(time.Since(begin), minBatchPause), maxBatchPause))
		everyone = false
		select {
		case <-next:
		case <-confirmed:
			everyone = true
		case <-stallCheck.C:
			f.each(f.abortIfStalled)
		case <-ctx.Done():
		}
	}
}

// round delivers the changes after an index. It returns the new index, and a channel that the next change closes.
func (f *fanout) round(ctx context.Context, from raft.Index, everyone bool) (at raft.Index, next <-chan struct{}) {
	type delivery struct {
		to     *subscription
		update update
	}
	var deliveries []delivery
	f.mu.Lock()
	if ctx.Err() == nil { // otherwise the topics are those of the next goroutine
		var updates map[keyRange]update
		updates, at, next = f.collect(from, everyone)
		for keys, u := range updates {
			u.from, u.at = from, at
			for sub := range f.topics[keys] {
				deliveries = append(deliveries, delivery{sub, u})
			}
		}
	}
	f.mu.Unlock()
	for k, d := range deliveries {
		select {
		case missed := <-d.to.updates:
			d.update = update{from: missed.from, overflow: true}
		default:
		}
		if d.to.updates <- d.update; k%16 == 15 {
			runtime.Gosched() // thousands of runnable goroutines would delay heartbeats, and depose the leader
		}
	}
	return at, next
}

// collect groups the changes after an index by topic. The caller holds mu.
func (f *fanout) collect(from raft.Index, everyone bool) (updates map[keyRange]update, at raft.Index, next <-chan struct{}) {
	updates, at = map[keyRange]update{}, from
	lost := false
	for next == nil {
		var changes []kvstore.Change
		var complete bool
		changes, at, next, complete = f.store.Changes(at)
		lost = lost || !complete
		for _, c := range changes {
			f.match(updates, keyRange{prefix: c.Key, exact: true}, c)
			for _, n := range f.prefixLengths() {
				if n <= len(c.Key) {
					f.match(updates, keyRange{prefix: c.Key[:n]}, c)
				}
			}
		}
	}
	if everyone || lost {
		for keys := range f.topics {
			if _, has := updates[keys]; !has || lost {
				updates[keys] = update{overflow: lost}
			}
		}
	}
	return updates, at, next
}

func (f *fanout) match(updates map[keyRange]update, keys keyRange, c kvstore.Change) {
	if f.topics[keys] == nil {
		return
	}
	u := updates[keys]
	if u.overflow || len(u.changes) == maxUpdateChanges || u.bytes > maxUpdateBytes {
		u = update{overflow: true}
	} else {
		u.changes, u.bytes = append(u.changes, c), u.bytes+len(c.Key)+len(c.Value)
	}
	updates[keys] = u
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

// confirmCurrent passes a linearizable read barrier every markerPeriod, and then extends the life of all watches.
// Heartbeats would not be proof: a follower may hear its leader and still receive no entries.
func (f *fanout) confirmCurrent(ctx context.Context, confirmed chan<- struct{}) {
	for cluster.Pause(ctx, markerPeriod) {
		begin := time.Now()
		if f.cluster.Readable(ctx, false) != nil {
			continue
		}
		f.each(func(sub *subscription) { sub.silence.Reset(watchSilence - time.Since(begin)) })
		select {
		case confirmed <- struct{}{}:
		default:
		}
	}
}

// abortIfStalled ends a watch that has made no progress since the last check, and pins values that the store's
// history has dropped. Otherwise each client that stops reading could pin different ones.
func (f *fanout) abortIfStalled(sub *subscription) {
	sending := sub.sending.Load()
	if sending != 0 && sending == sub.lastSending && !f.store.Remembers(raft.Index(sending-1)) {
		sub.abort()
	}
	sub.lastSending = sending
}

func (f *fanout) each(do func(*subscription)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, subs := range f.topics {
		for sub := range subs {
			do(sub)
		}
	}
}
