package httpapi

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

const (
	// maxWatches is how many clients may follow the changes.
	maxWatches = 256
	// maxTurns is how many watches begin to send the state at a time: all at once would take so long
	// that changes which must follow are forgotten. After turnTime a watch goes on beside the next
	// ones, so that they do not wait for slow clients.
	maxTurns = 2
	turnTime = 100 * time.Millisecond
	// markerPeriod is how often a watch confirms that its node is current, and sends a marker.
	markerPeriod = 5 * time.Second
	// batchPeriod is the time between two batches of changes. With one for each write, hundreds of
	// watches would need more CPU than the writes.
	batchPeriod = 10 * time.Millisecond
	// watchSilence is how long a watch may go unconfirmed. It then ends, so that its client
	// fails over. This bounds how stale a watcher can be.
	watchSilence = 15 * time.Second
)

// watch answers GET /v1/kv?watch=true: the state, and then each change in the order of the log. With
// since, it begins with the changes after that marker.
func (s *Server) watch(w http.ResponseWriter, r *http.Request, q listQuery) error {
	since, ours, err := s.parseSince(q.since)
	if err != nil {
		return err
	}
	if !s.watches.TryAcquire(1) {
		return api.Busy.Because("this node has reached its limit of %d watches", maxWatches)
	}
	defer s.watches.Release(1)
	ctx, end := context.WithCancel(context.WithoutCancel(r.Context()))
	defer end()
	if err := s.cluster.Readable(ctx, q.stale); err != nil {
		return err
	}
	w.Header()["X-Accel-Buffering"] = []string{"no"} // otherwise nginx keeps the lines until it has many
	client := watcher{Server: s, listQuery: q, out: s.newLines(w), at: since, markerDue: true, clientEOF: r.Context().Done()}
	client.confirmed = make(chan struct{}, 1)
	go s.confirmCurrent(ctx, client.confirmed, end)
	if !ours && !client.sendState(ctx) {
		return nil
	}
	for client.sendChanges(ctx) && s.refuseUnknown(w, r) == nil { // its token may be gone
	}
	if client.out.err == nil { // the last deadline may have passed, and the response needs its final chunk
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(streamTimeout))
	}
	return nil
}

// confirmCurrent passes a linearizable read barrier every markerPeriod, and calls end if none has
// succeeded for watchSilence. Heartbeats would not be proof: a follower may hear its leader and
// still receive no entries.
func (s *Server) confirmCurrent(ctx context.Context, confirmed chan<- struct{}, end func()) {
	deadline := time.AfterFunc(watchSilence, end)
	defer deadline.Stop()
	for cluster.Pause(ctx, markerPeriod) {
		begin := time.Now()
		if s.cluster.Readable(ctx, false) != nil {
			continue
		}
		deadline.Reset(watchSilence - time.Since(begin))
		select {
		case confirmed <- struct{}{}:
		default:
		}
	}
}

// parseSince reads what a marker said. It reports false if this node does not know that moment,
// because there is none or it was in another cluster.
func (s *Server) parseSince(since string) (at raft.Index, ours bool, err error) {
	if since == "" {
		return 0, false, nil
	}
	of, index, _ := strings.Cut(since, "-")
	at, ok := parseIndex(index)
	if !ok {
		return 0, false, api.InvalidQuery.Because(`since=%s: use the "since" token of a progress marker`, cluster.Shorten(since))
	}
	return at, of == clusterPrefix(s.backend.Info().Cluster), nil
}

// clusterPrefix is what a marker has of the id of a cluster.
func clusterPrefix(id string) string { return id[:min(8, len(id))] }

// watcher is a client that watches.
type watcher struct {
	*Server
	listQuery
	out       *lines
	at        raft.Index      // everything up to there has been sent
	confirmed chan struct{}   // see confirmCurrent
	clientEOF <-chan struct{} // may be a half-close, so pending lines are sent first
	markerDue bool
	hasState  bool // and not yet all changes after it
}

// sendState sends all keys. If the client knows something already, it must forget that. It returns
// false when the watch ends, also because the store has forgotten a change that must follow. So slow
// clients do not keep values in memory that were replaced long ago.
func (w *watcher) sendState(ctx context.Context) (ok bool) {
	if w.turns.Acquire(ctx, 1) != nil {
		return false
	}
	endTurn := sync.OnceFunc(func() { w.turns.Release(1) })
	time.AfterFunc(turnTime, endTurn)
	defer endTurn()
	if w.since != "" || w.at > 0 {
		w.out.buf = append(w.out.buf, "{\"reset\":true}\n"...)
	}
	entries, at := w.store.List(w.prefix, "")
	for e := range entries {
		if w.out.entry(e, w.values); w.out.err != nil || !w.store.Remembers(at) {
			return false
		}
	}
	w.at, w.markerDue, w.hasState = at, true, true
	return true
}

// sendChanges sends what has changed, and waits for the next change. It returns false when the
// watch ends.
func (w *watcher) sendChanges(ctx context.Context) bool {
	changes, at, next, complete := w.store.Changes(w.at)
	switch {
	case ctx.Err() != nil:
		return false
	case !complete && w.hasState:
		return false // the client is too slow
	case !complete:
		return w.sendState(ctx)
	}
	for _, c := range changes {
		if strings.HasPrefix(c.Key, w.prefix) {
			w.out.change(c, w.values)
			w.markerDue = true
		}
	}
	w.at = max(w.at, at)
	if next == nil {
		return w.out.err == nil // there are more changes
	}
	w.hasState = false
	if w.markerDue {
		w.out.marker(w.at, false)
		w.markerDue = false
	}
	if w.out.flush(); w.out.err != nil || !cluster.Pause(ctx, batchPeriod) {
		return false
	}
	select {
	case <-next:
		return true
	case <-w.confirmed:
		w.markerDue = true
		return true
	case <-ctx.Done():
	case <-w.clientEOF:
	case <-w.cluster.Draining():
	}
	return false
}

// change sends {"key":…,"deleted":true,"index":…}, or the entry.
func (l *lines) change(c kvstore.Change, values bool) {
	if !c.Deleted {
		l.entry(c.Entry, values)
		return
	}
	l.buf = appendJSONString(append(l.buf, `{"key":`...), c.Key)
	l.buf = append(append(append(l.buf, `,"deleted":true,"index":`...), decimal(c.Index)...), "}\n"...)
	l.send(pieceBytes)
}

// flush sends all that there is. From now on, the reader has the whole time again.
func (l *lines) flush() {
	l.send(0)
	_ = http.NewResponseController(l.w).Flush()
	l.left = 0
}
