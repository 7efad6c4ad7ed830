package kvstore

// The memory that a key takes beyond its bytes. These are constants, so all replicas report the same size.
const (
	// KeyOverhead covers a slot in a half-full B-tree node, and the rounding of two allocations.
	KeyOverhead = 128
	// TTLOverhead covers the TTL index and the leader's timer.
	TTLOverhead = 192
)

// maxLockBytes is the largest value that counts as a lock's.
const maxLockBytes = 1 << 10

// Size estimates the memory of all keys and values, including their overhead. It never blocks.
func (s *Store) Size() int64 { return s.size.Load() }

// updateSize must follow every change of the state. The caller holds mu.
func (s *Store) updateSize() {
	s.size.Store(int64(s.bytes) + int64(s.entries.Len())*KeyOverhead + int64(s.ttls.Len())*TTLOverhead)
}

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
	Added int64 // by the keys that are created or grow
	Freed int64 // by the keys that are deleted or shrink
	Lock  bool  // the command only creates one small key with a TTL
	// Persists is set if a key loses its TTL and stays.
	Persists bool
}

// Growth predicts the effect of an encoded command on the current state. It assumes that preconditions
// hold, because they may by the time the command is applied.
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
		if old, exists := s.entries.Get(shared(o.Key)); exists && o.Op != Check {
			l, _ := s.ttls.Get(shared(o.Key))
			delta -= entrySize(len(o.Key), len(old.value), l.ttl)
			g.Persists = g.Persists || o.Op == Set && l.ttl > 0 && o.TTL == 0
		}
		g.Added += max(delta, 0)
		g.Freed += max(-delta, 0)
		g.Lock = count == 1 && o.TTL > 0 && o.Conditional && o.If == 0 && len(o.Value) <= maxLockBytes
	})
	if err != nil || s.skips(c) {
		return Growth{}
	}
	return g
}

// skips reports whether Apply would answer a command without executing it, because it is or may be a retry.
func (s *state) skips(c Command) bool {
	for _, known := range s.sessions {
		if known.id == c.Session && c.Slot < len(known.slots) && c.Seq <= known.slots[c.Slot].seq {
			return true
		}
	}
	request := c.Idempotency
	_, replay := s.results.find(request.ID)
	return request.Window > 0 && (replay || request.HasPosition && request.Position < s.results.floor)
}
