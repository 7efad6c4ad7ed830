// Package wal stores a server's persistent state in files. A write-ahead log (WAL) holds the state
// of Figure 2: currentTerm, votedFor and log[]. Snapshot files hold the snapshots of §7.
//
//	dir, err := wal.Open(wal.OS{}, path, wal.Options{Node: string(self.ID)})
//	if err != nil {
//		return err
//	}
//	defer dir.Close()
//	if dir.Identity().Cluster != "" {
//		return errors.New("the directory already belongs to a cluster")
//	}
//	if err := dir.Log().Save(raft.Bootstrap(members...)); err != nil {
//		return err
//	}
//	return dir.SetCluster(clusterID, false)
//
// Those lines create the data directory of a founder. An application then uses the directory as the disk
// of a node (see package [dbdb/raft/node]), as the code in package [dbdb/rpc] shows. The steps are:
//
//  1. Call [Open] to open a data directory, or to create an empty one. Pass [OS] as the file system.
//  2. Once, when you create the cluster, pass [raft.Bootstrap] to [Log.Save] on each founder, and then
//     call [Dir.SetCluster] with a random cluster ID that all of them share. For a server that joins
//     later, only call SetCluster.
//  3. At every start, refuse to run unless [Dir.Identity] has a cluster, because a lost directory looks
//     like a new one. Then give [Dir.Log], [Dir.Snapshots] and the result of [Log.Restored] to the node.
//     Restored may be called only once, so reopen the directory to restart a node.
//  4. Call [Dir.Close] after the node has stopped.
//
// # How the WAL works
//
// The Raft core describes each change to its persistent state as a raft.Save. The WAL appends
// Saves and never edits them: even a truncation of the Raft log is one more Save. At startup, Open
// replays the Saves to rebuild the state.
//
// # Layout on disk
//
//	<data directory>/
//	    LOCK                         locked with flock while a process uses the directory
//	    identity.json                the node's name, its instance ID and its cluster's ID
//	    forming.json                 only while a new cluster waits for its initial nodes
//	    notes.json                   only on a node that was recovered or has halted
//	    wal/
//	        0000000000000001.wal     the segments of the WAL, numbered in hexadecimal
//	        0000000000000002.wal
//	    snapshots/
//	        <index>-<term>.snapshot  the current snapshot
//
// A segment contains frames, and a frame contains records:
//
//	segment  | header, 512 bytes | frame | frame | ... | zeros |
//	frame    | header, 24 bytes | kind | number of records | record | record | ... |
//	record   | currentTerm | votedFor | truncation | snapshot's index and term | entries |
//
// Fixed-size numbers are little-endian, and all checksums are CRC32C.
//
// # Glossary
//
//   - A segment is one file of the WAL. It is created at its full size, filled with zeros. New
//     frames go into the newest segment, which is called the active segment.
//   - To roll is to create the next segment and make it the active segment.
//   - A frame is the unit of writing and of checksumming. Normally, one call of Log.Write is one
//     frame and one write, and the Log.Sync that follows is one fdatasync.
//   - A record is one raft.Save, as encoded in a frame.
//   - A control frame is a frame without records, and has two kinds. An idle frame is written when
//     traffic pauses. A continuation frame ends a segment, and says that the next segment exists.
//   - A summary is currentTerm, votedFor, and the positions of the last entry and of the current
//     snapshot. Each segment's header holds the summary of all earlier segments.
//   - Data is durable once it has been synced, so that it survives a power failure.
//   - A torn write is a frame that a crash left incomplete before the frame was synced.
//   - Corruption is a change to, or the loss of, data that was durable.
//   - Evidence for a frame is anything on disk that proves that the frame was synced.
//   - Recovery is what Open does: it reads the WAL, and repairs what a crash left unfinished.
//   - To publish a snapshot is to give its file the suffix .snapshot. The newest published
//     snapshot is the current snapshot.
//
// In this package's comments, "the WAL" means the segments, and "the log" means Raft's log[].
//
// # Reading order
//
// To learn how Figure 2's state becomes durable, read this comment and log.go. These files follow a Save
// to the disk, and back after a restart:
//
//   - log.go: the write path.
//   - record.go, frame.go and segment.go: the WAL's format.
//   - dir.go: opening a data directory.
//   - recover.go and scan.go: recovery.
//
// # Torn writes and corruption
//
// A frame is written only after the previous frame was synced. So a bad frame with no evidence
// after it is taken for a torn write. The server never acknowledged its contents, and recovery
// overwrites it with zeros. A bad frame with evidence after it is corruption. Acknowledged entries
// may be lost, so Open returns a *CorruptError and the server must not start.
//
// There are two kinds of evidence: the header of a later frame, which has its own checksum, and
// the header of the next segment, which names the newest frame at the time of the roll.
// Log.MarkIdle supplies evidence for the newest frame when traffic pauses.
//
// Recovery also detects that a part of the WAL is missing:
//
//   - A segment gets its name only after it has its full size, so a shorter file was truncated.
//   - A continuation frame in the newest segment shows that the next segment was lost.
//   - Each frame holds its own number and the previous frame's checksum, so a gap breaks the chain.
//
// # Snapshot installation
//
// The server writes its own snapshot to own.tmp, and receives a leader's snapshot into
// received.tmp. Once the file is complete and durable, it is renamed to <index>-<term>.complete.
// The snapshot is installed when the Log writes a Save that names it. Log.install takes four steps:
//
//  1. It makes all earlier frames durable, with evidence.
//  2. It publishes the snapshot.
//  3. It writes the record that names the snapshot.
//  4. It removes the previous snapshot, and the segments whose entries the new snapshot covers.
//     Segments with entries from Save.KeepFrom on are kept. Each Write and MarkIdle removes only
//     one segment.
//
// So recovery accepts these situations:
//
//   - The newest snapshot record names the newest published snapshot. This is the normal case.
//   - A published snapshot is newer than the newest snapshot record. The crash came between steps
//     2 and 3, and recovery writes the missing record. If the log does not hold the snapshot's last
//     entry, recovery discards the log. Such a snapshot must have come from a leader, because step 1
//     makes the entries of a server's own snapshot durable.
//   - The oldest segments are gone, and a record names a snapshot that covers their entries. Step 4
//     removed them. The summary in the first remaining segment stands in for them.
//
// Anything else is corruption. For example:
//
//   - The file that the newest snapshot record names is missing, even if a newer snapshot exists.
//   - A snapshot's term is greater than currentTerm.
//   - Segments are missing, and no recorded snapshot covers their entries.
//
// A lost or corrupt snapshot is never mistaken for "no data".
//
// # Caveats
//
//   - A flipped bit in the newest frame looks like a torn write until the next Log.Write or
//     Log.MarkIdle supplies evidence for that frame.
//   - Frames share disk sectors. If the power fails while a sector is being rewritten, the disk
//     must keep either the sector's old contents or its new contents ("powersafe overwrite").
//   - Recovery does not notice the loss of the oldest segment if the snapshot covers all of that
//     segment's entries. No state is lost in that case.
//   - A snapshot may be replaced and removed while a follower is receiving it. The transfer then
//     starts again with the new snapshot.
//   - A Log and a Dir are not safe for concurrent use. Snapshots may be used while another
//     goroutine writes to the Log.
package wal
