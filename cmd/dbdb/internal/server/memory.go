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

// availableMemory is the smallest of RAM, the cgroup's limit and GOMEMLIMIT, or math.MaxInt64 if none is known.
var availableMemory = sync.OnceValue(func() int64 {
	return min(physicalMemory(), cgroupLimit(os.DirFS("/")), debug.SetMemoryLimit(-1))
})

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
	if memory := availableMemory(); os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memory / 100 * 85)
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
			for _, file := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
				text, _ := fs.ReadFile(root, path.Join("sys/fs/cgroup", controller, group, file))
				if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
					limit = min(limit, n)
				}
			}
			if group == "/" {
				break
			}
		}
	}
	return limit
}
