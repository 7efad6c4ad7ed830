package kvstore

import "dbdb/raft"

// This file limits the memory that slow readers keep alive.
//
// A reader that holds the result of List keeps old values and tree nodes alive after later commands
// have replaced them. One reader keeps at most one old copy of the store. But readers that started
// at different times can each keep a different copy, so the total needs a limit.

// holdAllowance is part of the limit on the old data that all slow readers together may keep in
// memory. That limit is the store's size plus holdAllowance.
const holdAllowance = 16 << 20

// holds tracks the old values that slow readers may keep alive.
type holds struct {
	// through is the applied index at the latest call of Store.Hold. No slow reader holds a value
	// that was written after that index.
	through raft.Index
	// bytes is the total length of all keys and values that were ever overwritten or deleted while a
	// reader may have held them.
	bytes int64
}

// countReplaced counts an entry that was overwritten or deleted, if a reader may still hold it.
func (h *holds) countReplaced(key []byte, old entry) {
	if old.modIndex <= h.through {
		h.bytes += int64(len(key) + len(old.value))
	}
}

// Hold tells the store that the caller will keep the result of its latest List for a while. As
// writes replace data, that result keeps more and more old data in memory. The returned function
// isTooOld reports when the old data of all slow readers has grown too much, and the caller must
// then drop the result. If all callers do so, their old data totals at most the store's size plus 16
// MiB.
func (s *Store) Hold() (isTooOld func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holds.through = s.applied
	s.entries.holdCopies()
	s.ttls.holdCopies()
	limit := s.heldBytes() + s.Size() + holdAllowance
	return func() bool {
		s.mu.RLock()
		defer s.mu.RUnlock()
		return s.heldBytes() > limit
	}
}

// heldBytes returns how many bytes of entries and tree nodes have been replaced while a slow reader
// may have been using them. The total never decreases, so only its growth since a call of Store.Hold
// matters. s.mu must be locked.
func (s *Store) heldBytes() int64 {
	return s.holds.bytes + s.entries.replacedBytes() + s.ttls.replacedBytes()
}

// countReplacedState adds the whole store's size to heldBytes. It is called just before a snapshot
// replaces the state, because slow readers may keep all of the old state in memory. s.mu must be
// locked.
func (s *Store) countReplacedState() { s.holds.bytes = s.heldBytes() + s.Size() }
