package replay

import (
	"fmt"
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

// CheckVersion fails if a log has a cluster version that this binary does not support. The binary would skip the
// commands that it does not know, and every peer would refuse its connections.
func CheckVersion(dataDir string, restored raft.Restored) error {
	version := Configuration(restored).Version
	if version <= raft.MaxVersion() {
		return nil
	}
	return fmt.Errorf("%w: %s has cluster version %d, and this dbdb supports versions up to %d; run the dbdb that wrote it, or a later release",
		raft.ErrNewerVersion, dataDir, version, raft.MaxVersion())
}
