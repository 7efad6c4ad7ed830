package cli

import (
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// AwaitSignalHandlers returns once Go has received every SIGINT and SIGTERM that has reached the process.
//
// Linux prefers the main thread for a signal, but any thread may take it, and may then lose the CPU before it has run
// Go's handler. Meanwhile the signal is no longer pending, and Go does not know of it yet.
//
// Go cannot reach all threads of a program that uses cgo, so such a build may still miss that signal.
func AwaitSignalHandlers() {
	takePendingSignals()
	// Go makes this call inside a signal handler of each thread. Its handlers do not nest, so each thread first
	// finishes the handler that it has begun.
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
