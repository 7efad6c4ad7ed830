package supervisor

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

const leaseClock = unix.CLOCK_BOOTTIME

// adoptOrphans makes this process the parent of its orphaned descendants.
func adoptOrphans() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// dieWithParent makes the kernel kill a child when the thread that started the child exits. The guard runs in
// an init function, and therefore on the main thread, which lives as long as the process.
func dieWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }

// descendants lists the descendants of this process, including zombies.
func descendants() []int {
	if _, err := os.Stat("/proc/thread-self/children"); err != nil {
		return scanAllProcesses()
	}
	return walk(func(pid int) (children []int) {
		files, _ := filepath.Glob("/proc/" + strconv.Itoa(pid) + "/task/*/children")
		for _, file := range files {
			list, _ := os.ReadFile(file)
			for field := range bytes.FieldsSeq(list) {
				if child, _ := strconv.Atoi(string(field)); child > 0 {
					children = append(children, child)
				}
			}
		}
		return children
	})
}

// scanAllProcesses is the slower way to find descendants, for kernels without CONFIG_PROC_CHILDREN.
func scanAllProcesses() []int {
	children := map[int][]int{}
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		stat, _ := os.ReadFile("/proc/" + entry.Name() + "/stat") // pid (name) state parent …
		if fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:]); len(fields) > 1 {
			parent, _ := strconv.Atoi(string(fields[1]))
			children[parent] = append(children[parent], pid)
		}
	}
	return walk(func(pid int) []int { return children[pid] })
}
