package session

import (
	"sync"

	"dbdb/raft"

	"golang.org/x/sync/semaphore"
)

// This file gives each write a slot and a sequence number.

// session is the node's side of an open session. The state machine may evict the session at any
// time, and the node learns that only from the result of a write.
type session struct {
	id       raft.Index          // the index of the log entry that opened the session
	inFlight *semaphore.Weighted // limits the writes in flight to kvstore.MaxSlots

	mu      sync.Mutex
	free    []slot // a stack of the released slots
	created int    // the number of slots so far, whether free or in use
}

// slot carries one write at a time.
type slot struct {
	number int
	seq    uint64 // the sequence number for the write that takes the slot
}

// takeSlot returns a free slot. It reuses a released slot if it can, because the state machine
// stores a result for every slot that was ever used. The caller must have acquired s.inFlight.
func (s *session) takeSlot() slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.free); n > 0 {
		reused := s.free[n-1]
		s.free = s.free[:n-1]
		return reused
	}
	fresh := slot{number: s.created, seq: 1}
	s.created++
	return fresh
}

// releaseSlot frees a slot, and releases s.inFlight.
//
// The slot's sequence number advances even if the write got no result. That write may still be in a
// log. If the next write had the same number, the state machine would mistake it for a retry.
func (s *session) releaseSlot(used slot) {
	s.mu.Lock()
	s.free = append(s.free, slot{number: used.number, seq: used.seq + 1})
	s.mu.Unlock()
	s.inFlight.Release(1)
}
