// Package limits derives a node's limits from the memory, file descriptors and disk of its machine.
//
//   - limits.go: the limits on the store, the backlog, the connections and the heap.
//   - memory.go, memory_linux.go and memory_other.go: how much memory the process may use.
//   - volume.go, volume_linux.go and volume_other.go: the warning about a volume that is too small
//     for the quota.
package limits

import (
	"cmp"
	"math"
	"os"
	"runtime/debug"
	"syscall"
)

// NoQuota is the quota of a node that sets no limit.
const NoQuota = -1

// DefaultQuota is the largest store that is safe in this much memory.
func DefaultQuota(memory int64) int64 {
	const (
		// fixed covers the runtime, requests in flight, the minimum log, and the results of keyed writes.
		fixed = 64 << 20
		// maxConnections covers 10,000 connections. A small node reserves an eighth of its memory instead.
		maxConnections = 320 << 20
		// copies is the peak memory use as a multiple of the store's size. The store counts once, and the log
		// counts twice while a follower receives a snapshot. A snapshot and two slow scans count once each,
		// because they keep overwritten values alive.
		copies = 6
	)
	if memory == math.MaxInt64 {
		return NoQuota
	}
	return max(memory-fixed-min(memory/8, maxConnections), memory/4) / copies
}

// Backlog is how many bytes of entries may wait for a quorum, or for the leader's own disk, in this much
// memory. While the WAL writes these entries, they are in memory twice.
func Backlog(memory int64) int {
	return int(min(max(memory/8, 16<<20), 64<<20))
}

// Connections divides the file descriptors between ordinary HTTP connections and watches, so that enough
// remain for a graceful shutdown, peers and the WAL. If openFiles is 0, the process's limit applies.
func Connections(openFiles int) (clients, watches int, err error) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0, 0, os.NewSyscallError("getrlimit", err)
	}
	files := cmp.Or(openFiles, int(min(limit.Cur, 1<<20)))
	clients = min(files/3, connectionLimit(Memory()))
	draining, peers, other := clients/2, min(clients/2, 256), 64
	watches = max(files-clients-draining-peers-other, clients/4)
	return clients, min(watches, watchLimit(Memory()), 10_000), nil
}

// connectionLimit returns how many ordinary connections are safe in this much memory: 4 per MiB. An idle
// connection takes about 30 kB, and one whose client does not read up to 100 kB.
func connectionLimit(memory int64) int {
	return int(min(max(memory/(256<<10), 1024), 4096))
}

// watchLimit returns how many watches are safe in this much memory: 4 per MiB beyond the first 256 MiB, which
// the node needs for itself, but at least 256. An idle watch takes about 35 kB. If its client does not read,
// full buffers triple that amount.
func watchLimit(memory int64) int {
	return int(min(max((memory-256<<20)/(256<<10), 256), math.MaxInt32))
}

// LimitHeap makes the garbage collector work harder before the process runs out of memory, unless
// GOMEMLIMIT is set. The margin is for memory that Go does not count, such as socket buffers and the binary.
func LimitHeap() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(Memory() / 100 * 85)
	}
}
