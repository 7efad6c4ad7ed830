package run

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"time"
)

// This file keeps a slow test machine from failing a run on real processes. If the machine's timers or its disk stall,
// the nodes miss their time limits through no fault of their own. So the run measures such stalls, and extends its
// limits. In virtual time, nothing is measured, and every limit is exact.

// stalls is what MeasureStalls has found.
type stalls struct {
	longest  atomic.Int64              // the longest stall that has ended, as a time.Duration
	probeDue atomic.Pointer[time.Time] // when the current probe should end, or nil if there is no probe
}

// Overdue reports whether more than bound has passed since the given time of the run. It extends the bound to allow for
// stalls of the test machine.
//
// A caller whose time limit has not begun passes history.Never as since. That time lies in the future, so Overdue
// returns false.
func (e *Env) Overdue(since, bound time.Duration) bool {
	// Only the longest stall is recorded, but a wait may span more than one stall. The number is an allowance, and is
	// not derived from any timeout of dbdb.
	const toleratedStalls = 2
	elapsed := e.Now() - since
	extension := toleratedStalls * e.stalls.longestSoFar()
	return elapsed > bound+extension
}

// longestSoFar returns the longest stall, including a stall that MeasureStalls has not recorded yet. The current probe
// may still be stuck, or may not have been scheduled yet after the stall ended.
func (s *stalls) longestSoFar() time.Duration {
	var ongoing time.Duration
	if due := s.probeDue.Load(); due != nil {
		ongoing = time.Since(*due)
	}
	return max(ongoing, time.Duration(s.longest.Load()))
}

// MeasureStalls probes the machine until the run ends. A probe sleeps, and then writes and syncs a file in dir.
// Whatever time it takes beyond its sleep is a stall.
func (r *Run) MeasureStalls(dir string) {
	const (
		interval = 100 * time.Millisecond
		pageSize = 4096
	)
	file, err := os.Create(filepath.Join(dir, "standstill"))
	if err != nil {
		return // Without measurements, the limits are simply not extended.
	}
	defer file.Close()
	s := &r.stalls
	defer s.probeDue.Store(nil)

	page := make([]byte, pageSize)
	for r.Ctx.Err() == nil {
		due := time.Now().Add(interval)
		s.probeDue.Store(&due)
		time.Sleep(interval)
		err := writeDurably(file, page)
		if err != nil {
			continue // A failed write says nothing about the disk's speed.
		}
		stall := time.Since(due)
		s.longest.Store(max(s.longest.Load(), int64(stall)))
	}
}

// writeDurably overwrites the beginning of a file, and waits until the data is on the disk.
func writeDurably(file *os.File, data []byte) error {
	if _, err := file.WriteAt(data, 0); err != nil {
		return err
	}
	return file.Sync()
}
