package supervisor

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Now reads a monotonic clock that all processes share and that keeps running while the machine sleeps.
func Now() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(leaseClock, &t) // fails only for an unknown clock
	return time.Duration(t.Nano())
}

// Lease holds the times, by Now, for SIGTERM and SIGKILL. They are absolute, so a late message cannot extend them.
type Lease struct{ TerminateAt, KillAt time.Duration }

// request is a message from the holder to the guard: a lease or a signal.
type request struct {
	Argv       []byte // first request only: path and arguments, NUL-separated
	Lease      Lease
	Signal     syscall.Signal
	Foreground bool // the holder's process group gets Ctrl-C from the terminal
}

// Event is a message from the guard to the holder.
type Event struct {
	Expiring   bool // TerminateAt has passed
	Unkillable int  // PID of a descendant that the guard has no permission to kill
	Finished   bool // the guard did not crash; exit code 2 could come from the command or the Go runtime
}
