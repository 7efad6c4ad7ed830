package cluster

import (
	"runtime/debug"
	"time"
)

// This file tells simulated nodes how much memory they have. dbdb derives several of its limits from the available
// memory. If the nodes saw the real machine, a seed that reaches such a limit would run differently on another machine.

const (
	usualMemory = 1 << 30   // 1 GiB
	smallMemory = 128 << 20 // 128 MiB, in a world with SmallMachines
)

// limitMemory sets Go's memory limit to the memory of the world's machines, for one nanosecond of virtual time.
//
// So short a time is enough, because dbdb reads the limit only once per process, when the first node starts. A limit
// that stayed in place would only make the garbage collector run. The caller must therefore start its first node
// before any virtual time passes.
func limitMemory(w World) {
	var memory int64 = usualMemory
	if w.SmallMachines {
		memory = smallMemory
	}
	previous := debug.SetMemoryLimit(memory)
	time.AfterFunc(time.Nanosecond, func() { debug.SetMemoryLimit(previous) })
}
