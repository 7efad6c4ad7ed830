package httpapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

// This file serves watches. A watch is a position in the store's history. It sleeps until the fanout
// wakes it, sends the changes from its position on, and sends a marker. If the history no longer has
// those changes, the watch sends the whole state again.

// maxSmallState is the number of keys up to which a watch sends its state without waiting for other
// watches to finish theirs.
const maxSmallState = 128

var errStateTooOld = errors.New("the state keeps too many overwritten values in memory")

// watch serves GET /v1/kv?watch=true: the state, and then each change in log order. With since, it
// begins with the changes after that marker.
func (s *Server) watch(w http.ResponseWriter, r *http.Request, q *listQuery) error {
	since, canResume, err := s.parseSince(q.since)
	if err != nil {
		return err
	}
	// A client that half-closes its connection cancels the request, but still gets the pending lines.
	ctx, end := context.WithCancel(context.WithoutCancel(r.Context()))
	defer end()
	// A watch is an ordinary request until it has passed the barrier, so the limit on connections
	// also limits the watches that wait there.
	if err := s.cluster.Readable(ctx, q.stale); err != nil {
		return err
	}
	release, err := s.admitLongRequest(r)
	if err != nil {
		return err
	}
	defer release()
	s.yield() // One barrier can release thousands of watches.
	// This node is now current, so no marker can have named a later index.
	if !q.stale && since > s.store.Applied() {
		canResume = false
	}

	client := s.openWatcher(w, r, q, end)
	defer client.close()
	client.at = since
	client.run(ctx, canResume)
	return nil
}

// parseSince reads the index in a resume token. canResume is false if there is no token, or if it
// comes from another cluster.
func (s *Server) parseSince(since string) (at raft.Index, canResume bool, err error) {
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

// watcher sends the lines of one watch. The watch ends once out.err is set.
type watcher struct {
	server *Server
	query  listQuery
	sub    subscription
	out    *lines
	// at is the watch's position: the client has been sent every change up to this index.
	at raft.Index
	// markerDue is set if the current batch must end with a marker.
	markerDue bool
}

// openWatcher subscribes a new watch, which calls end if it goes unconfirmed.
//
// This work has a function of its own to keep the frame of Server.watch small. A watch's goroutine
// only just fits into a stack of 8 KiB, and the next size costs a quarter more memory per watch.
func (s *Server) openWatcher(response http.ResponseWriter, r *http.Request, q *listQuery, end func()) *watcher {
	response.Header()["X-Accel-Buffering"] = []string{"no"} // Otherwise nginx buffers the lines.
	w := &watcher{server: s, query: *q, out: s.newLines(response, r), markerDue: true}
	w.sub.wake = make(chan raft.Index, 1)
	w.sub.silence = time.AfterFunc(watchSilence, end)
	s.fanout.subscribe(q.keyRange, &w.sub)
	return w
}

func (w *watcher) close() {
	w.server.fanout.unsubscribe(w.query.keyRange, &w.sub)
	w.sub.silence.Stop()
	// The last deadline may have passed, and the response still needs its final chunk.
	w.out.setDeadline(time.Now().Add(streamTimeout))
}

// run sends batches until the watch ends.
func (w *watcher) run(ctx context.Context, canResume bool) {
	if canResume {
		w.sendChanges(ctx, w.server.store.Applied())
	} else {
		w.sendState(ctx)
	}
	w.endBatch()
	for w.out.err == nil {
		after, isWoken := w.sleep(ctx)
		if !isWoken {
			return
		}
		w.at = max(w.at, after)
		w.markerDue = w.sub.isConfirmed.Swap(false)
		w.sendChanges(ctx, raft.Index(w.sub.through.Load()))
		w.endBatch()
	}
}

// sleep waits for the fanout. isWoken is false if the watch must end instead.
func (w *watcher) sleep(ctx context.Context) (after raft.Index, isWoken bool) {
	select {
	case after := <-w.sub.wake:
		return after, true
	case <-ctx.Done():
	case <-w.out.request.Context().Done():
	case <-w.server.cluster.Draining():
	}
	return 0, false
}

// checkAllowed ends the watch if it has gone unconfirmed, or if its token no longer allows it.
func (w *watcher) checkAllowed(ctx context.Context) {
	w.out.err = cmp.Or(w.out.err, ctx.Err(), w.server.authorize(w.out.request))
}

// sendChanges sends the watched changes from the watch's position up to at least the index through.
func (w *watcher) sendChanges(ctx context.Context, through raft.Index) {
	w.checkAllowed(ctx)
	for w.at < through && w.out.err == nil {
		changes, at, _, complete := w.server.store.SharedChanges(w.at)
		if !complete {
			w.sendState(ctx)
			return
		}
		from := w.at
		w.out.pin(func() bool { return !w.server.store.Remembers(from) })
		for k := 0; k < len(changes) && w.out.err == nil; k++ {
			if w.query.contains(changes[k].Key) {
				w.out.change(changes[k], w.query.values)
				w.markerDue = true
			}
		}
		w.at = at
		if w.at < through {
			w.out.step()
			w.checkAllowed(ctx)
		}
	}
}

// sendState sends all watched keys, after a reset if the client may have older ones.
func (w *watcher) sendState(ctx context.Context) {
	entries, at := w.server.scan(w.query.keyRange, "")
	if measurePage(entries, maxSmallState, w.query.values).more {
		progress, release, err := w.server.acquireStateSlot(ctx)
		if err != nil {
			w.out.err = err
			return
		}
		defer release()
		w.out.onStep = progress
		defer func() { w.out.onStep = nil }()
		// The first result is dropped, so that a waiting watch keeps nothing in memory.
		entries, at = w.server.scan(w.query.keyRange, "")
	}
	isTooOld := w.server.store.Hold()
	w.out.pin(isTooOld)
	w.checkAllowed(ctx)
	if w.query.since != "" || w.at > 0 {
		w.out.reset()
	}
	for e := range entries {
		// A state can be as large as the store, so even a prompt client may not keep it for too long.
		if isTooOld() {
			w.out.err = cmp.Or(w.out.err, errStateTooOld)
		}
		if w.out.err != nil {
			return
		}
		w.out.entry(e, w.query.values)
	}
	w.at = at
	w.markerDue = true
}

// endBatch completes a batch with its marker.
func (w *watcher) endBatch() {
	w.out.pin(nil)
	if w.markerDue {
		w.out.marker(w.at, false)
		w.out.endBatch()
	}
}
