package httpapi

import (
	"context"
	"runtime"
	"sync"
	"time"
)

// This file decides in which order long responses use the CPU.

// yield keeps long responses from delaying Raft. If thousands of watches were runnable at once, the
// node's loop would wait behind all of them in Go's scheduler, miss its heartbeats, and lose its
// leadership. So a long response calls yield before each step of its work, and only one caller at a
// time is in the scheduler's queue. A caller holds nothing while it waits for its client.
func (s *Server) yield() {
	s.yielding <- struct{}{}
	runtime.Gosched()
	<-s.yielding
}

const (
	// maxStateSenders is how many watches send a large state at a time. If thousands did, each would
	// take so long that the history would drop the changes that must follow, and all would start over.
	maxStateSenders = 2
	// A watch stops counting toward that limit after stateSlotTime, or after stateSlotStall without
	// progress, so that slow clients do not hold up the others.
	stateSlotTime  = 100 * time.Millisecond
	stateSlotStall = 5 * time.Millisecond
)

// acquireStateSlot waits until a watch may begin a large state. The watch calls progress after each
// step, and release at the end.
func (s *Server) acquireStateSlot(ctx context.Context) (progress, release func(), err error) {
	if err := s.stateSlots.Acquire(ctx, 1); err != nil {
		return nil, nil, err
	}
	release = sync.OnceFunc(func() { s.stateSlots.Release(1) })
	time.AfterFunc(stateSlotTime, release)
	stall := time.AfterFunc(stateSlotStall, release)
	return func() { stall.Reset(stateSlotStall) }, release, nil
}
