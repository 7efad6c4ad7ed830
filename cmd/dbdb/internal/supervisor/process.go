package supervisor

import (
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// targets converts PIDs to arguments for kill(2), where a negative number means a process group. It prefers
// groups, because they include children that were forked after pids was collected. It never targets the lock
// holder's group, which may contain unrelated processes.
func targets(pids []int, holderGroup int) (result []int) {
	for _, pid := range pids {
		if group := groupOf(pid); group > 1 && group != holderGroup {
			pid = -group
		}
		if !slices.Contains(result, pid) {
			result = append(result, pid)
		}
	}
	return result
}

func signalAll(targets []int, s syscall.Signal) {
	for _, target := range targets {
		_ = syscall.Kill(target, s)
		_ = syscall.Kill(target, syscall.SIGCONT) // A suspended process must resume to handle the signal.
	}
}

func groupOf(pid int) int {
	group, _ := unix.Getpgid(pid)
	return group
}

// inSession reports whether pid is in this process's session. Daemons, su -c and sudo leave it by calling setsid.
func inSession(pid int) bool {
	own, _ := unix.Getsid(0)
	session, _ := unix.Getsid(pid)
	return session == own
}

func isUnkillable(pid int) bool { return syscall.Kill(pid, 0) == syscall.EPERM }

func exitCode(status syscall.WaitStatus) int {
	if status.Signaled() {
		return 128 + int(status.Signal())
	}
	return status.ExitStatus()
}

// walk lists the descendants of this process, parents first.
func walk(children func(pid int) []int) []int {
	pids := []int{syscall.Getpid()}
	for k := 0; k < len(pids); k++ {
		pids = append(pids, children(pids[k])...)
	}
	return pids[1:]
}
