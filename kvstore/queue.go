package kvstore

import (
	"context"
	"slices"
	"strings"
	"time"

	"dbdb/raft"
)

// This file queues the clients that wait for a lock. Read it after store.go.
//
// A lock is a key that its holder creates with a conditional write. If all waiters raced for the
// key after each release, the log would fill with failed writes, and the nearest client would always
// win. So the leader keeps a FIFO queue for each contended key:
//
//  1. A client polls the queue by calling AwaitTurn repeatedly. Its first poll adds it as a waiter.
//  2. When the key does not exist, grantTurn gives the first waiter the turn, which is an invitation
//     to attempt the conditional write. The waiter's poll reports the turn.
//  3. The client writes the key, and advanceQueue ends the turn. If the client does not write in
//     time, tickQueues removes the waiter and passes the turn on.
//
// Queues are advisory, and they are not replicated. Mutual exclusion rests on the conditional write
// alone. If a client ignores the queue, or a leader change discards it, only the order suffers.

const (
	// waiterGrace is how long a waiter keeps its place between two polls. It is also how long a
	// waiter has to use its turn.
	waiterGrace = 2 * time.Second

	// maxQueueBytes limits the memory of all queues together. It allows about 40,000 waiters for a few
	// locks. The HTTP server's limit on concurrent requests does not bound that memory, because a
	// waiter stays in its queue after its poll has returned.
	maxQueueBytes = 8 << 20
	// waiterBytes estimates the memory of a waiter, including its ID.
	waiterBytes = 200
	// queueBytes estimates the memory of an empty queue, excluding its key.
	queueBytes = 400
)

// queues holds the lock queues of the current term. Store.mu guards it.
type queues struct {
	term  raft.Term // the current term if this server is the leader, and 0 otherwise
	byKey map[string]*queue
	now   time.Duration // the time since the field term last changed; each tick advances it
	bytes int           // the estimated memory of all queues and waiters
}

// queue holds the waiters for one key.
type queue struct {
	waiters []*waiter // in arrival order
	byID    map[string]*waiter
	// turn is the waiter that has the turn, or nil. It is always nil while the key exists.
	turn *waiter
	// turnReported is set once a poll has reported the current turn to its waiter. It keeps later
	// polls from restarting the turn's time limit.
	turnReported bool
}

// waiter is a client's place in a queue.
type waiter struct {
	id      string
	expires time.Duration // tickQueues removes the waiter once queues.now reaches this time
	wake    chan struct{} // wakePolls closes it; it is nil until a poll blocks
	// A passive waiter keeps its place, but grantTurn skips it until it polls again. A waiter becomes
	// passive when it calls LeaveQueue, or when the key is written during its turn. The store cannot
	// tell who wrote the key. So the waiter is not removed, in case another client took the lock.
	passive bool
}

// AwaitTurn is one poll of a key's queue. It adds the waiter with this id unless it is already
// queued, and then blocks for at most the duration wait. It reports whether the waiter has the turn,
// and returns the index of the last applied command.
//
// The error is raft.ErrNotLeader if this server is not the leader, and raft.ErrBusy if the queues
// have no room for a new waiter.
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
	// A poll extends the waiter's stay in the queue, but it must not extend a turn. Otherwise a
	// client that can poll but cannot write would block the lock forever.
	if q.turn != w {
		w.passive = false
		w.expires = max(w.expires, s.queues.now+wait+waiterGrace)
	}
	s.grantTurn(key, q)

	if q.turn != w && wait > 0 {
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

	// A turn that began between two polls may be nearly over. So the first poll that reports a turn
	// restarts its time limit.
	if q.turn == w && !q.turnReported {
		q.turnReported = true
		w.expires = s.queues.now + waiterGrace
	}
	return q.turn == w, s.applied, nil
}

// join returns a key's queue and the waiter with this id, and creates either if it is missing. It
// stores clones of key and id, because they may be substrings that keep a whole request in memory.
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

// grantTurn gives the turn to the first waiter that is not passive. It does nothing while the key
// exists, which means that the lock is taken, or while a waiter already has the turn.
func (s *Store) grantTurn(key string, q *queue) {
	_, held := s.entries.Get(key)
	if held || q.turn != nil {
		return
	}
	k := slices.IndexFunc(q.waiters, func(w *waiter) bool { return !w.passive })
	if k < 0 {
		return
	}
	w := q.waiters[k]
	q.turn = w
	q.turnReported = false
	w.expires = min(w.expires, s.queues.now+waiterGrace)
	w.wakePolls()
}

// advanceQueue updates a key's queue, if it has one, after a command has set or deleted the key.
func (s *Store) advanceQueue(key []byte) {
	q := s.queues.byKey[string(key)]
	if q == nil {
		return
	}
	if q.turn == nil {
		s.grantTurn(string(key), q) // If the command deleted the key, the lock is now free.
		return
	}
	// A turn is granted only while the key does not exist, so this command must have created the key.
	// That ends the turn. The waiter keeps its place for waiterGrace, because the command may have come
	// from another client, and the waiter then still needs the lock.
	q.turn.expires = s.queues.now + waiterGrace
	q.makePassive(q.turn)
}

// LeaveQueue is called for a waiter that has given up or disconnected. The waiters behind it may
// then pass it. If it has the turn, the next waiter gets the turn.
func (s *Store) LeaveQueue(key, id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.queues.byKey[key]
	if q == nil {
		return
	}
	w := q.byID[id]
	if w == nil {
		return
	}
	q.makePassive(w)
	s.grantTurn(key, q)
}

// makePassive marks a waiter as passive, ends its turn if it has the turn, and wakes its polls.
func (q *queue) makePassive(w *waiter) {
	w.passive = true
	if q.turn == w {
		q.turn = nil
	}
	w.wakePolls()
}

// wakePolls wakes the calls of AwaitTurn that are blocked for this waiter.
func (w *waiter) wakePolls() {
	if w.wake != nil {
		close(w.wake)
		w.wake = nil
	}
}

// tickQueues advances the clock of the queues, and periodically removes expired waiters. If this
// server has gained or lost leadership since the last tick, it removes all waiters.
func (s *Store) tickQueues(leads raft.Term, tick time.Duration) {
	const sweepPeriod = 100 * time.Millisecond
	s.mu.Lock()
	defer s.mu.Unlock()
	all := &s.queues
	all.now += tick
	sweepDue := all.now%sweepPeriod < tick // This tick reached a multiple of sweepPeriod.
	termChanged := leads != all.term
	if !sweepDue && !termChanged {
		return
	}
	for key, q := range all.byKey {
		q.waiters = slices.DeleteFunc(q.waiters, func(w *waiter) bool {
			expired := termChanged || w.expires <= all.now
			if expired {
				q.makePassive(w)
				delete(q.byID, w.id)
				all.bytes -= waiterBytes
			}
			return expired
		})
		s.grantTurn(key, q)
		if len(q.waiters) == 0 {
			delete(all.byKey, key)
			all.bytes -= queueBytes + len(key)
		}
	}
	if termChanged {
		*all = queues{term: leads, byKey: map[string]*queue{}}
	}
}
