package server

import (
	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/wal"
)

// PrepareJump writes store as a snapshot at index, and returns the Save that installs it. That
// Save switches configuration and index atomically, so the node cannot lead before the jump.
func PrepareJump(dir *wal.Dir, store *kvstore.Store, c raft.Configuration, index raft.Index, term raft.Term) (raft.Save, error) {
	store.Apply(index, nil) // This changes no key, but makes the store report the new index in a listing.
	snapshot := raft.Snapshot{Index: index, Term: term, Configuration: c, ConfigurationIndex: index}
	return raft.Save{Seq: 1, Term: term, Snapshot: snapshot}, dir.Snapshots().Write(snapshot, store.Snapshot())
}
