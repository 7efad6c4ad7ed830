package workload

// This file receives the batches of a watch (see watch.go), through the Go client or over plain HTTP. A batch has the
// changes since the previous batch, unless it is a reset, which has the whole state of the watched keys. Over HTTP,
// each batch ends with a token, with which another request can resume the watch. The response to a request is a stream.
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
	call := w.Event("Go "+w.Name, "%s %s", method, w.query.Prefix)
	for batch, err := range batches {
		if err != nil {
			continue // The client reports an outage, and keeps trying.
		}
		read := &model.Read{
			Op: call, Guarantee: history.Watches, Query: &w.query, IsChanges: !batch.Reset, Index: batch.Index,
		}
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
//
// A node may answer any single token with a reset. But if every move to another node ends in a reset or a rejection,
// then tokens evidently work only at the node that issued them.
func (w *watch) followOverHTTP(ctx context.Context) {
	const maxMovesWithoutResume = 15
	tokenIssuer := w.Node
	moves := 0
	hasResumedElsewhere := false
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
		wasServed := len(newBatches) > 0

		// A move counts only if the other node has judged the token, and not if a fault has failed the request.
		if w.Node != tokenIssuer && (wasServed || wasRejected) {
			moves++
			if wasServed && newBatches[0].IsChanges {
				hasResumedElsewhere = true
			}
		}
		if wasServed {
			tokenIssuer = w.Node
		}
		if moves >= maxMovesWithoutResume && !hasResumedElsewhere {
			summary := fmt.Sprintf("a watch moved to another node %d times, and was always reset or rejected", moves)
			w.Violate(verdict.NoProgress, history.Watches, summary)
		}
		w.Think(20 * time.Millisecond)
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
	call := w.Event(w.String(), "GET %s", path)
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
	w.goroutines.Go(func() { w.checkFreshness(ctx, call.Client, node) })
	isResuming := strings.Contains(path, sinceParameter)
	w.receiveAll(call, resp.Body, isResuming)
	return false
}

// receiveAll receives batches until the response ends, and keeps the resume token of the last complete batch.
func (w *watch) receiveAll(call history.Op, body io.Reader, isResuming bool) {
	in := json.NewDecoder(body)
	isFirst := true
	for {
		// A new watch begins with the whole state. Any other batch has changes, unless readBatch finds a reset in it.
		batch := &model.Read{Op: call, Guarantee: history.Watches, Query: &w.query, IsChanges: isResuming || !isFirst}
		token, isComplete := readBatch(w.Env, in, batch)
		if !isComplete {
			return
		}
		w.resumeToken = token
		w.receive(batch, isFirst)
		isFirst = false
	}
}

// receive adds a batch that has just arrived to w.batches, and requires the watch's first batch to be a reset. If the
// watcher has the habit of stalling, receive may then pause.
//
// The first batch of each call must be as current as a linearizable read. Later batches may lag, so they are marked as
// stale reads.
func (w *watch) receive(batch *model.Read, isFirstOfCall bool) {
	batch.Return = w.Now()
	if !isFirstOfCall {
		batch.Call = batch.Return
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

	// A watcher that stalls reads for stallTime, and then pauses for just as long.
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
