package run

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"time"
)

// stalls tracks how long the test machine itself has stood still. That never happens in virtual time.
type stalls struct {
	longest  atomic.Int64
	probeDue atomic.Pointer[time.Time] // when the current probe should end
}

// Overdue reports whether a bound has passed. It extends the bound if the test machine has stalled.
func (r *Env) Overdue(since, bound time.Duration) bool {
	elapsed := r.Now() - since
	// The probe may still be stuck, or not have run yet since the machine woke up.
	var ongoing time.Duration
	if due := r.stalls.probeDue.Load(); due != nil {
		ongoing = time.Since(*due)
	}
	return elapsed > bound+2*max(ongoing, time.Duration(r.stalls.longest.Load()))
}

// MeasureStalls tracks the longest time for which this machine's timers or disk did not respond.
func (r *Run) MeasureStalls(dir string) {
	const interval = 100 * time.Millisecond
	file, err := os.Create(filepath.Join(dir, "standstill"))
	if err != nil {
		return
	}
	defer file.Close()
	defer r.stalls.probeDue.Store(nil)
	for page := make([]byte, 4096); r.Ctx.Err() == nil; {
		due := time.Now().Add(interval)
		r.stalls.probeDue.Store(&due)
		time.Sleep(interval)
		if _, err := file.WriteAt(page, 0); err == nil && file.Sync() == nil {
			longest := &r.stalls.longest
			longest.Store(max(longest.Load(), int64(time.Since(due))))
		}
	}
}
