package wal_test

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
)

// These benchmarks use the real file system.

// BenchmarkAppend writes and syncs one entry at a time.
func BenchmarkAppend(b *testing.B) {
	for _, size := range []int{128, 4 * kibibyte, 64 * kibibyte} {
		b.Run(fmt.Sprintf("%dB", size), func(b *testing.B) {
			dir := openWithDefaults(b, b.TempDir())
			dir.Log().Restored() // Until this call, every Write also copies the whole log in memory.
			next := entry{index: 1, term: 1, size: size}.build()
			b.SetBytes(int64(size))
			b.ReportAllocs()

			for b.Loop() {
				save := raft.Save{Term: 1, VotedFor: "node1.01020304", Entries: []raft.Entry{next}}
				if err := dir.Log().Save(save); err != nil {
					b.Fatal(err)
				}
				next.Index++
			}

			require.NoError(b, dir.Close())
		})
	}
}

// BenchmarkRestart measures the time and the memory that it takes to recover a long log of small entries.
func BenchmarkRestart(b *testing.B) {
	const totalEntries, entriesPerFrame = 1_000_000, 10
	dirPath := b.TempDir()
	writer := openWithDefaults(b, dirPath)
	writer.Log().Restored() // Until this call, every Write also copies the whole log in memory.
	for first := raft.Index(1); first <= totalEntries; first += entriesPerFrame {
		save := raft.Save{Term: 1, VotedFor: "node1.01020304"}
		for k := range raft.Index(entriesPerFrame) {
			save.Entries = append(save.Entries, entry{index: first + k, term: 1, size: 32}.build())
		}
		require.NoError(b, wal.WriteAndSkipSync(writer.Log(), save))
	}
	require.NoError(b, writer.Close())

	for b.Loop() {
		dir := openWithDefaults(b, dirPath)
		restored := dir.Log().Restored()
		require.Len(b, restored.Entries, totalEntries)

		b.StopTimer()
		require.NoError(b, dir.Close())
		dir = nil // Only the restored state should count as live memory.
		reportMemory(b)
		runtime.KeepAlive(restored)
		b.StartTimer()
	}
}

func openWithDefaults(b *testing.B, dirPath string) *wal.Dir {
	b.Helper()
	dir, err := wal.Open(wal.OS{}, dirPath, wal.Options{Node: "node1"})
	require.NoError(b, err)
	return dir
}

// reportMemory reports the size of the heap, and how much of the heap survives a garbage collection.
func reportMemory(b *testing.B) {
	var beforeGC, afterGC runtime.MemStats
	runtime.ReadMemStats(&beforeGC)
	runtime.GC()
	runtime.ReadMemStats(&afterGC)
	b.ReportMetric(float64(beforeGC.HeapSys-beforeGC.HeapReleased)/mebibyte, "MiB-heap")
	b.ReportMetric(float64(afterGC.HeapAlloc)/mebibyte, "MiB-live")
}
