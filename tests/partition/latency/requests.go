package latency

// This file defines the writes, reads and renewals that a load sends to random nodes. Each Start method begins to repeat
// some requests. A request returns the operation to time, its kind, and its work: the round trips and fsyncs that it may
// wait for (see work.go).

import (
	"math/rand/v2"
	"net/http"
	"strings"

	"dbdb/tests/partition/run"
)

const (
	// The load makes the leader send about uplinkBytesPerSecond to its followers, at most. With the jitter of a long
	// path, a much greater load would look like a full link (see "Slow links" in rpc/doc.go).
	uplinkBytesPerSecond = 750_000
	// LargestValue is the largest size to pass to StartWrites. It still allows several writes a second.
	LargestValue = 80_000

	maxWritesPerSecond = 40
	readsPerSecond     = 20
	renewalsPerSecond  = 10
)

// StartWrites times writes of random sizes below largestValue. The larger the values are, the fewer it writes.
func (l *Load) StartWrites(largestValue int) {
	clients := l.httpClients("steady writer")
	filler := strings.Repeat("x", largestValue)
	meanValue, followers := largestValue/2, l.Size-1
	writesThatFillUplink := uplinkBytesPerSecond / (meanValue * followers)
	perSecond := min(max(writesThatFillUplink, 1), maxWritesPerSecond)
	l.repeat(perSecond, func(m measurement, _ int) result {
		node := l.randomNode()
		size := rand.IntN(largestValue)
		write := clients[node].Send(http.MethodPut, l.path("written?ttl=1"), filler[:size])
		op := write.As("%s of %d bytes", write.Text, size)
		return result{op: op, kind: m.kindAt(kind{name: "writes", isWrite: true}, node), work: m.writeWork(node, size)}
	})
}

// StartReads times the requests that write nothing to the log: reads of one key, scans, and renewals of a TTL.
func (l *Load) StartReads() {
	clients := l.httpClients("steady reader")
	creator := clients[l.randomNode()]
	creator.Send(http.MethodPut, l.path("renewed?ttl=2"), "") // The renewals keep this key alive.

	l.repeat(readsPerSecond, func(m measurement, number int) result {
		node := l.randomNode()
		path := "/v1/kv/" + run.LastingKey
		isScan := number%2 == 0
		if isScan {
			path = "/v1/kv?prefix=" + run.LastingKey
		}
		read := clients[node].Send(http.MethodGet, path, "")
		return result{op: read.Op, kind: m.kindAt(kind{name: "reads"}, node), work: m.readWork(node)}
	})
	l.repeat(renewalsPerSecond, func(m measurement, _ int) result {
		node := l.randomNode()
		renewal := clients[node].Send(http.MethodPost, l.path("renewed?renew=true"), "")
		return result{op: renewal.Op, kind: kind{name: "renewals"}, work: m.renewalWork(node)}
	})
}
