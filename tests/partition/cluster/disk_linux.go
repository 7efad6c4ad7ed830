package cluster

import (
	"os/exec"
	"runtime"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// startWithHangingDisk starts a command whose fdatasync calls block while hung is set. A seccomp filter hands
// each call to this process for approval, which needs neither privileges nor a change to the binary.
func startWithHangingDisk(cmd *exec.Cmd, hung *atomic.Bool) error {
	started := make(chan error)
	go func() {
		// The child inherits this thread's filter. The thread stays locked, so it ends with the goroutine.
		runtime.LockOSThread()
		listener, err := interceptSyncs()
		if err == nil {
			go approveSyncs(listener, hung)
			err = cmd.Start()
		}
		started <- err
	}()
	return <-started
}

func interceptSyncs() (listener uintptr, err error) {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FDATASYNC, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return listener, nil
}

// approveSyncs returns when the child has exited. See seccomp_unotify(2).
func approveSyncs(listener uintptr, hung *atomic.Bool) {
	defer unix.Close(int(listener))
	for poll := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}; poll[0].Revents&unix.POLLHUP == 0; {
		if _, err := unix.Poll(poll, -1); err != nil || poll[0].Revents&unix.POLLIN == 0 {
			continue
		}
		var request struct { // struct seccomp_notif
			id uint64
			_  [72]byte
		}
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&request))); errno != 0 {
			continue // a signal interrupted the call
		}
		for hung.Load() {
			time.Sleep(2 * time.Millisecond)
		}
		response := struct { // struct seccomp_notif_resp
			id    uint64
			_     [12]byte
			flags uint32
		}{id: request.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		_, _, _ = unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&response))) // it may be gone
	}
}
