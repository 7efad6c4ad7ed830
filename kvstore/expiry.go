package kvstore

import (
	"cmp"
	"container/heap"
	"math"
	"strings"
	"time"

	"dbdb/raft"
)

// A key with a ttl goes when no client has set or renewed it for that time. All servers must delete it at the
// same place in the log, and their clocks differ. So the log has no times: the leader alone counts, and then
// deletes the key with an ordinary command.
//
//   - The command has the index of the key as its condition. A key that was set meanwhile stays.
//   - A renewal changes nothing in the log, so the condition does not protect it. While the deletion is in
//     the log and its outcome is open, a renewal waits.
//   - A new leader does not know of renewals at the last one, so it counts from the beginning. It does that
//     in each term, also if it led an earlier one. A key may live longer than its ttl, never shorter.
//   - What a leader decided counts in its own term only: the next one may have renewed the key.
//
// Only the goroutine that applies commands uses what is in this file.

const (
	defaultTick = 10 * time.Millisecond // see SetTickInterval
	// slack is how much longer than a ttl the leader counts, as clocks run at different speeds.
	slack = 1.25
	// maxDeletions is how many are in the log at a time, so that clients can write between them.
	maxDeletions = 200
	// maxBegun is how many countdowns a new leader begins in a tick. A million at once would end its
	// leadership.
	maxBegun = 5000
)

// countdowns are those of the keys with a ttl.
type countdowns struct {
	term     raft.Term // that this server leads; 0: it does not count
	now      int64     // ticks in this term
	tick     time.Duration
	byKey    map[string]*countdown
	order    countdownHeap // those in byKey
	deleting int           // how many of them are being deleted
	begun    string        // the keys up to this one have a countdown: see beginCountdowns
}

// isDeleted is the end of a key whose deletion is in the log.
const isDeleted = math.MaxInt64

// begin begins a countdown anew. A server that does not lead has none.
func (c *countdowns) begin(key string, ttl int) {
	if c.term == 0 {
		return
	}
	ticks := float64(ttl) * float64(time.Second) / float64(c.tick)
	// The current tick may be almost over, which the slack does not cover if ticks are long.
	c.set(key, c.now+int64(max(ticks*slack, math.Ceil(ticks)+1)))
}

// set starts or moves the countdown of a key that is not being deleted.
func (c *countdowns) set(key string, end int64) {
	if end == isDeleted {
		c.deleting++
	}
	if running := c.byKey[key]; running != nil {
		running.end = end
		heap.Fix(&c.order, running.place)
		return
	}
	started := &countdown{end: end, key: key}
	c.byKey[key] = started
	heap.Push(&c.order, started)
}

func (c *countdowns) cancel(key string) {
	running := c.byKey[key]
	if running == nil {
		return
	}
	delete(c.byKey, key)
	heap.Remove(&c.order, running.place)
	if running.end == isDeleted {
		c.deleting--
	}
}

// setTTL notes with which ttl a key was set, or that it was deleted.
func (s *Store) setTTL(key string, ttl int) {
	s.countdowns.cancel(key) // Its copy of the key may share memory with the old value.
	if ttl > 0 {
		s.ttls.Set(key, ttl)
		s.countdowns.begin(key, ttl)
	} else if s.ttls.Len() > 0 {
		s.ttls.Delete(key)
	}
}

// SetTickInterval sets the time between calls of Tick. node.Open calls it before the first tick.
func (s *Store) SetTickInterval(d time.Duration) { s.countdowns.tick = d }

// Tick implements replica.Timekeeper: the leader expires keys and lock waiters.
func (s *Store) Tick(leads raft.Term, propose func(cmd []byte) error) {
	s.tickQueues(leads, cmp.Or(s.countdowns.tick, defaultTick))
	c := &s.countdowns
	if leads != c.term {
		*c = countdowns{term: leads, tick: cmp.Or(c.tick, defaultTick)}
		if leads > 0 {
			c.byKey = map[string]*countdown{}
		}
	}
	if leads == 0 {
		return
	}
	c.now++
	s.beginCountdowns()
	for c.deleting < maxDeletions && len(c.order) > 0 {
		next := c.order[0]
		if next.end > c.now {
			return
		}
		_, index, _ := s.Get(next.key)
		cmd, err := Encode(Command{Operations: []Operation{{Op: Del, Key: []byte(next.key), Conditional: true, If: index}}})
		if err != nil || propose(cmd) != nil {
			return // the leader takes no commands at the moment
		}
		c.set(next.key, isDeleted)
	}
}

// beginCountdowns begins those of the keys that were there before this server led.
func (s *Store) beginCountdowns() {
	s.mu.RLock()
	defer s.mu.RUnlock()
	c := &s.countdowns
	count, last := 0, c.begun
	s.ttls.Ascend(c.begun, func(key string, ttl int) bool {
		if c.byKey[key] == nil {
			c.begin(key, ttl)
		}
		last = key
		count++
		return count < maxBegun
	})
	if last != c.begun {
		c.begun = strings.Clone(last) // A restored key shares memory with its value.
	}
}

// Renew begins the countdown of a key anew, if the key has an index; 0 means any. It returns the index and
// the ttl that the key has, or 0 if there is none. If it reports false, the key is being deleted, and the
// caller asks again. This server must have confirmed that it leads: see node.AsLeader.
func (s *Store) Renew(key string, only raft.Index) (has raft.Index, ttl int, settled bool) {
	e, _ := s.Entry(key)
	if e.TTL == 0 || only != 0 && e.Index != only {
		return e.Index, e.TTL, true
	}
	if running := s.countdowns.byKey[key]; running != nil && running.end == isDeleted {
		return 0, 0, false
	}
	s.countdowns.begin(key, e.TTL)
	return e.Index, e.TTL, true
}
