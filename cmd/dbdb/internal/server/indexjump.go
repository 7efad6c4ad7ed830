package server

import (
	"time"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/wal"
)

// Log indexes serve as fencing tokens and in compare-and-swap, so a cluster that replaces a lost
// one must not reuse them. It cannot know how far the lost one got, and jumps ahead instead.

// clockIndex is above every index in use so far: no cluster appends a million entries per second.
// It stays below 2^53, the limit of JSON numbers in many languages, until the year 2255.
func clockIndex() raft.Index { return raft.Index(max(time.Now().UnixMicro(), 1)) }

// prepareJump writes store as a snapshot at index, and returns the Save that installs it. That
// Save switches configuration and index atomically, so the node cannot lead before the jump.
func prepareJump(dir *wal.Dir, store *kvstore.Store, c raft.Configuration, index raft.Index, term raft.Term) (raft.Save, error) {
	store.Apply(index, nil) // changes no key, but lists report the new index
	snapshot := raft.Snapshot{Index: index, Term: term, Configuration: c, ConfigurationIndex: index}
	return raft.Save{Seq: 1, Term: term, Snapshot: snapshot}, dir.Snapshots().Write(snapshot, store.Snapshot())
}
