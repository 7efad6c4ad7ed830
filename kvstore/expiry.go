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

// lease is what the store has for each key with a ttl.
type lease struct {
	ttl int
	// countdown is not part of the replicated state. It is here because a command that changes the
	// key finds it without a second lookup. It may be nil, or left over from an earlier term.
	countdown *countdown
}

// countdowns are those of the keys with a ttl.
type countdowns struct {
	term     raft.Term // that this server leads; 0: it does not count
	now      int64     // ticks in this term
	tick     time.Duration
	order    countdownHeap // the countdowns of this term
	deleting int           // how many of them are being deleted
	begun    string        // the keys up to this one have a countdown: see beginCountdowns
}

// isDeleted is the end of a key whose deletion is in the log.
const isDeleted = math.MaxInt64

// endAfter returns the tick at which a countdown ends if it begins now.
func (c *countdowns) endAfter(ttl int) int64 {
	ticks := float64(ttl) * float64(time.Second) / float64(c.tick)
	// The current tick may be almost over, which the slack does not cover if ticks are long.
	return c.now + int64(max(ticks*slack, math.Ceil(ticks)+1))
}

// begin returns a new countdown. It returns nil on a server that does not lead.
func (c *countdowns) begin(key string, ttl int) *countdown {
	if c.term == 0 {
		return nil
	}
	started := &countdown{end: c.endAfter(ttl), key: key}
	heap.Push(&c.order, started)
	return started
}

// move changes the end of a running countdown whose key is not being deleted.
func (c *countdowns) move(running *countdown, end int64) {
	if end == isDeleted {
		c.deleting++
	}
	running.end = end
	heap.Fix(&c.order, running.place)
}

// cancel stops a countdown, if it is running.
func (c *countdowns) cancel(old *countdown) {
	if !c.order.has(old) {
		return
	}
	heap.Remove(&c.order, old.place)
	if old.end == isDeleted {
		c.deleting--
	}
}

// setTTL gives a key a ttl, or none if ttl is 0, and begins its countdown anew.
func (s *Store) setTTL(key string, ttl int) {
	if ttl == 0 {
		s.removeTTL(key)
		return
	}
	old, _ := s.ttls.Set(key, lease{ttl, s.countdowns.begin(key, ttl)})
	s.countdowns.cancel(old.countdown)
}

func (s *Store) removeTTL(key string) {
	// Delete copies the nodes that a snapshot shares even if the key is missing, and Get does not.
	if old, expires := s.ttls.Get(key); expires {
		s.ttls.Delete(key)
		s.countdowns.cancel(old.countdown)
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
		c.move(next, isDeleted)
	}
}

// beginCountdowns begins those of the keys that were there before this server led.
func (s *Store) beginCountdowns() {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &s.countdowns
	var inherited []item[lease] // The tree must not change during Ascend.
	count, last := 0, c.begun
	s.ttls.Ascend(c.begun, func(key string, l lease) bool {
		if !c.order.has(l.countdown) {
			inherited = append(inherited, item[lease]{key, l})
		}
		last = key
		count++
		return count < maxBegun
	})
	for _, next := range inherited {
		s.setTTL(next.key, next.value.ttl)
	}
	if last != c.begun {
		c.begun = strings.Clone(last) // A restored key shares memory with its value.
	}
}

// Renew begins the countdown of a key anew, if the key has an index; 0 means any. It returns the index and
// the ttl that the key has, or 0 if there is none. If it reports false, the key is being deleted, and the
// caller asks again. This server must have confirmed that it leads: see node.AsLeader.
func (s *Store) Renew(key string, only raft.Index) (has raft.Index, ttl int, settled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, _ := s.entries.Get(key)
	l, _ := s.ttls.Get(key)
	if l.ttl == 0 || only != 0 && e.modIndex != only {
		return e.modIndex, l.ttl, true
	}
	// A key without a running countdown needs none yet: beginCountdowns will reach it later.
	if c := &s.countdowns; c.order.has(l.countdown) {
		if l.countdown.end == isDeleted {
			return 0, 0, false
		}
		c.move(l.countdown, c.endAfter(l.ttl))
	}
	return e.modIndex, l.ttl, true
}
