package workload

// This file receives the batches of a watch (see watch.go), through the Go client or over plain HTTP.
//
//   - A batch has the changes since the previous batch, unless it is a reset.
//   - A reset is a batch that has the whole state of the watched keys.
//   - A stream is the response to one HTTP request, and carries a series of batches.
//   - A token ends each batch of a stream. With it, another request can resume the watch after that batch.
//
// Three promises are checked here: a watch begins with a reset, it can resume on another node, and a stream that falls
// behind catches up or ends.

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/verdict"
)

// followWithGoClient receives batches until ctx ends. The Go client reconnects and resumes by itself.
func (w *watch) followWithGoClient(ctx context.Context) {
	method, batches := "Watch", w.goClient.Watch(ctx, w.query.Prefix)
	if w.query.Exact {
		method, batches = "WatchKey", w.goClient.WatchKey(ctx, w.query.Prefix)
	}
	request := w.Event("Go "+w.Name, "%s %s", method, w.query.Prefix)
	for batch, err := range batches {
		if err != nil {
			continue // The client reports an outage, and keeps trying.
		}
		hasOnlyChanges := !batch.Reset
		read := w.newBatch(request, hasOnlyChanges)
		read.Index = batch.Index
		for _, event := range batch.Events {
			entry := entryOf(event.Entry)
			entry.Deleted = event.Deleted
			read.Add(entry)
		}
		isFirst := len(w.batches) == 0
		w.receive(read, isFirst)
	}
}

// followOverHTTP receives batches until ctx ends. Whenever a stream ends, it resumes with the latest token.
func (w *watch) followOverHTTP(ctx context.Context) {
	portability := portabilityCheck{watch: w, tokenIssuer: w.Node}
	for ctx.Err() == nil {
		if w.habits.changesNodes {
			w.NextNode()
		}
		path := watchPath(w.query)
		if w.resumeToken != "" {
			path += sinceParameter + w.resumeToken
		}
		batchesBefore := len(w.batches)
		wasRejected := w.stream(ctx, path)
		newBatches := w.batches[batchesBefore:]
		portability.judgeStream(w.Node, newBatches, wasRejected)
		w.Think(20 * time.Millisecond)
	}
}

// A portabilityCheck checks that a token from one node can resume a watch on another node.
//
// A node may refuse to resume, and send a reset instead. So a single reset proves nothing. But if many moves to another
// node all end in a reset or a rejection, then tokens evidently work only at the node that issued them.
type portabilityCheck struct {
	watch               *watch
	tokenIssuer         int  // the node that issued the latest token
	moves               int  // how often a node has served or rejected another node's token
	hasResumedElsewhere bool // At least one move has resumed the watch without a reset.
}

// judgeStream takes the result of one request to a node: the batches that the node sent, or its rejection.
func (c *portabilityCheck) judgeStream(node int, batches []*model.Read, wasRejected bool) {
	const maxMovesWithoutResume = 15
	wasServed := len(batches) > 0
	// A move counts only if the other node has judged the token, and not if a fault has failed the request.
	isMove := node != c.tokenIssuer && (wasServed || wasRejected)
	if isMove {
		c.moves++
		if wasServed && batches[0].IsChanges {
			c.hasResumedElsewhere = true
		}
	}
	if wasServed {
		c.tokenIssuer = node
	}
	if c.moves >= maxMovesWithoutResume && !c.hasResumedElsewhere {
		summary := fmt.Sprintf("a watch moved to another node %d times, and was always reset or rejected", c.moves)
		c.watch.Violate(verdict.NoProgress, history.Watches, summary)
	}
}

// stream sends one request, and receives the batches of its response. It reports whether the node rejected the request
// as invalid. A node that is unreachable, unavailable or overloaded has not rejected the request.
// While the stream is open, checkFreshness runs beside it.
func (w *watch) stream(ctx context.Context, path string) (wasRejected bool) {
	ctx, endStream := context.WithCancel(ctx)
	defer endStream()
	if w.habits.changesNodes {
		time.AfterFunc(time.Second, endStream)
	}
	request := w.Event(w.String(), "GET %s", path)
	resp, err := w.Open(ctx, http.MethodGet, path, "", nil)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		isUnavailable := resp.StatusCode >= http.StatusInternalServerError
		isOverloaded := resp.StatusCode == http.StatusTooManyRequests
		return !isUnavailable && !isOverloaded
	}
	node := w.Node // The watch may move on while checkFreshness still runs.
	w.goroutines.Go(func() { w.checkFreshness(ctx, request.Client, node) })
	isResuming := strings.Contains(path, sinceParameter)
	w.receiveAll(request, resp.Body, isResuming)
	return false
}

// receiveAll receives batches until the response ends, and keeps the resume token of the last complete batch.
func (w *watch) receiveAll(request history.Op, body io.Reader, isResuming bool) {
	in := json.NewDecoder(body)
	isFirst := true
	for {
		// A new watch begins with the whole state. Any other batch has changes, unless readBatch finds a reset in it.
		expectsOnlyChanges := isResuming || !isFirst
		batch := w.newBatch(request, expectsOnlyChanges)
		token, isComplete := readBatch(w.Env, in, batch)
		if !isComplete {
			return
		}
		w.resumeToken = token
		w.receive(batch, isFirst)
		isFirst = false
	}
}

// newBatch returns an empty batch of the response to a request. Unless hasOnlyChanges is set, the batch is a reset.
func (w *watch) newBatch(request history.Op, hasOnlyChanges bool) *model.Read {
	return &model.Read{Op: request, Guarantee: history.Watches, Query: &w.query, IsChanges: hasOnlyChanges}
}

// receive adds a batch that has just arrived to w.batches, and requires the watch's first batch to be a reset. If the
// watcher has the habit of stalling, receive may then pause.
//
// The first batch after a request, or after the start of the Go client's watch, must be as current as a linearizable
// read. Later batches may lag, so they are marked as stale reads.
func (w *watch) receive(batch *model.Read, isFirstOfRequest bool) {
	// Call and Return are the times at which an operation of the history begins and ends.
	batch.Return = w.Now()
	if !isFirstOfRequest {
		batch.Call = batch.Return // A later batch has no request of its own, so it begins when it arrives.
		batch.Stale = true
	}
	if !batch.IsChanges {
		batch.Text += ", whole state"
	}
	if batch.IsChanges && len(w.batches) == 0 {
		w.Violate(verdict.WrongResult, history.Watches, "a watch did not begin with a reset", batch.Describe(""))
		return
	}
	w.mu.Lock()
	w.batches = append(w.batches, batch)
	w.mu.Unlock()

	// A slow watcher alternates between reading and pausing.
	const stallTime = 3 * time.Second
	if w.habits.stalls && w.Now()-w.lastStallEnd > stallTime {
		w.Sleep(stallTime)
		w.lastStallEnd = w.Now()
	}
}

// checkFreshness runs while a stream from a node is open. The stream must deliver each acknowledged write within
// WatchBound, or end. A paused node can do neither, so the time counts only while the node runs.
func (w *watch) checkFreshness(streamCtx context.Context, watcherName string, node int) {
	opened := w.Now()
	for streamCtx.Err() == nil {
		missing, lastBatch, isBehind := w.firstMissingWrite()
		if isBehind {
			// The time counts from when the write was acknowledged, the stream was open, and the node was running.
			dueSince := max(missing.Return, opened, w.RunningSince(node))
			if w.Overdue(dueSince, WatchBound) {
				summary := fmt.Sprintf("a watch stayed open for %v without receiving an acknowledged change", WatchBound)
				stillOpen := w.Event(watcherName, "still open")
				w.Violate(verdict.NoProgress, history.Watches, summary, missing, lastBatch, stillOpen)
			}
		}
		w.Sleep(500 * time.Millisecond)
	}
}
