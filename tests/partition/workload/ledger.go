package workload

// This file checks the writes of a burst, with which package nemesis overloads the cluster. A rejected write must have
// no effect, an acknowledged write must take effect exactly once, and a slow watch must still show every write.
//
// A burst has too many writes for package model. Instead, each write sets a key of its own. After the burst, one list
// of those keys shows which writes took effect, and at which index.

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// A Ledger records the writes of one burst. Send each write with [Ledger.Write], or send it yourself between
// [Ledger.NewKey] and [Ledger.Add]. These methods may be called concurrently. After the burst, call [Ledger.Audit].
type Ledger struct {
	*run.Env // the run, which has the clock and takes the verdicts

	Prefix string // All keys of the burst begin with it.

	client     *client.Client
	auditBegun chan struct{} // Audit closes it.
	stopWatch  func()

	mu       sync.Mutex             // protects the following fields
	keyCount int                    // how many keys NewKey has returned
	writes   map[string]ledgerWrite // by key
	watched  map[string]uint64      // for each key, the index at which the ledger's watch showed it
}

// A ledgerWrite is a write that has returned.
type ledgerWrite struct {
	history.Op
	index uint64 // 0 unless the write was acknowledged
}

// NewLedger returns an empty ledger, and starts a watch of its keys. The watch tries the given node first.
func NewLedger(env *run.Env, node int) *Ledger {
	l := &Ledger{
		Env:        env,
		Prefix:     fmt.Sprintf("burst/%d/", env.Now().Milliseconds()),
		client:     env.NewClient(node, &run.ClientLink{NoHandicaps: true}),
		writes:     map[string]ledgerWrite{},
		watched:    map[string]uint64{},
		auditBegun: make(chan struct{}),
	}
	ctx, cancel := context.WithCancel(env.Ctx)
	l.stopWatch = cancel
	go l.watchSlowly(ctx)
	return l
}

// Write sets a new key, and records the result. To make the request large, pass a filler, which is a value that the
// same request also stores. All fillers go to one shared key, so that the store stays small.
func (l *Ledger) Write(c *run.HTTPClient, filler string) run.Response {
	key := l.NewKey()
	body := fmt.Sprintf(`{"op":"set","key":%q,"value":""}`, key)
	if filler != "" {
		setFiller := `{"op":"set","key":"` + l.fillerKey() + `","value":"` + filler + `"}`
		body = "[" + body + "," + setFiller + "]"
	}
	resp := c.Send(http.MethodPost, "/apply", body)
	op := resp.As("set %s → %d %s", key, resp.Status, resp.Code())
	l.Add(key, op, resp.Number("Dbdb-Index"))
	return resp
}

func (l *Ledger) fillerKey() string { return l.Prefix + "filler" }

// NewKey returns a key that no other write has.
func (l *Ledger) NewKey() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keyCount++
	return fmt.Sprint(l.Prefix, l.keyCount)
}

// Add records the write of a key, once the write has returned. The index is 0 unless the write was acknowledged.
func (l *Ledger) Add(key string, op history.Op, index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes[key] = ledgerWrite{op, index}
}

// Audit compares the writes with the store and with the watch, and then deletes their keys. The cluster must be
// healthy.
func (l *Ledger) Audit() {
	defer l.client.Close()
	close(l.auditBegun) // The watch may catch up from here on.
	var entries []client.Entry
	l.Await("the keys of a burst are listed", func() bool {
		var err error
		entries, err = l.client.List(l.Ctx, l.Prefix)
		return err == nil
	})
	storedIndexes := map[string]uint64{}
	var deletions []client.Op
	for _, e := range entries {
		storedIndexes[e.Key] = e.Index
		deletions = append(deletions, client.Delete(e.Key))
	}
	if l.Ctx.Err() == nil { // In an aborted run, the list may have failed.
		l.compareWrites(storedIndexes)
		l.awaitWatch(storedIndexes)
	}
	l.stopWatch()
	if len(deletions) > 0 {
		_, _ = l.client.Txn(l.Ctx, deletions...) // If this fails, the remaining keys only slow the run down.
	}
}

// compareWrites reports the first write whose response contradicts the store. A write with an unknown outcome may or
// may not be in the store.
func (l *Ledger) compareWrites(storedIndexes map[string]uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Checked(history.Overload, len(l.writes))
	for _, key := range slices.Sorted(maps.Keys(l.writes)) {
		w := l.writes[key]
		storedIndex := storedIndexes[key]
		isStored := storedIndex != 0
		var summary string
		switch {
		case w.Outcome == history.Failed && isStored:
			summary = "a write that was rejected during a burst took effect"
		case w.Outcome == history.Succeeded && !isStored:
			summary = "a write that was acknowledged during a burst was lost"
		case w.Outcome == history.Succeeded && storedIndex != w.index:
			summary = "a write of a burst took effect twice, or got another write's result"
		default:
			continue
		}
		written := w.As("%s, index %d", w.Text, w.index)
		listed := l.Event("auditor", "list → %s has index %d", key, storedIndex)
		l.Violate(verdict.WrongResult, history.Overload, summary, written, listed)
		return
	}
}

// awaitWatch requires the watch to catch up with every stored key within WatchBound.
func (l *Ledger) awaitWatch(storedIndexes map[string]uint64) {
	begin := l.Now()
	for _, key := range slices.Sorted(maps.Keys(storedIndexes)) {
		for l.watchedIndex(key) < storedIndexes[key] && l.Ctx.Err() == nil {
			if l.Overdue(begin, WatchBound) {
				listed := l.Event("auditor", "list → %s has index %d", key, storedIndexes[key])
				l.Violate(verdict.NoProgress, history.Watches, "a slow watch never showed a write of a burst", listed)
				return
			}
			l.Sleep(50 * time.Millisecond)
		}
	}
}

func (l *Ledger) watchedIndex(key string) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.watched[key]
}

// watchSlowly takes the watch's first batch, and no further batch until the audit begins. The changes of the burst
// therefore pile up in the client and in the node.
func (l *Ledger) watchSlowly(ctx context.Context) {
	for batch, err := range l.client.Watch(ctx, l.Prefix) {
		if err != nil {
			continue // The client reconnects by itself.
		}
		l.checkAndRecordBatch(batch)
		select {
		case <-l.auditBegun:
		case <-ctx.Done():
		}
	}
}

// checkAndRecordBatch notes the keys that the watch shows, and reports a key that it shows twice. Two repetitions are
// allowed: a reset lists all keys anew, and the filler's key is written many times.
func (l *Ledger) checkAndRecordBatch(batch client.Batch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range batch.Events {
		earlierIndex, isRepeated := l.watched[e.Key]
		if isRepeated && !batch.Reset && e.Key != l.fillerKey() {
			summary := "a write of a burst took effect twice, or a watch repeated it"
			shown := l.Event("watcher", "%s changed at the indexes %d and %d", e.Key, earlierIndex, e.Index)
			l.Violate(verdict.WrongResult, history.Overload, summary, l.writes[e.Key].Op, shown)
		}
		l.watched[e.Key] = e.Index
	}
}
