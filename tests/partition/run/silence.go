package run

import (
	"sync"
	"time"

	"dbdb/tests/partition/history"
)

// This file lets a fault stop the workloads for a while, which is called a silence. Steady writes would hide a node
// that is stuck, because the next entry or the next snapshot frees the node.
//
// The checkers in progress.go and status.go require writes to succeed within a time limit. Nobody writes during a
// silence, so this file also tells those checkers when their time limits begin.

// silence says whether the workloads are stopped. The zero value lets them run.
type silence struct {
	mu sync.Mutex
	// ended is nil unless the workloads are stopped. It is closed when they may continue.
	ended chan struct{}
	// writesExpectedFrom is the earliest time from which a time limit may count, or history.Never during a silence.
	writesExpectedFrom time.Duration
}

// SetSilent stops or resumes the workloads. It does not wait for them: each workload first finishes its operation.
func (r *Run) SetSilent(isSilent bool) {
	s := &r.silence
	s.mu.Lock()
	defer s.mu.Unlock()
	wasSilent := s.ended != nil
	switch {
	case isSilent && !wasSilent:
		s.ended = make(chan struct{})
		s.writesExpectedFrom = history.Never
	case !isSilent && wasSilent:
		close(s.ended)
		s.ended = nil
		s.writesExpectedFrom = r.Now()
	}
}

// AwaitSilenceEnd waits while the workloads are stopped. A workload that writes must call it between its operations,
// either directly or through Think.
func (e *Env) AwaitSilenceEnd() {
	s := &e.silence
	s.mu.Lock()
	ended := s.ended
	s.mu.Unlock()
	if ended == nil {
		return
	}
	select {
	case <-ended:
	case <-e.Ctx.Done():
	}
}

// RestartTimeLimits makes the checkers of progress and status count from now. It is for a fault that strikes while the
// cluster recovers from an earlier fault, because the recovery must then start again.
func (r *Run) RestartTimeLimits() {
	s := &r.silence
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writesExpectedFrom = max(s.writesExpectedFrom, r.Now()) // During a silence, the time stays at history.Never.
}

// writesExpectedFrom returns the time at which the checkers' limits begin, or history.Never during a silence.
func (e *Env) writesExpectedFrom() time.Duration {
	s := &e.silence
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.writesExpectedFrom
}
