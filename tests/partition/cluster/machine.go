package cluster

import (
	"runtime/debug"
	"syscall"
	"time"

	"dbdb/tests/testkit"
)

// A node derives several of its limits from its memory and from how many files it may open. So a world sets both, for the
// whole process. Otherwise a seed that reaches such a limit would take another course on another machine.

// SmallMachineFiles is how many files a node on a small machine may open.
const SmallMachineFiles = 1024

// limitMachine must be called before the process starts its first node, and the nodes must start at that same instant.
func limitMachine(w World) {
	memory, files := int64(1<<30), uint64(16<<10)
	if w.SmallMachines {
		memory, files = 128<<20, SmallMachineFiles
	}
	var limit syscall.Rlimit
	testkit.Must(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	limit.Cur = min(files, limit.Max)
	testkit.Must(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))

	// The first node reads the memory limit for all. After that, it would only make the garbage collector run.
	previous := debug.SetMemoryLimit(memory)
	time.AfterFunc(time.Nanosecond, func() { debug.SetMemoryLimit(previous) })
}
