package kvstore

import (
	"context"
	"slices"
	"strings"
	"time"

	"dbdb/raft"
)

// A lock is a key that its holder creates with a conditional write. If all waiters raced for it after each
// release, the log would fill with failed writes and the nearest client would always win. So the leader keeps
// a FIFO queue for each contended key, and tells one waiter at a time that it is its turn to write.
//
// Queues are advisory, and not replicated. Mutual exclusion rests on the conditional write alone, so a client
// that ignores the queue, or a leader change that loses it, affects only the order.

// waiterGrace is how long a waiter keeps its place between two polls, and how long it has to use its turn.
const waiterGrace = 2 * time.Second

// A poll that does not wait leaves its waiter behind, so the limits on requests do not bound the queues.
const (
	// maxQueueBytes limits the memory of all queues. It is enough for 40,000 waiters for a few locks.
	maxQueueBytes = 8 << 20
	// waiterBytes is the memory of a waiter with its ID, and queueBytes that of a queue without its key.
	waiterBytes = 200
	queueBytes  = 400
)

// queues holds the waiters of each key. The store's mutex guards it.
type queues struct {
	term  raft.Term // that this server leads, or 0
	byKey map[string]*queue
	now   time.Duration // counted in ticks, since this server leads
	bytes int           // see maxQueueBytes
}

type queue struct {
	waiters []*waiter // in arrival order
	byID    map[string]*waiter
	turn    *waiter // nil while the key exists
	told    bool    // a poll has reported the turn
}

type waiter struct {
	id      string
	expires time.Duration
	wake    chan struct{} // closed to end its polls; nil if there are none
	// passive waiters are skipped until they poll again. They have left, or their turn ended with a
	// write, which may have been another client's.
	passive bool
}

// AwaitTurn adds a waiter to a key's queue, unless it is there, and waits for its turn for up to wait. It also
// returns the last applied index. The error is raft.ErrNotLeader unless this server leads, and raft.ErrBusy
// if there is no room for a new waiter.
func (s *Store) AwaitTurn(ctx context.Context, key, id string, wait time.Duration) (turn bool, at raft.Index, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	term := s.queues.term
	if term == 0 {
		return false, 0, raft.ErrNotLeader
	}
	q, w, err := s.queues.join(key, id)
	if err != nil {
		return false, 0, err
	}
	if q.turn != w { // repeated polls do not extend a turn
		w.passive, w.expires = false, max(w.expires, s.queues.now+wait+waiterGrace)
	}
	if s.grantTurn(key, q); q.turn != w && wait > 0 {
		if w.wake == nil {
			w.wake = make(chan struct{})
		}
		wake := w.wake
		s.mu.Unlock()
		select {
		case <-wake:
		case <-time.After(wait):
		case <-ctx.Done():
		}
		s.mu.Lock()
	}
	if s.queues.term != term {
		return false, 0, raft.ErrNotLeader
	}
	if q.turn == w && !q.told { // a turn that began between two polls may be nearly over
		q.told, w.expires = true, s.queues.now+waiterGrace
	}
	return q.turn == w, s.applied, nil
}

// join finds or adds a waiter. It copies the key and the ID, because each would keep its whole request in memory.
func (all *queues) join(key, id string) (*queue, *waiter, error) {
	q := all.byKey[key]
	if q != nil && q.byID[id] != nil {
		return q, q.byID[id], nil
	}
	if all.bytes >= maxQueueBytes {
		return nil, nil, raft.ErrBusy
	}
	if q == nil {
		q = &queue{byID: map[string]*waiter{}}
		all.byKey[strings.Clone(key)] = q
		all.bytes += queueBytes + len(key)
	}
	w := &waiter{id: strings.Clone(id)}
	q.waiters = append(q.waiters, w)
	q.byID[w.id] = w
	all.bytes += waiterBytes
	return q, w, nil
}

// LeaveQueue lets the next waiter pass one that has given up or disconnected.
func (s *Store) LeaveQueue(key, id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q := s.queues.byKey[key]; q != nil {
		if w := q.byID[id]; w != nil {
			q.skip(w)
			s.grantTurn(key, q)
		}
	}
}

// skip makes a waiter passive.
func (q *queue) skip(w *waiter) {
	if w.passive = true; q.turn == w {
		q.turn = nil
	}
	w.endPolls()
}

func (w *waiter) endPolls() {
	if w.wake != nil {
		close(w.wake)
		w.wake = nil
	}
}

// grantTurn gives the first active waiter its turn, if the lock is free and no other waiter has it.
func (s *Store) grantTurn(key string, q *queue) {
	if _, held := s.entries.Get(key); held || q.turn != nil {
		return
	}
	if k := slices.IndexFunc(q.waiters, func(w *waiter) bool { return !w.passive }); k >= 0 {
		q.turn, q.told = q.waiters[k], false
		q.turn.expires = min(q.turn.expires, s.queues.now+waiterGrace)
		q.turn.endPolls()
	}
}

// advanceQueue runs after a key was set or deleted.
func (s *Store) advanceQueue(key []byte) {
	q := s.queues.byKey[string(key)]
	switch {
	case q == nil:
	case q.turn != nil: // the key did not exist, so it was set
		q.turn.expires = s.queues.now + waiterGrace
		q.skip(q.turn)
	default:
		s.grantTurn(string(key), q)
	}
}

// tickQueues drops expired waiters, and all of them when the term changes.
func (s *Store) tickQueues(leads raft.Term, tick time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	const sweepPeriod = 100 * time.Millisecond
	all, termEnded := &s.queues, leads != s.queues.term
	if all.now += tick; all.now%sweepPeriod >= tick && !termEnded {
		return
	}
	for key, q := range all.byKey {
		q.waiters = slices.DeleteFunc(q.waiters, func(w *waiter) bool {
			expired := termEnded || w.expires <= all.now
			if expired {
				q.skip(w)
				delete(q.byID, w.id)
				all.bytes -= waiterBytes
			}
			return expired
		})
		if s.grantTurn(key, q); len(q.waiters) == 0 {
			delete(all.byKey, key)
			all.bytes -= queueBytes + len(key)
		}
	}
	if termEnded {
		*all = queues{term: leads, byKey: map[string]*queue{}}
	}
}
