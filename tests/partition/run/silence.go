package run

import (
	"sync"
	"time"

	"dbdb/tests/partition/history"
)

// This file lets the nemesis stop the workloads for a while. Steady writes would hide a node that is stuck, because
// the next entry or the next snapshot frees it. The time limits of progress and status do not run meanwhile.

type silence struct {
	mu sync.Mutex
	// ended is nil unless the workloads are silent. It is closed when they may continue.
	ended chan struct{}
	// writesExpectedFrom is when those time limits began, or Never while the workloads are silent.
	writesExpectedFrom time.Duration
}

// SetSilent stops or resumes the workloads. Each of them first finishes what it is doing.
func (r *Run) SetSilent(isSilent bool) {
	s := &r.silence
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case isSilent && s.ended == nil:
		s.ended = make(chan struct{})
		s.writesExpectedFrom = history.Never
	case !isSilent && s.ended != nil:
		close(s.ended)
		s.ended = nil
		s.writesExpectedFrom = r.Now()
	}
}

// RestartTimeLimits begins the time limits of progress and status anew, because a further fault has interrupted a recovery.
func (r *Run) RestartTimeLimits() {
	s := &r.silence
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writesExpectedFrom = max(s.writesExpectedFrom, r.Now())
}

func (r *Env) writesExpectedFrom() time.Duration {
	s := &r.silence
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.writesExpectedFrom
}

// AwaitSilenceEnd waits while the workloads are stopped. A workload that writes must call it, or Think, between
// its operations.
func (r *Env) AwaitSilenceEnd() {
	s := &r.silence
	s.mu.Lock()
	ended := s.ended
	s.mu.Unlock()
	if ended == nil {
		return
	}
	select {
	case <-ended:
	case <-r.Ctx.Done():
	}
}
