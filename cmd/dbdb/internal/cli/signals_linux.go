package cli

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// awaitHandlers returns once Go's handler has run for every SIGINT and SIGTERM that has reached the process.
//
// Linux prefers the main thread for a signal, but any thread may take the signal, and may then lose the CPU before it
// has run the handler. Meanwhile the signal is no longer pending, and Go does not know of it yet.
func awaitHandlers() {
	takePendingSignals()
	if !canSignalAllThreads() {
		return
	}
	// AllThreadsSyscall runs this harmless call in a signal handler on every other thread. Go's handlers do not nest,
	// so each thread first finishes any handler that it has begun. With cgo, the call fails and waits for no thread.
	_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_GETPID, 0, 0, 0)
}

// takePendingSignals handles the signals that no thread has taken yet. A thread that unblocks a pending signal
// receives it before the call returns.
func takePendingSignals() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var both, previous unix.Sigset_t
	both.Val[0] = 1<<(unix.SIGINT-1) | 1<<(unix.SIGTERM-1)
	// These calls fail only for invalid arguments.
	_ = unix.PthreadSigmask(unix.SIG_BLOCK, &both, &previous)
	_ = unix.PthreadSigmask(unix.SIG_SETMASK, &previous, nil)
}

// canSignalAllThreads reports whether the user's quota of queued signals (ulimit -i) has room for one signal to each
// thread. Without that room, AllThreadsSyscall would wait forever.
func canSignalAllThreads() bool {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return false
	}
	_, fields, _ := strings.Cut(string(status), "\nThreads:")
	var threads, queued, quota uint64
	_, err = fmt.Sscanf(fields, "%d\nSigQ: %d/%d", &threads, &queued, &quota)
	const reserve = 1024 // The user's other processes may take from the quota meanwhile.
	return err == nil && queued+threads+reserve < quota
}
