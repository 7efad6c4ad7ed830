// Package gctune adapts Go's garbage collector to a store's heap. It is not internal, because the benchmark gives the
// stores that it builds on other Raft libraries the same settings.
//
// This package is dbdb's own, and promises nothing to other programs.
package gctune

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
)

// gcPercent returns the GOGC value for a heap: the percentage by which it may grow until the next collection.
// The arguments are the sizes in bytes of the live heap, of the part that may contain pointers, and of the
// store. A small heap fills up many times a second, so it may grow by more than Go's default of 100. A large
// heap may grow by less, to save memory.
func gcPercent(live, scannable, stored uint64) int {
	const mib = 1 << 20
	switch {
	case live <= 32*mib:
		return 200
	case live <= 96*mib:
		return 100
	case scannable <= live/32: // Large values have few pointers to scan, so collections are cheap.
		return 10
	case live > 192*mib && stored >= live/3: // Keys and values fill much of the heap, and are fairly cheap to scan.
		return 20
	}
	return 50
}

// Run adapts the garbage collector to the heap until ctx ends, unless GOGC is set.
func Run(ctx context.Context, store *kvstore.Store) {
	if os.Getenv("GOGC") != "" {
		return
	}
	heap := heapSamples()
	percent := 100
	for cluster.Pause(ctx, time.Second) {
		metrics.Read(heap)
		now := gcPercent(heap[0].Value.Uint64(), heap[1].Value.Uint64(), uint64(store.Bytes()))
		if now != percent {
			percent = now
			debug.SetGCPercent(percent)
		}
	}
}

// heapSamples names the runtime metrics for the live heap and the scannable heap, in that order.
func heapSamples() []metrics.Sample {
	return []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
}
