package sim

import (
	"context"
	"iter"
)

// This file lets the simulator run production code that blocks, such as the retry loop of package
// kvstore/session, in virtual time.

// task runs blocking production code, which would normally have its own goroutine, as a coroutine.
// A task and the simulator never run at the same time, so the run stays deterministic. The task is
// also the context of that code, with a deadline in virtual time.
type task struct {
	context.Context
	w        *world
	deadline int64
	stopped  bool // whether the run ended while the task was waiting
	// yield suspends the task and has the simulator start the operation. It returns false if the run
	// ends before the operation does.
	yield func(asyncOperation) bool
}

// asyncOperation starts something that takes virtual time, and arranges for resume to be called when
// it is over.
type asyncOperation func(resume func())

// runTask starts do as a task, and returns when the task first waits or finishes.
func (w *world) runTask(timeout int64, do func(*task)) {
	t := &task{Context: context.Background(), w: w, deadline: w.now + timeout}

	// The task is an iterator over the operations for which it waits. Each call of next runs the task
	// until it yields another operation, or finishes.
	next, stop := iter.Pull(func(yield func(asyncOperation) bool) {
		t.yield = yield
		do(t)
	})
	w.taskStoppers = append(w.taskStoppers, stop)

	var advance func()
	advance = func() {
		begin, waiting := next()
		if waiting {
			// resume may be called while a server handles an input, so the task continues in an event
			// of its own.
			resume := func() { w.schedule(0, advance) }
			begin(resume)
		}
	}
	advance()
}

// await calls begin to start an asynchronous operation, and suspends the task until that operation
// calls resume. If the run ends first, await sets t.stopped and returns.
func (t *task) await(begin asyncOperation) {
	if t.stopped {
		return
	}
	resumed := t.yield(begin)
	t.stopped = !resumed
}

// Err implements context.Context. The deadline no longer applies after the faults have ended,
// because every write must then get its result.
func (t *task) Err() error {
	timedOut := !t.w.faultsEnded && t.w.now >= t.deadline
	if t.stopped || timedOut {
		return context.DeadlineExceeded
	}
	return nil
}

// pause is the retry loop's wait between two attempts. It reports whether the task may continue.
func (t *task) pause() bool {
	if t.Err() == nil {
		t.await(func(resume func()) { t.w.schedule(serverRetryPause, resume) })
	}
	return t.Err() == nil
}
