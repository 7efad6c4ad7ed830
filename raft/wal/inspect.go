//go:build unix

package wal

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"syscall"
	"time"

	"dbdb/raft"
)

// This file reads a data directory that a node may be using. It runs the first phase of recovery
// (see recover.go), which changes nothing.

// Inspection is what Inspect has found in a data directory.
type Inspection struct {
	// Identity is the zero value if identity.json is corrupt or lost.
	Identity Identity
	// Restored has only the entries after the snapshot. If the WAL is corrupt, the term, the vote
	// and the entries are those that precede the corruption.
	raft.Restored
	// Installing is set if the snapshot is published, but its record is missing. Open would write
	// the record.
	Installing bool
	// Torn is the torn write that Open would erase, or nil.
	Torn *Repair
	// Corrupt is the corruption that would keep a node from starting, or nil.
	Corrupt *CorruptError
}

const (
	// rereadPause gives a running node the time to finish the write that a read has interrupted.
	rereadPause = 50 * time.Millisecond
	// maxReads ends the attempts after about ten seconds.
	maxReads = 200
)

// Inspect reads the persistent state in a data directory. It takes no lock and writes nothing, so a
// node may be running, and the directory may be read-only.
//
// Damage is part of the Inspection, and is not an error. The error is fs.ErrNotExist if dir is not a
// data directory. A *FormatError or an *AccessError means the same as it does for Open.
func Inspect(dir string) (Inspection, error) { return inspect(readOnlyOS{}, dir) }

// LoadSnapshot is like Snapshots.Load, for the snapshot that Inspect has found in dir. If a running
// node has replaced that snapshot since, the error is fs.ErrNotExist.
func LoadSnapshot(dir string, meta raft.Snapshot, load func(state io.Reader) error) error {
	d := &Dir{fsys: readOnlyOS{}, path: dir}
	snapshots := Snapshots{files: d.snapshotFiles()}
	return snapshots.Load(meta, load)
}

// Exists reports whether Open has created a node's data in dir. It reads none of that data.
func Exists(dir string) bool {
	_, err := os.Stat(path.Join(dir, identityName))
	return err == nil
}

// readOnlyOS opens files without asking for the permission to write.
type readOnlyOS struct{ OS }

// Open does not block, even if the file is a named pipe.
func (readOnlyOS) Open(name string) (File, error) {
	return openOSFile(name, os.O_RDONLY|syscall.O_NONBLOCK)
}

// inspect reads until it finds no problem, or the same problem twice in a row. A running node appends,
// rolls and removes files during a read. That looks like damage, but never twice in the same place.
func inspect(fsys FS, dir string) (Inspection, error) {
	var previous problem
	for range maxReads {
		found, err := inspectOnce(fsys, dir)
		current := problemOf(found, err)
		if current == (problem{}) || current == previous {
			return found, classifyOpenError(dir, err)
		}
		previous = current
		time.Sleep(rereadPause)
	}
	return Inspection{}, errors.New(dir + " changes faster than it can be read: try again, or stop its node")
}

// problem identifies what is wrong in one read, and where. The zero value means that nothing is wrong.
type problem struct {
	what   string
	offset int64
}

func problemOf(found Inspection, err error) problem {
	switch {
	case err != nil:
		return problem{err.Error(), 0}
	case found.Corrupt != nil:
		return problem{found.Corrupt.File, found.Corrupt.Offset}
	case found.Torn != nil:
		return problem{found.Torn.File, found.Torn.Offset}
	case found.Installing:
		return problem{"installing", int64(found.Snapshot.Index)}
	}
	return problem{}
}

// inspectOnce reads the directory as if no node were using it.
func inspectOnce(fsys FS, dir string) (Inspection, error) {
	d := &Dir{fsys: fsys, path: dir}
	identity, identityErr := readIdentity(fsys, dir)
	if errors.Is(identityErr, fs.ErrNotExist) {
		identityErr = cmp.Or(d.checkUnused(), identityErr)
	}
	_, identityLost := errors.AsType[*CorruptError](identityErr)
	if identityErr != nil && !identityLost {
		return Inspection{}, identityErr
	}

	log := &Log{fsys: fsys, dir: path.Join(dir, walDir), instance: identity.Instance, snapshots: d.snapshotFiles()}
	r := &recovery{Log: log, anyInstance: identityLost}
	// The snapshot is read first, because a busy node may replace it several times during the replay.
	snapshot, snapshotErr := r.snapshots.verifyNewest()
	err := r.scanSegments()
	if err == nil && r.state.snapshot != positionOf(snapshot) {
		err = r.findSnapshot()
	}
	if r.snapshot.Index > snapshot.Index {
		snapshot = r.snapshot
	}
	err = cmp.Or(identityErr, err, snapshotErr)
	corrupt, isCorrupt := errors.AsType[*CorruptError](err)
	if err != nil && !isCorrupt {
		return Inspection{}, err
	}

	entries := slices.DeleteFunc(r.entries, func(e raft.Entry) bool { return e.Index <= snapshot.Index })
	return Inspection{
		Identity:   identity,
		Restored:   raft.Restored{Term: r.state.term, VotedFor: r.state.vote, Snapshot: snapshot, Entries: entries},
		Installing: r.missingRecord != nil,
		Torn:       r.tornWrite(),
		Corrupt:    corrupt,
	}, nil
}

// verifyNewest reads all of the newest published snapshot, as a node does at startup. If the file is
// corrupt, the result still has the index and the term from the file's name.
func (s snapshotFiles) verifyNewest() (raft.Snapshot, error) {
	published, err := s.listPublished()
	if len(published) == 0 {
		return raft.Snapshot{}, err
	}
	newest := published[len(published)-1]
	snapshot, err := s.read(newest, publishedSuffix, func(io.Reader) error { return nil })
	snapshot.Index, snapshot.Term = newest.index, newest.term
	return snapshot, err
}
