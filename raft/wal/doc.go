// Package wal keeps the persistent state of Figure 2 (currentTerm, votedFor and log[]) and the
// snapshots of §7 in files.
//
//	<data directory>/LOCK             held with flock while a process uses it
//	<data directory>/identity.json    node, instance, cluster
//	<data directory>/wal/0000000000000001.wal   segments, in order
//	<data directory>/snapshots/<index>-<term>.snapshot   the current snapshot
//
// Reading order: dir.go (a data directory), log.go (write and sync), segment.go and frame.go
// (the format), state.go (which Saves may follow each other), recover.go and scan.go (what a
// crash leaves); then the snapshots: install.go (how one is installed), snapshots.go,
// snapshotdir.go, snapshotfile.go and snapshotreader.go. fs.go is the file system interface.
//
// A segment is preallocated. Its first 512 bytes are the header; frames follow
// without a gap; zeros fill the rest. One call of Log.Write is one frame, one write and, with
// Log.Sync, one fdatasync. All numbers are little-endian, all checksums CRC32C.
//
// # Torn writes and corruption
//
// A frame is written only after the one before it was synced. So a bad frame with nothing after
// it is a torn write, which no server acknowledged: recovery zeroes it. A bad frame with evidence
// after it that its sync completed is corruption: acknowledged entries may be lost, and the server
// must not start (*CorruptError). Evidence is a later frame, whose header has its own checksum,
// or the next segment, whose header names the last frame before it. Log.MarkIdle writes such
// evidence when traffic pauses.
//
// Three things show that the end of a log was lost: a segment is complete before it gets its
// name, so one of another size was truncated; each segment ends in a frame that says that the next one
// exists; and each frame contains the number and the checksum of the one before it.
//
// # Snapshot installation
//
// A snapshot is written as own.tmp, or received from a leader as received.tmp. When it is complete
// and synced it becomes <index>-<term>.complete. The Save that names it installs it, see
// Log.install: what it covers is synced, with evidence; the file gets its final name; a record in
// the log names it; the snapshot before it and the segments below KeepFrom are removed, the oldest
// first. So recovery finds one of these:
//
//   - The newest file is the newest one recorded. It is current.
//   - The newest file is newer than the newest record: a crash came between the two. It is
//     current, and recovery writes the record. If the log does not hold its last entry, the snapshot
//     came from a leader, and the log is discarded: a server publishes its own only when its entries are
//     durable, with evidence.
//   - The first segments are missing, and a record names a snapshot that covers them: they were
//     removed. The header of the first one that remains repeats what they said.
//
// Everything else is corruption: a record without its file, even if a newer file exists; a snapshot of
// a term that currentTerm has not reached; missing segments that no recorded snapshot covers. A
// lost or corrupt snapshot is never mistaken for "no data".
//
// # Caveats
//
//   - A flipped bit in the newest frame looks like a torn write until evidence follows it: the next
//     Write, or MarkIdle.
//   - A sector that is being rewritten when the power fails must keep its old or its new contents
//     ("powersafe overwrite"). Frames share sectors.
//   - If a segment that held only what the snapshot covers vanishes from the beginning of the log,
//     recovery does not notice. Nothing is lost by it.
//   - A snapshot may be replaced, and removed, while a follower receives it. The transfer then
//     starts again with the new one.
//   - A Log and a Dir are not safe for concurrent use. Snapshots may be used while another goroutine
//     writes the log.
package wal
