package node

import (
	"runtime"
	"sync"
	"time"

	"dbdb/raft"
)

// Log makes Saves durable: package wal's Log, or a MemoryDisk. One goroutine uses it at a
// time. After an error the node stops, and until then every later call must return the
// error too: a retried fsync succeeds although data is lost.
type Log interface {
	// Save returns when the Saves are durable.
	Save(saves ...raft.Save) error
	// MarkIdle records that all Saves so far are durable, so that later damage to the last
	// one is noticed. The node calls it when there is nothing to save.
	MarkIdle() error
}

// markAfter is how long there was nothing to save before the node calls MarkIdle.
const markAfter = 100 * time.Millisecond

// logWriter is replica.Disk over a Log. The Saves that the loop queues during one fsync
// share the next one.
type logWriter struct {
	log  Log
	post func(func()) // runs a callback on the loop
	fail func(error)  // for errors of MarkIdle; runs on the loop

	mu    sync.Mutex
	queue []queuedSave
	taken raft.Index // the last index that run took from the queue
	wake  chan struct{}
	stop  chan struct{}
}

type queuedSave struct {
	save raft.Save
	done func(error)
}

func newLogWriter(log Log, post func(func()), fail func(error)) *logWriter {
	return &logWriter{log: log, post: post, fail: fail, wake: make(chan struct{}, 1), stop: make(chan struct{})}
}

// Save implements replica.Disk. The Save waits in the queue until schedule.
func (w *logWriter) Save(save raft.Save, done func(error)) {
	w.mu.Lock()
	w.queue = append(w.queue, queuedSave{save, done})
	w.mu.Unlock()
}

// schedule has the queue written, unless it is a leader's and earlier entries are not
// committed yet. To commit takes a follower's answer too, and a follower gets one batch at a
// time: a leader that syncs whenever it can syncs three times as often as its followers, and
// commits nothing sooner.
func (w *logWriter) schedule(isLeader bool, commitIndex raft.Index) {
	w.mu.Lock()
	waits := len(w.queue) == 0 || isLeader && w.taken > commitIndex && len(w.queue) < maxQueuedSaves
	w.mu.Unlock()
	if waits {
		return
	}
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// maxQueuedSaves bounds the Saves that wait for a commit.
const maxQueuedSaves = 64

func (w *logWriter) run() {
	idle := time.NewTimer(markAfter)
	defer idle.Stop()
	for {
		select {
		case <-w.stop:
			return
		case <-w.wake:
			runtime.Gosched() // lets a leader's messages be sent first: the fsync would hold up this thread's goroutines
			w.writeQueue()
			idle.Reset(markAfter)
		case <-idle.C:
			if err := w.log.MarkIdle(); err != nil {
				w.post(func() { w.fail(err) })
			}
		}
	}
}

func (w *logWriter) writeQueue() {
	w.mu.Lock()
	queue := w.queue
	w.queue = nil
	for _, q := range queue {
		if n := len(q.save.Entries); n > 0 {
			w.taken = q.save.Entries[n-1].Index
		}
	}
	w.mu.Unlock()
	if len(queue) == 0 {
		return
	}
	saves := make([]raft.Save, len(queue))
	for k, q := range queue {
		saves[k] = q.save
	}
	err := w.log.Save(saves...)
	w.post(func() {
		for _, q := range queue {
			q.done(err)
		}
	})
}
