package partition

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"dbdb/httpapi/client"
)

// This file runs watches, and checks that they keep up. The model judges what they show.

// watchBound is how long a watch may stay open without receiving a change: 15 s as documented, plus slack.
const watchBound = 18 * time.Second

// movesToResume is the number of node changes within which a watch must resume at least once without a reset.
const movesToResume = 15

// watchOptions say how a watcher behaves. The zero value stays with one node and one prefix, over raw HTTP.
type watchOptions struct {
	moves      bool // to the next node, each second
	stalls     bool // it stops reading now and then
	switches   bool // to other keys, every few seconds
	lags       bool // it scans, and resumes from the scan's token only seconds later
	usesClient bool
}

func watchers(r *run) {
	all := append(make([]watchOptions, r.size),
		watchOptions{moves: true}, watchOptions{stalls: true}, watchOptions{switches: true}, watchOptions{switches: true}, watchOptions{switches: true, lags: true},
		watchOptions{usesClient: true, stalls: true}, watchOptions{usesClient: true, switches: true})
	concurrently(len(all), func(k int) {
		c := r.newHTTPClient(watches, fmt.Sprint("watcher ", k+1), k%r.size, 0)
		var goClient *client.Client
		if all[k].usesClient {
			goClient = r.newClient(k, &clientLink{})
		}
		for d := r.newGenerator(0); r.ctx.Err() == nil && !r.api.isComplete.Load(); c.nextNode() {
			w := watch{httpClient: c, client: goClient, watchOptions: all[k], since: pick("", "0-0", "00000000-5")}
			w.query.prefix = appPrefix + pick("", "a", "b")
			if w.switches {
				w.query = d.keyRange()
				w.query.keysOnly = !w.usesClient && oneIn(4)
			}
			w.supervise()
		}
	})
	// So far, each node has always had a watch. Now its only watch ends just as the next one begins.
	c := r.newHTTPClient(watches, "lone watcher", rand.IntN(r.size), 0)
	for round := 0; round < 10 && !r.world.Slow; round++ {
		watchOneChange(c, fmt.Sprint("lone/", round))
	}
}

// watchOneChange requires a new watch in a healed cluster to deliver a change.
func watchOneChange(c *httpClient, key string) {
	ctx, end := context.WithTimeout(c.ctx, watchBound)
	defer end()
	path := query{prefix: key}.path() + "&watch=true"
	opened := c.event(c.String(), "GET %s", path)
	resp, err := c.open(ctx, http.MethodGet, path, "", nil)
	if err != nil {
		return
	}
	defer resp.Body.Close()
	put := c.send(http.MethodPut, keyPath(key), "")
	if resp.StatusCode != http.StatusOK || put.Outcome != succeeded {
		return
	}
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if strings.Contains(lines.Text(), key) {
			c.checked(watches, 1)
			return
		}
	}
	if c.ctx.Err() == nil {
		c.violate(watches, "a watch in a healthy cluster ended without an acknowledged change", opened, put.op)
	}
}

// watch follows one range of keys, through any number of streams.
type watch struct {
	*httpClient
	watchOptions
	client     *client.Client
	query      query
	since      string // the resume token
	awakeSince time.Duration
	goroutines sync.WaitGroup

	mu      sync.Mutex
	batches []*read
	passed  int // the number of writes that lag has already checked
}

// supervise runs the watch for a while. If the run ends meanwhile, the watch must catch up.
func (w *watch) supervise() {
	ctx, stop := context.WithCancel(w.ctx)
	end := never
	if w.switches {
		end = w.now() + rand.N(10*time.Second)
	}
	awaitEnd := func(end time.Duration) {
		for w.now() < end && !w.api.isComplete.Load() && ctx.Err() == nil {
			w.sleep(200 * time.Millisecond)
		}
	}
	w.goroutines.Go(func() {
		if w.usesClient {
			w.followClient(ctx)
			return
		}
		if w.lags {
			w.stream(ctx, w.query.path())
			awaitEnd(end - time.Second)
		}
		w.followRaw(ctx)
	})
	awaitEnd(end)
	for healed := w.now(); w.api.isComplete.Load() && ctx.Err() == nil; w.sleep(50 * time.Millisecond) {
		lag := w.lag()
		if lag == nil {
			break
		}
		if w.overdue(healed, watchBound) {
			w.violate(watches, "a watcher did not catch up after all faults were healed", lag...)
		}
	}
	stop()
	w.goroutines.Wait()
	w.checked(watches, len(w.batches))
	w.api.addView(w.batches...)
}

// lag returns the first acknowledged set that the watch lacks, and the watch's last batch. It returns nil
// if the watch is current.
func (w *watch) lag() []op {
	w.mu.Lock()
	defer w.mu.Unlock()
	last := &read{op: op{Client: w.name, Text: "no batch of " + w.query.prefix, Outcome: failed}}
	if len(w.batches) > 0 {
		last = w.batches[len(w.batches)-1]
	}
	isWatched := func(a action) bool { return a.kind == setKey && w.query.contains(a.key) }
	for _, written := range w.api.writesSoFar()[w.passed:] {
		if written.index > last.index && slices.ContainsFunc(written.actions, isWatched) {
			return []op{written.describe(""), last.describe("")}
		}
		w.passed++
	}
	return nil
}

// accept records a batch that has just arrived. The first batch after a call must be current.
func (w *watch) accept(b *read, isFirst bool) {
	const stallTime = 3 * time.Second
	b.Return = w.now()
	if !isFirst {
		b.Call = b.Return
		b.stale = true
	}
	if !b.isChanges {
		b.Text += ", whole state"
	}
	if b.isChanges && len(w.batches) == 0 {
		w.violate(watches, "a watch did not begin with a reset", b.describe(""))
		return
	}
	w.mu.Lock()
	w.batches = append(w.batches, b)
	w.mu.Unlock()
	if w.stalls && w.now()-w.awakeSince > stallTime {
		w.sleep(stallTime)
		w.awakeSince = w.now()
	}
}

func (w *watch) followClient(ctx context.Context) {
	method, batches := "Watch", w.client.Watch(ctx, w.query.prefix)
	if w.query.exact {
		method, batches = "WatchKey", w.client.WatchKey(ctx, w.query.prefix)
	}
	call := w.event("Go "+w.name, "%s %s", method, w.query.prefix)
	for batch, err := range batches {
		if err != nil {
			continue
		}
		b := &read{op: call, guarantee: watches, query: &w.query, isChanges: !batch.Reset, index: batch.Index}
		for _, event := range batch.Events {
			e := entryOf(event.Entry)
			e.deleted = event.Deleted
			b.add(e)
		}
		w.accept(b, len(w.batches) == 0)
	}
}

// followRaw reconnects with its resume token whenever a stream ends.
func (w *watch) followRaw(ctx context.Context) {
	// A single reset is legal, so only a series of resets shows that tokens fail on other nodes.
	issuer, moved, resumed := w.node, 0, false
	for ; ctx.Err() == nil; w.think(20 * time.Millisecond) {
		if w.moves {
			w.nextNode()
		}
		before := len(w.batches)
		isRejected := w.stream(ctx, strings.TrimSuffix(w.query.path()+"&watch=true&since="+w.since, "&since="))
		isServed := len(w.batches) > before
		if w.node != issuer && (isServed || isRejected) {
			moved++
			resumed = resumed || isServed && w.batches[before].isChanges
		}
		if isServed {
			issuer = w.node
		}
		if moved >= movesToResume && !resumed {
			w.violate(watches, fmt.Sprintf("a watch moved to another node %d times, and was always reset or rejected", moved))
		}
	}
}

// stream sends one request, and accepts the batches of its response.
func (w *watch) stream(ctx context.Context, path string) (isRejected bool) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	if w.moves {
		time.AfterFunc(time.Second, end)
	}
	call := w.event(w.String(), "GET %s", path)
	resp, err := w.open(ctx, http.MethodGet, path, "", nil)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return resp.StatusCode < 500 && resp.StatusCode != http.StatusTooManyRequests
	}
	node := w.node
	w.goroutines.Go(func() { w.checkFreshness(ctx, call.Client, node) })
	w.acceptAll(call, resp.Body, strings.Contains(path, "&since="))
	return false
}

func (w *watch) acceptAll(call op, body io.Reader, resumes bool) {
	in := json.NewDecoder(body)
	for isFirst := true; ; isFirst = false {
		b := &read{op: call, guarantee: watches, query: &w.query, isChanges: resumes || !isFirst}
		since, isComplete := w.readBatch(in, b)
		if !isComplete {
			return
		}
		w.since = since
		w.accept(b, isFirst)
	}
}

// checkFreshness requires an open stream to catch up or end. A paused node can do neither.
func (w *watch) checkFreshness(stream context.Context, name string, node int) {
	for opened := w.now(); stream.Err() == nil; w.sleep(500 * time.Millisecond) {
		lag := w.lag()
		if lag != nil && w.overdue(max(lag[0].Return, opened, w.availability.of(node).runningSince), watchBound) {
			summary := fmt.Sprintf("a watch stayed open for %v without receiving an acknowledged change", watchBound)
			w.violate(watches, summary, append(lag, w.event(name, "still open"))...)
		}
	}
}
