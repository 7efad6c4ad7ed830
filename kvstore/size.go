package kvstore

// This file estimates the store's memory, and how a command would change it. Package cluster uses
// the estimates to enforce the storage quota.

// These constants estimate the memory that a key needs on top of its own bytes and its value. They
// are fixed, so all replicas report the same size.
const (
	// KeyOverhead covers the key's share of a half-full B-tree node, and the bytes that are wasted when
	// the Go allocator rounds up a small key and value. A large value can waste more.
	KeyOverhead = 128
	// TTLOverhead covers an item in the tree of TTLs, and the leader's TTL timer.
	TTLOverhead = 192
)

// maxLockBytes is the size limit on a lock's value. A write of a larger value does not count as a
// lock: see Growth.Lock.
const maxLockBytes = 1 << 10

// Size estimates the memory of all keys and values, including their overhead. It never blocks.
func (s *Store) Size() int64 { return s.size.Load() }

// updateSize must be called after every change to the keys. The caller must hold s.mu.
func (s *Store) updateSize() {
	overhead := int64(s.entries.Len())*KeyOverhead + int64(s.ttls.Len())*TTLOverhead
	s.size.Store(int64(s.bytes) + overhead)
}

// entrySize returns how much one key contributes to Size.
func entrySize(keyBytes, valueBytes, ttl int) int64 {
	size := int64(keyBytes + valueBytes + KeyOverhead)
	if ttl > 0 {
		size += TTLOverhead
	}
	return size
}

// MaxGrowth returns the most that an encoded command can add to the Size of any store.
func MaxGrowth(cmd []byte) (bytes int64) {
	_, err := walk(cmd, func(o Operation) {
		if o.Op == Set {
			bytes += entrySize(len(o.Key), len(o.Value), o.TTL)
		}
	})
	if err != nil {
		return 0 // A malformed command changes nothing.
	}
	return bytes
}

// Growth is the effect of a command on a store's Size.
type Growth struct {
	Added int64 // the bytes added by keys that are created or grow
	Freed int64 // the bytes freed by keys that are deleted or shrink
	// Lock is set if the command looks like the acquisition of a lock: its only operation sets a small
	// value with a TTL, on the condition that the key does not exist. The leader lets such a command
	// exceed the quota, so that locks keep working in a full store.
	Lock bool
	// Persists is set if the command overwrites a key that has a TTL, and gives it no new TTL. The
	// quota check uses it to keep clients from turning locks into permanent keys in a full store.
	Persists bool
}

// Growth predicts the effect of an encoded command on the current state. It assumes that all
// conditions hold, because they may hold by the time that the command is applied.
func (s *Store) Growth(cmd []byte) (g Growth) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	count := 0
	c, err := walk(cmd, func(o Operation) {
		count++
		var delta int64
		if o.Op == Set {
			delta = entrySize(len(o.Key), len(o.Value), o.TTL)
		}
		old, exists := s.entries.Get(sharedString(o.Key))
		if exists && o.Op != Check {
			oldTTL, _ := s.ttls.Get(sharedString(o.Key))
			delta -= entrySize(len(o.Key), len(old.value), oldTTL.seconds)
			if o.Op == Set && oldTTL.seconds > 0 && o.TTL == 0 {
				g.Persists = true
			}
		}
		g.Added += max(delta, 0)
		g.Freed += max(-delta, 0)
		onlyIfAbsent := o.Conditional && o.If == 0
		g.Lock = count == 1 && onlyIfAbsent && o.TTL > 0 && len(o.Value) <= maxLockBytes
	})
	if err != nil || s.skips(c) {
		return Growth{}
	}
	return g
}

// skips reports whether Apply would skip a command because the command is, or may be, a retry. It
// mirrors the checks for retries in executeOnce and executeKeyed, but does not change the state.
func (s *state) skips(c Command) bool {
	for _, known := range s.sessions {
		if known.id == c.Session && c.Slot < len(known.slots) && c.Seq <= known.slots[c.Slot].seq {
			return true
		}
	}
	request := c.Idempotency
	if request.Window == 0 {
		return false
	}
	_, found := s.results.find(request.ID)
	belowFloor := request.HasPosition && request.Position < s.results.floor
	return found || belowFloor
}
