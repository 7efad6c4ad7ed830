package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"

	"dbdb/raft"
)

// Snapshots stores snapshots of the state machine: package wal's Snapshots, or a
// MemoryDisk. Three goroutines use it: one writes, one receives, one reads for other servers.
type Snapshots interface {
	// Load gives load the state of the snapshot that a Save named last.
	Load(m raft.Snapshot, load func(state io.Reader) error) error
	// Write stores the state of this server. A later Save names the snapshot.
	Write(m raft.Snapshot, state io.WriterTo) error
	// ReadAt returns a chunk of a snapshot, for another server, and the size of the whole.
	ReadAt(index raft.Index, term raft.Term, offset uint64) (chunk []byte, size uint64, err error)
	// Receive stores a chunk that another server's ReadAt returned; offset 0 begins a new
	// snapshot. Received ends it, and gives load the state.
	Receive(offset uint64, chunk []byte) error
	Received(load func(state io.Reader) error) (raft.Snapshot, error)
}

// snapshotWorker is replica.Snapshots over Snapshots. A large snapshot takes seconds to
// write or to read, so each kind of work has its goroutine.
type snapshotWorker struct {
	store Snapshots
	post  func(func()) // runs a callback on the loop
	log   *slog.Logger
	ctx   context.Context // ends with errStopping
	stop  context.CancelCauseFunc

	writes, receives, reads *mailbox

	// An error is logged once, not with every retry. A receive counts as failed until a whole
	// snapshot has arrived, as the first chunks fit on a full disk. Each field belongs to the
	// goroutine of its kind of work.
	receiveFailed, readFailed bool
}

func newSnapshotWorker(store Snapshots, post func(func()), log *slog.Logger) *snapshotWorker {
	ctx, stop := context.WithCancelCause(context.Background())
	return &snapshotWorker{
		store: store, post: post, log: log, ctx: ctx, stop: stop,
		writes: newMailbox(), receives: newMailbox(), reads: newMailbox(),
	}
}

func (w *snapshotWorker) start(routines *sync.WaitGroup) {
	for _, work := range []*mailbox{w.writes, w.receives, w.reads} {
		routines.Go(func() { w.run(work) })
	}
}

func (w *snapshotWorker) run(work *mailbox) {
	var jobs []func()
	for {
		select {
		case <-w.ctx.Done():
			return
		case <-work.wake:
		}
		jobs = work.take(jobs)
		for _, job := range jobs {
			job()
		}
		clear(jobs) // or the state of a snapshot would stay in memory until the next one
	}
}

// Write implements replica.Snapshots.
func (w *snapshotWorker) Write(m raft.Snapshot, state io.WriterTo, done func(error)) {
	w.writes.put(func() {
		begin := time.Now()
		err := w.store.Write(m, stoppableState{state, w.ctx})
		w.logResult("written", m, begin, err)
		w.post(func() { done(err) })
	})
}

// Read implements replica.Snapshots.
func (w *snapshotWorker) Read(index raft.Index, term raft.Term, offset uint64, done func([]byte, uint64, error)) {
	w.reads.put(func() {
		chunk, size, err := w.store.ReadAt(index, term, offset)
		if err != nil && !w.readFailed {
			w.log.Warn("cannot read a snapshot to send it; retrying", "index", uint64(index), "err", err)
		}
		w.readFailed = err != nil
		w.post(func() { done(chunk, size, err) })
	})
}

// Receive implements replica.Snapshots.
func (w *snapshotWorker) Receive(offset uint64, chunk []byte, done func(error)) {
	w.receives.put(func() {
		err := w.store.Receive(offset, chunk)
		if err != nil && !w.receiveFailed {
			w.log.Warn("cannot store a snapshot from the leader; retrying", "err", err)
		}
		w.receiveFailed = w.receiveFailed || err != nil
		w.post(func() { done(err) })
	})
}

// Received implements replica.Snapshots.
func (w *snapshotWorker) Received(restore func(io.Reader) (func(), error), done func(raft.Snapshot, func(), error)) {
	w.receives.put(func() {
		begin := time.Now()
		var install func()
		m, err := w.store.Received(func(state io.Reader) (err error) {
			install, err = restore(stoppableReader{state, w.ctx})
			return err
		})
		w.receiveFailed = w.receiveFailed && err != nil
		w.logResult("received", m, begin, err)
		w.post(func() { done(m, install, err) })
	})
}

func (w *snapshotWorker) logResult(what string, m raft.Snapshot, begin time.Time, err error) {
	switch {
	case errors.Is(err, errStopping):
	case err != nil:
		w.log.Warn("snapshot not "+what, "index", uint64(m.Index), "err", err)
	default:
		logSnapshot(w.log, what, m, begin)
	}
}

func logSnapshot(log *slog.Logger, what string, m raft.Snapshot, begin time.Time) {
	log.Info("snapshot "+what, "index", uint64(m.Index), "term", uint64(m.Term), "took", time.Since(begin).Round(time.Millisecond))
}

// errStopping ends the work on a snapshot when the node stops: a large one would delay that.
var errStopping = errors.New("the node is stopping")

type stoppableState struct {
	state io.WriterTo
	ctx   context.Context
}

// WriteTo implements io.WriterTo.
func (s stoppableState) WriteTo(w io.Writer) (int64, error) {
	return s.state.WriteTo(stoppableWriter{w, s.ctx})
}

type stoppableWriter struct {
	io.Writer
	ctx context.Context
}

func (w stoppableWriter) Write(p []byte) (int, error) {
	if err := context.Cause(w.ctx); err != nil {
		return 0, err
	}
	return w.Writer.Write(p)
}

type stoppableReader struct {
	io.Reader
	ctx context.Context
}

func (r stoppableReader) Read(p []byte) (int, error) {
	if err := context.Cause(r.ctx); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}
