package cluster

import (
	"os/exec"
	"runtime"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file hangs the disk of a real process. A seccomp filter makes the kernel suspend each fdatasync call of the
// process until the test approves the call. To hang the disk, the test withholds its approval. This needs neither
// privileges nor a change to the binary. See seccomp_unotify(2).

// startWithHangingDisk starts a command whose fdatasync calls block while hung is set.
func startWithHangingDisk(cmd *exec.Cmd, hung *atomic.Bool) error {
	started := make(chan error)
	go func() {
		// A child inherits the filter of the thread that starts it, and a filter cannot be removed. This goroutine
		// never unlocks its thread, so Go discards the thread afterwards, and no other goroutine gets the filter.
		runtime.LockOSThread()
		listener, err := interceptSyncs()
		if err != nil {
			started <- err
			return
		}
		go approveSyncs(listener, hung)
		started <- cmd.Start()
	}()
	return <-started
}

// interceptSyncs installs the filter on the calling thread. It returns a file descriptor on which the kernel announces
// each suspended call.
func interceptSyncs() (listener uintptr, err error) {
	// An unprivileged thread may install a filter only if it gives up gaining privileges.
	const enable = 1
	err = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, enable, 0, 0, 0)
	if err != nil {
		return 0, err
	}
	filter := []unix.SockFilter{
		// Load the number of the system call.
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS},
		// Unless the call is fdatasync, skip the next instruction. Jf is how far to jump if the comparison is false.
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FDATASYNC, Jf: 1},
		// Suspend the call, and notify the listener.
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF},
		// Let the call run.
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP,
		unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return listener, nil
}

// approveSyncs lets each suspended call continue as soon as hung is false. It returns when the child has exited.
func approveSyncs(listener uintptr, hung *atomic.Bool) {
	defer unix.Close(int(listener))
	const noTimeout = -1
	poll := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
	for {
		_, err := unix.Poll(poll, noTimeout)
		events := poll[0].Revents
		// After an error, such as an interruption by a signal, the loop just polls again.
		hasSuspendedCall := err == nil && events&unix.POLLIN != 0
		if hasSuspendedCall {
			approveOneSync(listener, hung)
		}
		isFilterUnused := events&unix.POLLHUP != 0
		if isFilterUnused {
			return
		}
	}
}

// approveOneSync receives one suspended call, waits until hung is false, and then lets the call run.
func approveOneSync(listener uintptr, hung *atomic.Bool) {
	var call seccompNotification
	errno := ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call))
	if errno != 0 {
		return // A signal has interrupted the ioctl, or the suspended call.
	}
	const pollInterval = 2 * time.Millisecond
	for hung.Load() {
		time.Sleep(pollInterval)
	}
	approval := seccompResponse{id: call.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	// The approval fails if the child was killed while it waited, and then nothing is left to do.
	_ = ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&approval))
}

// seccompNotification has the layout of the kernel's struct seccomp_notif. Padding replaces the unused fields.
type seccompNotification struct {
	id uint64
	_  [72]byte // pid, flags and data
}

// seccompResponse has the layout of the kernel's struct seccomp_notif_resp.
type seccompResponse struct {
	id    uint64
	_     [12]byte // val and error
	flags uint32
}

func ioctl(fd, request uintptr, arg unsafe.Pointer) unix.Errno {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(arg))
	return errno
}
