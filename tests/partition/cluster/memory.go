package cluster

import (
	"runtime/debug"
	"time"
)

// This file tells simulated nodes how much memory they have. dbdb derives several of its limits from the available
// memory. If the nodes saw the real machine, a seed that reaches such a limit would run differently on another machine.

const (
	usualMemory = 1 << 30   // 1 GiB
	smallMemory = 128 << 20 // 128 MiB, if World.SmallMachines is set
)

// limitMemory sets Go's memory limit to the memory that the configuration w gives each machine. It restores the
// previous limit after one nanosecond of virtual time.
//
// The caller must start its first node before any virtual time passes. dbdb reads the limit at that point, and never
// again in the same process. A limit that stayed in place would only make the garbage collector run.
func limitMemory(w World) {
	var memory int64 = usualMemory
	if w.SmallMachines {
		memory = smallMemory
	}
	previous := debug.SetMemoryLimit(memory)
	time.AfterFunc(time.Nanosecond, func() { debug.SetMemoryLimit(previous) })
}
