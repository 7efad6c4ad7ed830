package kvstore

import (
	"cmp"
	"container/heap"
	"math"
	"strings"
	"time"

	"dbdb/raft"
)

// This file deletes a key when no client has set or renewed it for the length of its TTL. Read it
// after store.go, and start at Tick.
//
// All replicas must delete the key at the same log index, but their clocks differ. So only the
// leader runs TTL timers. When a timer expires, the leader proposes an ordinary deletion. Four
// rules ensure that a key may outlive its TTL, but never expires early:
//
//   - The deletion is conditional on the key's index. If a client sets the key before the deletion
//     is applied, the condition fails and the key stays.
//   - A key cannot be renewed while its deletion is in flight. A renewal only restarts the timer and
//     leaves the key's index unchanged, so the deletion would still succeed.
//   - A new leader does not know when the previous leader last renewed a key, so it starts every
//     timer from the full TTL. A re-elected leader does the same.
//   - A deletion enters the log in the term in which its timer expired, or never. It is not passed
//     on to a later leader, because that leader may have renewed the key.
//
// Only the goroutine that applies commands uses the timers, so they need no lock of their own.

const (
	// defaultTick is the tick interval if SetTickInterval was not called.
	defaultTick = 10 * time.Millisecond
	// slack is the factor by which the leader stretches each TTL. Without it, a leader whose clock runs
	// faster than a client's clock would delete a key that the client still considers valid.
	slack = 1.25
	// maxDeletions limits the deletions in flight, so that many keys that expire together do not
	// crowd out the clients' writes.
	maxDeletions = 200
	// maxInheritedPerTick limits the keys that startInheritedTimers visits in one tick. Starting a
	// million timers at once would block the leader for so long that it would lose its leadership.
	maxInheritedPerTick = 5000
)

// keyTTL is the TTL of one key, together with its timer.
type keyTTL struct {
	seconds int
	// timer is not part of the replicated state. It is stored here so that a command that changes the
	// key finds the timer without a second lookup. The timer may be nil, or left over from an earlier
	// term, so callers must check it with ttlTimers.isRunning.
	timer *ttlTimer
}

// ttlTimers holds the TTL timers of the current term. Only a leader has any.
type ttlTimers struct {
	term     raft.Term     // the current term if this server is the leader, and 0 otherwise
	now      int64         // the number of ticks since this server became leader
	tick     time.Duration // the tick interval
	running  ttlTimerHeap
	deleting int // the number of running timers whose deadline is deletionInFlight
	// startedThrough is the last key that startInheritedTimers has visited. Up to this key, every
	// key with a TTL has a running timer.
	startedThrough string
}

// deletionInFlight replaces a timer's deadline once the leader has proposed to delete the key. The
// timer then sorts last in the heap, so Tick does not propose the deletion twice.
const deletionInFlight = math.MaxInt64

// SetTickInterval tells the store how much time passes between calls of Tick. node.Open calls it
// before the first tick.
func (s *Store) SetTickInterval(d time.Duration) { s.timers.tick = d }

// Tick implements replica.Timekeeper. On the leader, it proposes the deletion of expired keys, and
// removes expired waiters from the lock queues. The argument leads is the current term if this
// server is the leader, and 0 otherwise.
func (s *Store) Tick(leads raft.Term, propose func(cmd []byte) error) {
	tick := cmp.Or(s.timers.tick, defaultTick)
	s.tickQueues(leads, tick)
	if leads != s.timers.term {
		s.timers = ttlTimers{term: leads, tick: tick} // timers never outlive their term
	}
	if leads == 0 {
		return
	}
	s.timers.now++
	s.startInheritedTimers()
	s.proposeDeletions(propose)
}

// proposeDeletions proposes a conditional deletion for each key whose timer has expired, until
// maxDeletions are in flight.
func (s *Store) proposeDeletions(propose func(cmd []byte) error) {
	timers := &s.timers
	for timers.deleting < maxDeletions && len(timers.running) > 0 {
		earliest := timers.running[0]
		if earliest.deadline > timers.now {
			return
		}
		_, index, _ := s.Get(earliest.key)
		deletion := Operation{Op: Del, Key: []byte(earliest.key), Conditional: true, If: index}
		cmd, err := Encode(Command{Operations: []Operation{deletion}})
		if err != nil {
			return
		}
		err = propose(cmd)
		if err != nil {
			return // The deletion is not in the log, so the next tick tries again.
		}
		timers.setDeadline(earliest, deletionInFlight)
	}
}

// startInheritedTimers starts the TTL timers of keys written before this server became leader. Each
// call continues where the previous call stopped.
func (s *Store) startInheritedTimers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	timers := &s.timers

	// The tree must not change during Ascend, so the keys are collected first.
	var inherited []item[keyTTL]
	visited := 0
	lastKey := timers.startedThrough
	s.ttls.Ascend(timers.startedThrough, func(key string, ttl keyTTL) bool {
		if !timers.isRunning(ttl.timer) {
			inherited = append(inherited, item[keyTTL]{key, ttl})
		}
		lastKey = key
		visited++
		return visited < maxInheritedPerTick
	})
	for _, next := range inherited {
		s.setTTL(next.key, next.value.seconds)
	}
	if lastKey != timers.startedThrough {
		// A key that was restored from a snapshot shares an allocation with its value. Cloning the key
		// prevents startedThrough from keeping that value in memory.
		timers.startedThrough = strings.Clone(lastKey)
	}
}

// Renew restarts a key's TTL timer. If ifIndex is not 0, it does so only if the key has that index.
// The caller must have confirmed that this server is the leader: see node.Node.AsLeader.
//
// Renew returns the key's index, or 0 if the key does not exist, and the key's TTL in seconds, or 0
// if it has none. If settled is false, the key's deletion is in flight and the caller must retry.
func (s *Store) Renew(key string, ifIndex raft.Index) (index raft.Index, ttl int, settled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, _ := s.entries.Get(key)
	current, expires := s.ttls.Get(key)
	wrongIndex := ifIndex != 0 && e.modIndex != ifIndex
	if !expires || wrongIndex {
		return e.modIndex, current.seconds, true
	}
	if !s.timers.isRunning(current.timer) {
		// startInheritedTimers has not reached the key yet. It will start the timer from the full
		// TTL, which is at least as good as a renewal now.
		return e.modIndex, current.seconds, true
	}
	if current.timer.deadline == deletionInFlight {
		return 0, 0, false
	}
	s.timers.setDeadline(current.timer, s.timers.deadlineAfter(current.seconds))
	return e.modIndex, current.seconds, true
}

// setTTL replaces a key's TTL, and on the leader also its timer. If seconds is 0, it removes both.
func (s *Store) setTTL(key string, seconds int) {
	if seconds == 0 {
		s.removeTTL(key)
		return
	}
	timer := s.timers.start(key, seconds)
	old, _ := s.ttls.Set(key, keyTTL{seconds, timer})
	s.timers.stop(old.timer)
}

func (s *Store) removeTTL(key string) {
	// Most keys have no TTL, so Get checks first. Delete would be costly even for a missing key,
	// because it copies each tree node on its path that is shared with a snapshot.
	old, found := s.ttls.Get(key)
	if found {
		s.ttls.Delete(key)
		s.timers.stop(old.timer)
	}
}

// start starts a timer for a key. It returns nil if this server is not the leader.
func (t *ttlTimers) start(key string, seconds int) *ttlTimer {
	if t.term == 0 {
		return nil
	}
	timer := &ttlTimer{deadline: t.deadlineAfter(seconds), key: key}
	heap.Push(&t.running, timer)
	return timer
}

// deadlineAfter returns the tick at which a timer expires if it starts now.
func (t *ttlTimers) deadlineAfter(seconds int) int64 {
	ticks := float64(seconds) * float64(time.Second) / float64(t.tick)
	// The current tick may be almost over, so the timer needs one extra tick, or it could expire
	// early. The factor slack normally adds that tick, but not if the TTL is only a few ticks long.
	// atLeast covers that case.
	atLeast := math.Ceil(ticks) + 1
	return t.now + int64(max(ticks*slack, atLeast))
}

// setDeadline changes the deadline of a running timer. The key's deletion must not be in flight.
func (t *ttlTimers) setDeadline(timer *ttlTimer, deadline int64) {
	if deadline == deletionInFlight {
		t.deleting++
	}
	timer.deadline = deadline
	heap.Fix(&t.running, timer.heapIndex)
}

// stop stops a timer. It ignores a timer that is nil or not running.
func (t *ttlTimers) stop(timer *ttlTimer) {
	if !t.isRunning(timer) {
		return
	}
	heap.Remove(&t.running, timer.heapIndex)
	if timer.deadline == deletionInFlight {
		t.deleting--
	}
}

// isRunning reports whether a timer is in the heap. It returns false for nil, and for a timer from
// an earlier term.
func (t *ttlTimers) isRunning(timer *ttlTimer) bool {
	return timer != nil && timer.heapIndex < len(t.running) && t.running[timer.heapIndex] == timer
}
