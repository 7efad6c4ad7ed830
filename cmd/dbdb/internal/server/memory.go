package server

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
)

// NoQuota is the Config.Quota of a node that sets no limit.
const NoQuota = -1

// availableMemory is the smallest of RAM, the cgroup's limit, GOMEMLIMIT and the address space, or
// math.MaxInt64 if none is known.
var availableMemory = sync.OnceValue(func() int64 {
	return min(physicalMemory(), cgroupLimit(os.DirFS("/")), debug.SetMemoryLimit(-1), addressSpace())
})

// addressSpace is how much memory this process can use, however much the machine has. Linux gives a 32-bit
// process 2 to 4 GiB of addresses, of which the binary, thread stacks and fragmentation take a part.
func addressSpace() int64 {
	if strconv.IntSize == 32 {
		return 1536 << 20
	}
	return math.MaxInt64
}

// watchLimit is how many watches are safe in this much memory. An idle one takes about 35 kB, but one whose
// client does not read takes three times that with its buffers, and the smallest nodes have nothing to spare.
func watchLimit(memory int64) int {
	return int(min(max((memory-256<<20)/(256<<10), 256), math.MaxInt32))
}

// defaultQuota is the largest store that is safe in this much memory.
func defaultQuota(memory int64) int64 {
	const (
		// fixed covers the runtime, requests in flight, the minimum log, and the results of keyed writes.
		fixed = 64 << 20
		// maxConnections covers 10,000 connections. A small node reserves an eighth of its memory instead.
		maxConnections = 320 << 20
		// copies are the store, a log of twice its size while a follower receives a snapshot, and the
		// overwritten values that a snapshot and two slow scans pin.
		copies = 6
	)
	if memory == math.MaxInt64 {
		return NoQuota
	}
	return max(memory-fixed-min(memory/8, maxConnections), memory/4) / copies
}

// LimitHeap makes the garbage collector work harder before the process runs out of memory, unless
// GOMEMLIMIT is set. The margin is for memory that Go does not count, such as socket buffers and the binary.
func LimitHeap() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(availableMemory() / 100 * 85)
	}
}

// cgroupLimit returns the smallest memory limit of this process's cgroup and its ancestors, in cgroup v1
// or v2, or math.MaxInt64. A container may see its own cgroup as the root, whatever its path is.
func cgroupLimit(root fs.FS) int64 {
	limit := int64(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), ":")
		controller, group, _ := strings.Cut(line, ":") // v2 names no controller
		if controller != "" && controller != "memory" {
			continue
		}
		for group = path.Join("/", group); ; group = path.Dir(group) {
			limit = min(limit, groupLimit(root, path.Join("sys/fs/cgroup", controller, group)))
			if group == "/" {
				break
			}
		}
	}
	return limit
}

// groupLimit returns the smallest memory limit that the files of one cgroup name, or math.MaxInt64.
func groupLimit(root fs.FS, dir string) int64 {
	limit := int64(math.MaxInt64)
	for _, source := range []struct{ file, label string }{
		{"memory.max", ""},
		{"memory.high", ""},
		{"memory.limit_in_bytes", ""},
		// In cgroup v1, this line also covers the ancestors that a container cannot see.
		{"memory.stat", "hierarchical_memory_limit "},
	} {
		text, _ := fs.ReadFile(root, path.Join(dir, source.file))
		for line := range strings.Lines(string(text)) {
			number, hasLabel := strings.CutPrefix(strings.TrimSpace(line), source.label)
			bytes, err := strconv.ParseInt(number, 10, 64)
			if hasLabel && err == nil {
				limit = min(limit, bytes)
			}
		}
	}
	return limit
}
