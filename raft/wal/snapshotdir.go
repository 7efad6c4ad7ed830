package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"

	"dbdb/raft"
)

// This file names, lists, publishes and removes the files in the snapshot directory.

const snapshotDir = "snapshots"

// A snapshot file has three names in turn: a temporary name, then a name with completeSuffix, and
// then a name with publishedSuffix.
const (
	// ownTmpName is the name of the server's own snapshot while it is being written.
	ownTmpName = "own.tmp"
	// receivedTmpName is the name of a leader's snapshot while it is being received.
	receivedTmpName = "received.tmp"
	// completeSuffix marks a snapshot that is complete and durable, but that no Save has named yet.
	completeSuffix = ".complete"
	// publishedSuffix marks the current snapshot, and older snapshots until they are removed.
	publishedSuffix = ".snapshot"
)

// snapshotFiles gives access to the snapshot directory. It has no mutable state, so the Log can
// publish one snapshot while another goroutine writes the next snapshot.
type snapshotFiles struct {
	fsys FS
	dir  string
}

// snapshotName pads its numbers with zeros, so that file names sort by index.
func snapshotName(p position, suffix string) string {
	return fmt.Sprintf("%016x-%016x%s", uint64(p.index), uint64(p.term), suffix)
}

// parseSnapshotName is the inverse of snapshotName. It returns false for the name of any other file.
func parseSnapshotName(name, suffix string) (p position, ok bool) {
	_, _ = fmt.Sscanf(name, "%x-%x", &p.index, &p.term)
	return p, snapshotName(p, suffix) == name
}

func (s snapshotFiles) publishedPath(p position) string {
	return path.Join(s.dir, snapshotName(p, publishedSuffix))
}

// listPublished returns the positions of the published snapshots, oldest first.
func (s snapshotFiles) listPublished() ([]position, error) {
	return listFiles(s.fsys, s.dir, func(name string) (position, bool) {
		return parseSnapshotName(name, publishedSuffix)
	})
}

// read returns the metadata in a snapshot file. If load is not nil, read also passes the state
// machine's data to load, and verifies the whole file.
func (s snapshotFiles) read(p position, suffix string, load func(state io.Reader) error) (meta raft.Snapshot, err error) {
	name := path.Join(s.dir, snapshotName(p, suffix))
	f, err := s.fsys.Open(name)
	if err != nil {
		return meta, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	r, meta, err := newSnapshotReader(f, name)
	if err != nil {
		return meta, err
	}
	if positionOf(meta) != p {
		what := fmt.Sprintf("this is snapshot %v but is named as snapshot %v", positionOf(meta), p)
		return meta, &CorruptError{name, atMetaIndex, what}
	}
	if load == nil {
		return meta, nil
	}
	return meta, r.loadAndVerify(load)
}

// publish durably makes a complete snapshot the current snapshot. The file's metadata must equal
// meta, because the Raft core uses meta now and will use the file's metadata after a restart.
func (s snapshotFiles) publish(meta raft.Snapshot) error {
	p := positionOf(meta)
	stored, err := s.read(p, completeSuffix, nil)
	if err != nil {
		return fmt.Errorf("snapshot %v cannot be installed: %w", p, err)
	}
	sameConfiguration := stored.ConfigurationIndex == meta.ConfigurationIndex &&
		bytes.Equal(stored.Configuration.Encode(), meta.Configuration.Encode())
	if !sameConfiguration {
		return fmt.Errorf("snapshot %v cannot be installed: its file says %v", meta, stored)
	}
	return renameDurably(s.fsys, s.dir, snapshotName(p, completeSuffix), snapshotName(p, publishedSuffix))
}

// removeObsolete removes the published snapshots that are older than the current snapshot. It also
// removes the complete snapshots with an index up to completeUpTo, which no Save will name any more.
func (s snapshotFiles) removeObsolete(current position, completeUpTo raft.Index) error {
	obsolete, err := listFiles(s.fsys, s.dir, func(name string) (string, bool) {
		if p, ok := parseSnapshotName(name, publishedSuffix); ok {
			return name, p != current && p.index <= current.index
		}
		if p, ok := parseSnapshotName(name, completeSuffix); ok {
			return name, p.index <= completeUpTo
		}
		return name, false
	})
	for _, name := range obsolete {
		err = errors.Join(err, s.fsys.Remove(path.Join(s.dir, name)))
	}
	return err
}
