package latency

// This file defines the requests that a load sends to random nodes. Each Start method begins to repeat some requests.
// A request returns the operation to time, its kind, and its work: the round trips and fsyncs that it may wait for.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/testkit"
)

const (
	// The load makes the leader send about uplinkBytesPerSecond to its followers, at most. With the jitter of a long
	// path, a much greater load would look like a full link (see "The transport" in kvstore/DESIGN.md).
	uplinkBytesPerSecond = 750_000
	// LargestValue is the largest size to pass to StartWrites. It still allows several writes a second.
	LargestValue = 80_000

	maxWritesPerSecond = 40
	readsPerSecond     = 20
	renewalsPerSecond  = 10
	waitsPerSecond     = 10 // for long polls, and for watches

	// callTimeout ends a call of the Go client that would otherwise wait forever.
	callTimeout = 10 * time.Second
)

// StartWrites times writes of random sizes below largestValue. The larger the values are, the fewer it writes.
func (l *Load) StartWrites(largestValue int) {
	clients := l.rawClients("steady writer")
	filler := strings.Repeat("x", largestValue)
	meanValue, followers := largestValue/2, l.Size-1
	affordable := uplinkBytesPerSecond / (meanValue * followers)
	perSecond := min(max(affordable, 1), maxWritesPerSecond)
	l.repeat(perSecond, func(m measurement, _ int) result {
		node := l.randomNode()
		size := rand.IntN(largestValue)
		write := clients[node].Send(http.MethodPut, l.path("written?ttl=1"), filler[:size])
		op := write.As("%s of %d bytes", write.Text, size)
		return result{op, m.kindAt("writes", node), m.write(node, size)}
	})
}

// StartReads times the requests that write nothing to the log: reads of one key, scans, and renewals of a TTL.
func (l *Load) StartReads() {
	clients := l.rawClients("steady reader")
	clients[l.randomNode()].Send(http.MethodPut, l.path("renewed?ttl=2"), "")
	l.repeat(readsPerSecond, func(m measurement, number int) result {
		node := l.randomNode()
		path := "/v1/kv/" + run.LastingKey
		if number%2 == 0 { // Every other read is a scan.
			path = "/v1/kv?prefix=" + run.LastingKey
		}
		read := clients[node].Send(http.MethodGet, path, "")
		return result{read.Op, m.kindAt("reads", node), m.read(node)}
	})
	l.repeat(renewalsPerSecond, func(m measurement, _ int) result {
		node := l.randomNode()
		renewal := clients[node].Send(http.MethodPost, l.path("renewed?renew=true"), "")
		return result{renewal.Op, "renewals", m.renewal(node)}
	})
}

// StartLongPolls times how soon a waiter's long polls return when its lock is released. Every poll must say that it is
// the waiter's turn.
func (l *Load) StartLongPolls() {
	holders, waiters := l.rawClients("holder"), l.rawClients("waiter")
	l.repeat(waitsPerSecond, func(m measurement, number int) result {
		holder := holders[l.randomNode()]
		waiter := waiters[l.randomNode()]
		release, polls := l.pollDuringRelease(holder, waiter, fmt.Sprint("polled/", number))
		if release.Outcome != history.Succeeded {
			return failedPollOrRelease(release)
		}
		// The time runs from the start of the release to the last response, which may be the release's own.
		last := polls[0]
		if release.Return > last.Return {
			last = release
		}
		for _, poll := range polls {
			if !strings.Contains(poll.Body, `"turn":true`) {
				poll.Outcome = history.Failed
			}
			if poll.Outcome != history.Succeeded {
				return failedPollOrRelease(poll)
			}
			if poll.Return > last.Return {
				last = poll
			}
		}
		op := last.As("%s, timed from the release%s", last.Text, describeWrite(&release))
		op.Call = release.Call
		return result{op, "long polls", m.smallWrite(holder.Node).then(m.askLeader(waiter.Node))}
	})
}

// pollDuringRelease takes a lock by writing its key, and releases it while several long polls are under way. The polls
// arrive about when the release commits, which is when a wake-up is most easily lost.
func (l *Load) pollDuringRelease(holder, waiter *run.HTTPClient, key string) (release run.Response, polls []run.Response) {
	const pollCount = 4
	taken := holder.Send(http.MethodPut, l.path(key), "")
	writeTime := taken.Return - taken.Call
	polls = make([]run.Response, pollCount)
	testkit.Concurrently(1+pollCount, func(k int) {
		if k == 0 { // The first goroutine is the holder, and the others poll.
			release = holder.Send(http.MethodDelete, l.path(key), "")
			return
		}
		l.Sleep(rand.N(writeTime + 1)) // rand.N needs a positive limit.
		polls[k-1] = waiter.Send(http.MethodPost, "/v1/queue?wait=true&waiter=only&key="+l.prefix+key, "")
	})
	return release, polls
}

// failedPollOrRelease returns the result for a failed request. It needs no work, because a failure is not timed.
func failedPollOrRelease(resp run.Response) result {
	op := resp.As("%s → %d %s", resp.Text, resp.Status, strings.TrimSpace(resp.Body))
	return result{op: op, kind: "long polls and releases"}
}

// StartWatches times how soon a watch of the Go client shows a write.
func (l *Load) StartWatches() {
	writers := l.rawClients("writer")
	var watchers []*client.Client
	for node := range l.Size {
		watchers = append(watchers, l.goClientAt(node, &run.Link{NoHandicaps: true}))
	}
	l.repeat(waitsPerSecond, func(m measurement, number int) result {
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
		return result{op, m.kindAt("watches", node), m.smallWrite(writer.Node).then(m.askLeader(node))}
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
			l.clients.Go(write)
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

// rawClients returns an HTTP client for each node of the cluster, indexed by node. These clients never retry.
func (l *Load) rawClients(name string) []*run.HTTPClient {
	var clients []*run.HTTPClient
	for node := range l.Size {
		clients = append(clients, l.NewHTTPClient(history.Latency, name, node, run.NodeTimeout))
	}
	return clients
}

// goClientAt returns a Go client that uses only one node.
func (l *Load) goClientAt(node int, link *run.Link) *client.Client {
	host := node + 1 // Hosts are numbered from 1.
	return l.NewClientAt(cluster.HostAddr(host), link)
}

// path returns the URL path of one of the load's keys. The key may be followed by a query.
func (l *Load) path(key string) string { return "/v1/kv/" + l.prefix + key }
