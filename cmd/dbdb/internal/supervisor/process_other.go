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

const leaseClock = unix.CLOCK_MONOTONIC // On macOS, this clock keeps running while the machine sleeps.

// adoptOrphans and dieWithParent do nothing here, because they rely on features of Linux.
func adoptOrphans()                      {}
func dieWithParent(*syscall.SysProcAttr) {}

// known holds the start time of each descendant that the previous scan found, by PID. A different start time
// reveals a reused PID. A descendant that has exited stays in the map while its process group has members.
var known map[int]string

// descendants lists the descendants of this process. On these systems, init adopts an orphan. An orphan is
// still listed if the previous call found it, or if a descendant created its process group.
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
			// Treat the orphan as a child of this process, so that walk finds it.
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
