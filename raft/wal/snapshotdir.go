package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"

	"dbdb/raft"
)

const (
	snapshotDir = "snapshots"
	// snapshotSuffix ends the names of the snapshots that are or were in force, and
	// completeSuffix of those that are complete and wait for their Save.
	snapshotSuffix = ".snapshot"
	completeSuffix = ".complete"
	// ownTmp is being written, receivedTmp is being received from the leader.
	ownTmp      = "own.tmp"
	receivedTmp = "received.tmp"
)

// snapshotFiles is the directory of snapshots. It has no state, so that the log can
// publish a snapshot while the next one is being written.
type snapshotFiles struct {
	fsys FS
	dir  string
}

func snapshotName(p position, suffix string) string {
	return fmt.Sprintf("%016x-%016x%s", uint64(p.index), uint64(p.term), suffix)
}

// snapshotPosition reads the name of a snapshot. Other names are none.
func snapshotPosition(name, suffix string) (p position, ok bool) {
	_, _ = fmt.Sscanf(name, "%x-%x", &p.index, &p.term)
	return p, snapshotName(p, suffix) == name
}

func (s snapshotFiles) name(p position) string {
	return path.Join(s.dir, snapshotName(p, snapshotSuffix))
}

// published finds the snapshots that are or were in force. The newest is the last.
func (s snapshotFiles) published() ([]position, error) {
	return list(s.fsys, s.dir, func(name string) (position, bool) { return snapshotPosition(name, snapshotSuffix) })
}

// read reads what the file of a snapshot says about itself, and then its state if load is
// not nil.
func (s snapshotFiles) read(p position, suffix string, load func(state io.Reader) error) (m raft.Snapshot, err error) {
	name := path.Join(s.dir, snapshotName(p, suffix))
	f, err := s.fsys.Open(name)
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	r, m, err := newSnapshotReader(f, name)
	switch {
	case err != nil:
		return m, err
	case positionOf(m) != p:
		return m, &CorruptError{name, atSnapIndex, fmt.Sprintf("this is snapshot %v but is named as snapshot %v", positionOf(m), p)}
	case load != nil:
		err = r.loadAll(load)
	}
	return m, err
}

// publish brings a complete snapshot into force, durably. Its file must agree with m: the
// core works with m, and after a restart with what the file says.
func (s snapshotFiles) publish(m raft.Snapshot) error {
	p := positionOf(m)
	stored, err := s.read(p, completeSuffix, nil)
	if err != nil {
		return fmt.Errorf("snapshot %v cannot be installed: %w", p, err)
	}
	if stored.ConfigurationIndex != m.ConfigurationIndex || !bytes.Equal(stored.Configuration.Encode(), m.Configuration.Encode()) {
		return fmt.Errorf("snapshot %v cannot be installed: its file says %v", m, stored)
	}
	return rename(s.fsys, s.dir, snapshotName(p, completeSuffix), snapshotName(p, snapshotSuffix))
}

// removeReplaced removes the snapshots before the one in force, and complete ones up to an
// index: no Save will name them.
func (s snapshotFiles) removeReplaced(inForce position, completeUpTo raft.Index) error {
	replaced, err := list(s.fsys, s.dir, func(name string) (string, bool) {
		p, published := snapshotPosition(name, snapshotSuffix)
		c, complete := snapshotPosition(name, completeSuffix)
		return name, published && p != inForce && p.index <= inForce.index || complete && c.index <= completeUpTo
	})
	for _, name := range replaced {
		err = errors.Join(err, s.fsys.Remove(path.Join(s.dir, name)))
	}
	return err
}
