package httpapi

import (
	"context"
	"errors"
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
	// maxTurns is how many watches send a large state at a time. If all did, each would take so long that the
	// changes that must follow are no longer retained. A turn ends after turnTime, or after turnStall without
	// progress, so that slow clients do not hold up the others.
	maxTurns  = 2
	turnTime  = 100 * time.Millisecond
	turnStall = 5 * time.Millisecond
	// maxSmallState is the size of a state that needs no turn.
	maxSmallState = 128
	// maxStarting is how many watches enter a read barrier at a time. It releases them together, and thousands
	// would delay heartbeats, and depose the leader. A watch counts for at most startTime, so that a distant or
	// missing leader does not hold up the others.
	maxStarting = 64
	startTime   = 50 * time.Millisecond
)

// watch serves GET /v1/kv?watch=true: the state, and then each change in log order. With since, it begins with
// the changes after that marker.
func (s *Server) watch(w http.ResponseWriter, r *http.Request, q listQuery) error {
	since, ours, err := s.parseSince(q.since)
	if err != nil {
		return err
	}
	release, err := s.admitLongRequest(r)
	if err != nil {
		return err
	}
	defer release()
	ctx, end := context.WithCancel(context.WithoutCancel(r.Context()))
	defer end()
	if err := s.awaitStart(ctx, q.stale); err != nil {
		return err
	}
	w.Header()["X-Accel-Buffering"] = []string{"no"} // otherwise nginx buffers the lines
	setDeadline := http.NewResponseController(w).SetWriteDeadline
	client := &watcher{Server: s, listQuery: q, request: r, out: s.newLines(w, r), at: since, markerDue: true}
	client.updates, client.silence = make(chan update, 1), time.AfterFunc(watchSilence, end)
	client.abort, client.out.yield = func() { _ = setDeadline(time.Unix(1, 0)) }, client.pieceSent
	defer client.silence.Stop()
	defer s.fanout.subscribe(q.keyRange, &client.subscription)()
	ok := (ours || client.sendState(ctx)) && client.catchUp(ctx)
	for ok {
		ok = client.flush() && client.sendNext(ctx)
	}
	if client.out.err == nil { // the last deadline may have passed, and the response needs its final chunk
		_ = setDeadline(time.Now().Add(streamTimeout))
	}
	return nil
}

// awaitStart passes a new watch's read barrier.
func (s *Server) awaitStart(ctx context.Context, stale bool) error {
	if err := s.starting.Acquire(ctx, 1); err != nil {
		return err
	}
	release := sync.OnceFunc(func() { s.starting.Release(1) })
	defer release()
	defer time.AfterFunc(startTime, release).Stop()
	defer s.yield()
	return s.cluster.Readable(ctx, stale)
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

// watcher sends one watch's lines. Its methods return false when the watch ends.
type watcher struct {
	*Server
	listQuery
	subscription
	request   *http.Request
	out       *lines
	at        raft.Index  // all changes up to this index have been sent
	stall     *time.Timer // ends its turn; nil if it has none
	markerDue bool
	hasState  bool // and not yet all changes after it
}

// sendState sends all entries, after a reset if the client may have older ones. The watch ends if the store drops
// a change that must follow, so that a slow client does not pin values that were overwritten long ago.
func (w *watcher) sendState(ctx context.Context) bool {
	w.sending.Store(0)
	entries, at := w.scan(w.keyRange, "")
	entries, large := page(entries, maxSmallState, w.values)
	if large {
		if w.turns.Acquire(ctx, 1) != nil {
			return false
		}
		endTurn := sync.OnceFunc(func() { w.turns.Release(1) })
		defer endTurn()
		time.AfterFunc(turnTime, endTurn)
		w.stall = time.AfterFunc(turnStall, endTurn)
		defer func() { w.stall = nil }()
		entries, at = w.scan(w.keyRange, "")
	}
	if !w.maySend(ctx, at) {
		return false
	}
	if w.since != "" || w.at > 0 {
		w.out.buf = append(w.out.buf, "{\"reset\":true}\n"...)
	}
	for e := range entries {
		if w.out.entry(e, w.values); w.out.err != nil || !w.store.Remembers(at) {
			return false
		}
	}
	w.at, w.markerDue, w.hasState = at, true, true
	return true
}

// catchUp sends the changes since w.at from the store's history, or the state if they are no longer there.
func (w *watcher) catchUp(ctx context.Context) bool {
	for {
		w.yield()
		changes, at, next, complete := w.store.Changes(w.at)
		switch {
		case !complete && (w.hasState || !w.sendState(ctx)): // with hasState, the client is too slow
			return false
		case complete && !w.sendChanges(ctx, changes, at):
			return false
		case next != nil:
			w.hasState = false
			return true
		}
	}
}

// sendNext waits for the next update, and sends it.
func (w *watcher) sendNext(ctx context.Context) bool {
	select {
	case u := <-w.updates:
		if w.at, w.markerDue = max(w.at, u.from), len(u.changes) == 0; u.overflow {
			return w.catchUp(ctx)
		}
		return w.sendChanges(ctx, u.changes, u.at)
	case <-ctx.Done():
	case <-w.request.Context().Done(): // checked only here, so that a client that half-closes gets the pending lines
	case <-w.cluster.Draining():
	}
	return false
}

// sendChanges sends those of the changes up to an index that the client wants and does not have yet.
func (w *watcher) sendChanges(ctx context.Context, changes []kvstore.Change, at raft.Index) bool {
	if !w.maySend(ctx, w.at) {
		return false
	}
	for _, c := range changes {
		if c.Index > w.at && w.contains(c.Key) && w.out.err == nil {
			w.out.change(c, w.values)
			w.markerDue = true
		}
	}
	w.at = max(w.at, at)
	return w.out.err == nil
}

// maySend checks that the watch is still confirmed and authorized, and records from which index it sends.
func (w *watcher) maySend(ctx context.Context, from raft.Index) bool {
	w.sending.Store(uint64(from) + 1)
	return ctx.Err() == nil && w.authorize(w.request) == nil
}

// pieceSent runs between the pieces of a long batch.
func (w *watcher) pieceSent() {
	if w.stall != nil {
		w.stall.Reset(turnStall)
	}
	w.yield()
}

// flush completes a batch with its marker.
func (w *watcher) flush() bool {
	if w.markerDue {
		w.out.marker(w.at, false)
		w.out.flush()
	}
	w.sending.Store(0)
	return w.out.err == nil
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

// flush sends the buffered response, and restarts the reader's time limit.
func (l *lines) flush() {
	if err := http.NewResponseController(l.w).Flush(); l.err == nil && !errors.Is(err, http.ErrNotSupported) {
		l.err = err
	}
	if l.left = 0; cap(l.buf) > 1<<10 { // thousands of idle watches must not keep large buffers
		l.buf = nil
	}
}
