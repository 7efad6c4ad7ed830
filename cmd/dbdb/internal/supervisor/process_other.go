//go:build !linux

package supervisor

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const leaseClock = unix.CLOCK_MONOTONIC // counts sleep on macOS

func adoptOrphans()                      {}
func dieWithParent(*syscall.SysProcAttr) {}

// known maps descendants, and exited ones whose process group lives on, to start times, which reveal PID reuse.
var known map[int]string

// descendants lists the descendants of this process. Orphans go to init here, so it recognizes them from the
// previous call, or by a process group that a descendant created.
func descendants() []int {
	ps := exec.Command("/bin/ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "lstart=")
	table, err := ps.Output()
	if err != nil {
		return nil
	}
	parents, groups, started := map[int]int{}, map[int]int{}, map[int]string{}
	for line := range strings.Lines(string(table)) {
		var pid, parent, group int
		if _, err := fmt.Sscan(line, &pid, &parent, &group); err == nil && pid != ps.Process.Pid {
			parents[pid], groups[pid], started[pid] = parent, group, fmt.Sprint(strings.Fields(line)[3:])
		}
	}
	isKnown := func(pid int) bool { return known[pid] != "" && (started[pid] == "" || started[pid] == known[pid]) }
	children, next := map[int][]int{}, map[int]string{}
	for pid, parent := range parents {
		if isKnown(groups[pid]) {
			next[groups[pid]] = known[groups[pid]]
		}
		if !isKnown(parent) && (isKnown(pid) || isKnown(groups[pid])) {
			parent = os.Getpid()
		}
		children[parent] = append(children[parent], pid)
	}
	pids := walk(func(pid int) []int { return children[pid] })
	for _, pid := range pids {
		next[pid] = started[pid]
	}
	known = next
	return pids
}
