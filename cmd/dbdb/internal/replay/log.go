package replay

import (
	"slices"

	"dbdb/raft"
)

// Configuration is the newest configuration of a log, or of the snapshot before it.
func Configuration(restored raft.Restored) raft.Configuration {
	for _, e := range slices.Backward(restored.Entries) {
		if e.Kind == raft.EntryConfiguration {
			c, _ := raft.DecodeConfiguration(e.Data) // Package raft panics later if the entry is malformed.
			return c
		}
	}
	return restored.Snapshot.Configuration
}

// LastEntry is the last entry of a log, or of the snapshot before it.
func LastEntry(disk raft.Restored) (raft.Index, raft.Term) {
	if n := len(disk.Entries); n > 0 {
		return disk.Entries[n-1].Index, disk.Entries[n-1].Term
	}
	return disk.Snapshot.Index, disk.Snapshot.Term
}
