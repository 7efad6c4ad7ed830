package kvstore

import "dbdb/raft"

// This file measures what slow readers cost. A reader that keeps the result of List also keeps the
// values and the tree nodes that later commands replace. One reader keeps at most one old copy of the
// store, but many readers that started at different times can each keep another.

// holdAllowance is how much old data all readers together may keep, beyond one copy of the store.
const holdAllowance = 16 << 20

// holds is what the store knows about such readers. It is not part of the replicated state.
type holds struct {
	// through is the index at which the latest reader started. No reader has a newer value.
	through raft.Index
	// bytes is the total size of the values so far that were replaced while a reader may have had them.
	bytes int64
}

// countReplaced records that an entry has left the store.
func (h *holds) countReplaced(key []byte, old entry) {
	if old.modIndex <= h.through {
		h.bytes += int64(len(key) + len(old.value))
	}
}

// Hold tells the store that the caller will keep the result of its latest List for a while. The
// returned function reports whether the caller must give that result up, because the readers that
// have started since keep too much old data. If all callers obey, they keep at most one copy of the
// store and 16 MiB.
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

// heldBytes returns how much has been replaced so far while a reader may have had it. It only grows.
// The caller holds mu.
func (s *Store) heldBytes() int64 {
	return s.holds.bytes + s.entries.replacedBytes() + s.ttls.replacedBytes()
}

// countReplacedState records that a snapshot is about to replace the whole state. The caller holds mu.
func (s *Store) countReplacedState() { s.holds.bytes = s.heldBytes() + s.Size() }
