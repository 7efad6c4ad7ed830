package supervisor

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file defines the messages between the holder, which is the process that holds the lock, and its child,
// the guard, which runs the command.

// Now reads a monotonic clock that all processes share and that keeps running while the machine sleeps.
func Now() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(leaseClock, &t) // fails only for an unknown clock
	return time.Duration(t.Nano())
}

// Lease says when the command gets SIGTERM and SIGKILL. Both times are readings of Now rather than durations,
// so a delayed message cannot extend the lease.
type Lease struct{ TerminateAt, KillAt time.Duration }

// request is a message from the holder to the guard: a lease or a signal.
type request struct {
	Argv       []byte // first request only: path and arguments, NUL-separated
	Lease      Lease
	Signal     syscall.Signal
	Foreground bool // the holder's process group gets Ctrl-C from the terminal
}

// Event is a message from the guard to the holder. The first event is empty, and says that the guard is ready to start
// the command.
type Event struct {
	Expiring   bool // TerminateAt has passed
	Unkillable int  // PID of a descendant that the guard has no permission to kill
	// Finished means that the guard is exiting normally. Its exit code cannot show that, because a panic
	// exits with code 2, and the command may do so too.
	Finished bool
}
