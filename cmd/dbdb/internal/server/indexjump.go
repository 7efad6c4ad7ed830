package server

import (
	"time"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/wal"
)

// Log indexes serve as fencing tokens and in compare-and-swap, so a cluster that replaces a lost cluster must
// not reuse them. The last index of the lost cluster is unknown, so the new cluster jumps to an index from
// the clock.

// clockIndex returns the Unix time in microseconds. That exceeds every index used so far, because no cluster
// appends a million entries per second. It stays below 2^53, the limit of JSON numbers in many languages,
// until the year 2255.
func clockIndex() raft.Index { return raft.Index(max(time.Now().UnixMicro(), 1)) }

// prepareJump writes store as a snapshot at index, and returns the Save that installs it. That
// Save switches configuration and index atomically, so the node cannot lead before the jump.
func prepareJump(dir *wal.Dir, store *kvstore.Store, c raft.Configuration, index raft.Index, term raft.Term) (raft.Save, error) {
	store.Apply(index, nil) // This changes no key, but makes the store report the new index in a listing.
	snapshot := raft.Snapshot{Index: index, Term: term, Configuration: c, ConfigurationIndex: index}
	return raft.Save{Seq: 1, Term: term, Snapshot: snapshot}, dir.Snapshots().Write(snapshot, store.Snapshot())
}
