package workload

// This file checks watches: a watch shows every change of its keys in order, and catches up once the faults have ended.
//
// Watchers with different habits follow the keys that the users of users.go write. This file starts and stops their
// watches, and checks that the watches keep up. watchstream.go reads their batches, and package model judges those.

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

// WatchBound is how long a watch may stay open without receiving a committed change: 15 s as documented, plus slack.
const WatchBound = 18 * time.Second

// noTimeout is the timeout of an HTTP client whose responses are streams.
const noTimeout = 0

// watchOptions say how a watcher behaves. With the zero value, it stays with one node and one prefix, over plain HTTP.
type watchOptions struct {
	moves        bool // It ends each stream after a second, and resumes at the next node.
	stalls       bool // It stops reading for a few seconds now and then.
	switchesKeys bool // It begins a new watch of other keys every few seconds.
	resumesLate  bool // It begins with a scan, and resumes from the scan's token only seconds later.
	usesGoClient bool
}

// runWatchers runs a plain watcher at each node, and several watchers with special habits.
func runWatchers(r *run.Env) {
	watchers := make([]watchOptions, r.Size)
	watchers = append(watchers,
		watchOptions{moves: true},
		watchOptions{stalls: true},
		watchOptions{switchesKeys: true},
		watchOptions{switchesKeys: true},
		watchOptions{switchesKeys: true, resumesLate: true},
		watchOptions{usesGoClient: true, stalls: true},
		watchOptions{usesGoClient: true, switchesKeys: true},
	)
	testkit.Concurrently(len(watchers), func(k int) { runWatcher(r, k, watchers[k]) })

	// So far, each node has always had a watch. From here on, a node's only watch ends just as its next watch begins.
	const loneWatches = 10
	c := r.NewHTTPClient(history.Watches, "lone watcher", rand.IntN(r.Size), noTimeout)
	if !r.World.Slow {
		for round := range loneWatches {
			watchOneChange(c, fmt.Sprint("lone/", round))
		}
	}
}

// runWatcher runs one watch after another, until the users have stopped writing.
func runWatcher(r *run.Env, number int, options watchOptions) {
	c := r.NewHTTPClient(history.Watches, fmt.Sprint("watcher ", number+1), number%r.Size, noTimeout)
	var goClient *client.Client
	if options.usesGoClient {
		goClient = r.NewClient(number, &run.Link{})
	}
	gen := newGenerator(r, 0)
	for r.Ctx.Err() == nil && !r.Recorded.IsComplete.Load() {
		w := watch{HTTPClient: c, watchOptions: options, goClient: goClient}
		w.since = pick("", resetToken, foreignToken) // In each case, the watch must begin with the whole state.
		w.query.Prefix = appPrefix + pick("", "a", "b")
		if w.switchesKeys {
			w.query = gen.keyRange()
			w.query.KeysOnly = !w.usesGoClient && run.OneIn(4)
		}
		w.run()
		c.NextNode()
	}
}

// A watch follows one range of keys, through any number of streams. A stream is the response to one request.
type watch struct {
	*run.HTTPClient
	watchOptions
	goClient     *client.Client // nil unless usesGoClient is set
	query        model.Query
	since        string // the token with which the next stream resumes
	lastStallEnd time.Duration
	goroutines   sync.WaitGroup

	// mu protects the following fields. Only one goroutine appends to batches, and may read them without mu.
	mu            sync.Mutex
	batches       []*model.Read
	writesChecked int // how many of the recorded writes firstMissingWrite need not look at again
}

// run follows the keys until it is time to switch to other keys, or until the users have stopped writing. In the second
// case, the watch must catch up. Finally, run records the batches for the model.
func (w *watch) run() {
	ctx, stop := context.WithCancel(w.Ctx)
	end := history.Never
	if w.switchesKeys {
		end = w.Now() + rand.N(10*time.Second)
	}
	w.goroutines.Go(func() {
		if w.usesGoClient {
			w.followWithGoClient(ctx)
			return
		}
		if w.resumesLate {
			w.stream(ctx, scanPath(w.query))
			w.waitUntil(ctx, end-time.Second)
		}
		w.followOverHTTP(ctx)
	})
	w.waitUntil(ctx, end)
	w.awaitCatchUp(ctx)
	stop()
	w.goroutines.Wait()
	w.Checked(history.Watches, len(w.batches))
	w.Recorded.AddView(w.batches...)
}

// waitUntil returns at about the given time, or earlier if the users stop writing or ctx ends.
func (w *watch) waitUntil(ctx context.Context, at time.Duration) {
	for w.Now() < at && !w.Recorded.IsComplete.Load() && ctx.Err() == nil {
		w.Sleep(200 * time.Millisecond)
	}
}

// awaitCatchUp requires the watch to show the last writes within WatchBound. It does nothing while users still write.
func (w *watch) awaitCatchUp(ctx context.Context) {
	begin := w.Now()
	for w.Recorded.IsComplete.Load() && ctx.Err() == nil {
		missing, lastBatch, isBehind := w.firstMissingWrite()
		if !isBehind {
			return
		}
		if w.Overdue(begin, WatchBound) {
			summary := "a watcher did not catch up after all faults were healed"
			w.Violate(verdict.NoProgress, history.Watches, summary, missing, lastBatch)
		}
		w.Sleep(50 * time.Millisecond)
	}
}

// firstMissingWrite looks for an acknowledged write that sets a watched key, and is newer than the watch's last batch.
// It returns that write and that batch as evidence. Deletes do not count, because deleting a missing key is no change.
func (w *watch) firstMissingWrite() (missing, lastBatch history.Op, isBehind bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	last := &model.Read{Op: history.Op{Client: w.Name, Text: "no batch of " + w.query.Prefix, Outcome: history.Failed}}
	if len(w.batches) > 0 {
		last = w.batches[len(w.batches)-1]
	}
	setsWatchedKey := func(a model.Action) bool { return a.Kind == model.SetKey && w.query.Contains(a.Key) }
	unchecked := w.Recorded.WritesSoFar()[w.writesChecked:]
	for _, write := range unchecked {
		if write.Index > last.Index && slices.ContainsFunc(write.Actions, setsWatchedKey) {
			return write.Describe(""), last.Describe(""), true
		}
		w.writesChecked++
	}
	return history.Op{}, history.Op{}, false
}

// watchOneChange opens a watch of a new key in the healed cluster, and sets the key. The watch must show that change.
func watchOneChange(c *run.HTTPClient, key string) {
	ctx, cancel := context.WithTimeout(c.Ctx, WatchBound)
	defer cancel()
	path := watchPath(model.Query{Prefix: key})
	opened := c.Event(c.String(), "GET %s", path)
	resp, err := c.Open(ctx, http.MethodGet, path, "", nil)
	if err != nil {
		return // Other workloads check that the node is available.
	}
	defer resp.Body.Close()
	put := c.Send(http.MethodPut, keyPath(key), "")
	if resp.StatusCode != http.StatusOK || put.Outcome != history.Succeeded {
		return
	}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		if strings.Contains(lines.Text(), key) {
			c.Checked(history.Watches, 1)
			return
		}
	}
	if c.Ctx.Err() == nil {
		summary := "a watch in a healthy cluster ended without an acknowledged change"
		c.Violate(verdict.NoProgress, history.Watches, summary, opened, put.Op)
	}
}
