package latency

// This file times the requests that wait for another client's write: long polls of a lock's queue, and watches. Their
// time runs from the start of that write. Their work (see work.go) therefore includes the write, and then the round trips
// that bring the news from the leader to the waiting client.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/testkit"
)

// wakeUpsPerSecond is the rate of the releases that end long polls, and also of the writes that watches wait for.
const wakeUpsPerSecond = 10

// StartLongPolls times how soon a waiter's long polls return when its lock is released. Every poll must say that it is
// the waiter's turn.
func (l *Load) StartLongPolls() {
	holders, waiters := l.httpClients("holder"), l.httpClients("waiter")
	l.repeat(wakeUpsPerSecond, func(m measurement, number int) result {
		holder := holders[l.randomNode()]
		waiter := waiters[l.randomNode()]
		release, polls := l.pollDuringRelease(holder, waiter, fmt.Sprint("polled/", number))
		if release.Outcome != history.Succeeded {
			return failedPollOrRelease(release)
		}
		for _, poll := range polls {
			hasTurn := strings.Contains(poll.Body, `"turn":true`)
			if !hasTurn {
				poll.Outcome = history.Failed
			}
			if poll.Outcome != history.Succeeded {
				return failedPollOrRelease(poll)
			}
		}
		last := lastToReturn(release, polls)
		op := last.As("%s, timed from the release%s", last.Text, describeWrite(&release))
		op.Call = release.Call
		releaseAndNews := m.smallWriteWork(holder.Node).then(m.leaderWork(waiter.Node))
		return result{op: op, kind: kind{name: "long polls"}, work: releaseAndNews}
	})
}

// pollDuringRelease takes a lock by writing its key, and releases it while several long polls are in flight. The polls
// arrive about when the release commits, which is when a wake-up is most easily lost. It returns the responses to the
// release and to the polls.
func (l *Load) pollDuringRelease(holder, waiter *run.HTTPClient, key string) (run.Response, []run.Response) {
	const pollCount = 4
	taken := holder.Send(http.MethodPut, l.path(key), "")
	writeTime := taken.Return - taken.Call
	var release run.Response
	polls := make([]run.Response, pollCount)
	testkit.Concurrently(1+pollCount, func(k int) {
		if k == 0 { // The first goroutine is the holder, and the others poll.
			release = holder.Send(http.MethodDelete, l.path(key), "")
			return
		}
		// The release takes about as long as the first write did. rand.N needs a positive limit.
		l.Sleep(rand.N(writeTime + 1))
		polls[k-1] = waiter.Send(http.MethodPost, "/v1/queue?wait=true&waiter=only&key="+l.prefix+key, "")
	})
	return release, polls
}

// lastToReturn returns the response that arrived last, which may be the release's own.
func lastToReturn(release run.Response, polls []run.Response) run.Response {
	last := polls[0]
	if release.Return > last.Return {
		last = release
	}
	for _, poll := range polls {
		if poll.Return > last.Return {
			last = poll
		}
	}
	return last
}

// failedPollOrRelease returns the result for a failed request. It needs no work, because a failure is not timed.
func failedPollOrRelease(resp run.Response) result {
	op := resp.As("%s → %d %s", resp.Text, resp.Status, strings.TrimSpace(resp.Body))
	return result{op: op, kind: kind{name: "long polls and releases"}}
}

// StartWatches times how soon a watch of the Go client shows a write.
func (l *Load) StartWatches() {
	writers := l.httpClients("writer")
	var watchers []*client.Client
	for node := range l.Size {
		watchers = append(watchers, l.goClientAt(node, newLink()))
	}
	l.repeat(wakeUpsPerSecond, func(m measurement, number int) result {
		writer := writers[l.randomNode()]
		node := l.randomNode()
		key := fmt.Sprint("watched/", number)
		var write atomic.Pointer[run.Response] // The watch may show the write before the write returns.
		op := l.awaitChange(watchers[node], l.prefix+key, func() {
			resp := writer.Send(http.MethodPut, l.path(key+"?ttl=1"), "")
			write.Store(&resp)
		})
		op.Text += describeWrite(write.Load())
		op.Client = "watcher at " + history.NodeName(node)
		writeAndNews := m.smallWriteWork(writer.Node).then(m.leaderWork(node))
		return result{op: op, kind: m.kindAt(kind{name: "watches"}, node), work: writeAndNews}
	})
}

// awaitChange opens a watch of a key, and then calls write in the background. It returns an operation that lasts from
// the start of the write to its event. The operation has failed if no event arrives within callTimeout.
func (l *Load) awaitChange(watcher *client.Client, key string, write func()) history.Op {
	ctx, cancel := context.WithTimeout(l.Ctx, callTimeout)
	defer cancel()
	op := history.Op{Text: "WatchKey " + key + ", timed from a write", Call: l.Now(), Outcome: history.Failed}
	for batch, err := range watcher.WatchKey(ctx, key) {
		if err != nil {
			continue // The watch retries by itself.
		}
		if len(batch.Events) > 0 {
			op.Outcome = history.Succeeded
			break
		}
		if batch.Reset { // The watch has delivered its initial state, so it is open.
			op.Call = l.Now()
			l.goroutines.Go(write)
		}
	}
	op.Return = l.Now()
	return op
}

// describeWrite shows how much of a wait was due to the write that ends it. The write is nil if it has not returned.
func describeWrite(write *run.Response) string {
	if write == nil {
		return " (the write itself had not returned yet)"
	}
	took := write.Return - write.Call
	return fmt.Sprintf(" (the write itself: %v, %s)", took.Round(printPrecision), write.Outcome)
}
