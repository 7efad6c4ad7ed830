// Package replay rebuilds the store of a node that does not run Raft, from what the node has on disk. It also finds the
// configuration and the last entry there.
//
// A running node applies only committed entries, but the disk does not say which entries those are. So a replay
// applies the whole log, and its last writes may never have been acknowledged.
package replay

import (
	"fmt"
	"io"

	"dbdb/kvstore"
	"dbdb/raft"
)

// SnapshotLoader passes the state in a snapshot to load, as wal.Snapshots.Load does.
type SnapshotLoader func(snapshot raft.Snapshot, load func(state io.Reader) error) error

// Store returns the store that results from the snapshot and all later entries. It skips each command that
// this binary cannot decode, with a warning for the operator.
func Store(disk raft.Restored, loadSnapshot SnapshotLoader) (store *kvstore.Store, warnings []string, err error) {
	store = kvstore.New()
	if disk.Snapshot.Index != 0 {
		var install func()
		err := loadSnapshot(disk.Snapshot, func(state io.Reader) (err error) {
			install, err = store.Restore(state)
			return err
		})
		if err != nil {
			return nil, nil, err
		}
		install()
	}
	for _, e := range disk.Entries {
		if e.Kind != raft.EntryCommand || e.Index <= disk.Snapshot.Index {
			continue
		}
		if err := store.Check(e.Data); err != nil {
			return nil, nil, err
		}
		result, _ := kvstore.DecodeResult(e.Index, store.Apply(e.Index, e.Data))
		if result.Outcome == kvstore.Refused {
			warnings = append(warnings, fmt.Sprintf("this binary cannot decode the command at index %d, and skips it. "+
				"To keep that write, use the cluster's newest binary", e.Index))
		}
	}
	return store, warnings, nil
}
