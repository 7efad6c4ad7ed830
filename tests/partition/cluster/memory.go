package cluster

import (
	"runtime/debug"
	"time"
)

// limitMemory sets the memory from which the nodes derive several of their limits. Otherwise a seed that reaches such a
// limit would take another course on another machine. The process must start its first node at that same instant.
func limitMemory(w World) {
	memory := int64(1 << 30)
	if w.SmallMachines {
		memory = 128 << 20
	}
	// The first node reads Go's memory limit for all. After that, the limit would only make the garbage collector run.
	previous := debug.SetMemoryLimit(memory)
	time.AfterFunc(time.Nanosecond, func() { debug.SetMemoryLimit(previous) })
}
