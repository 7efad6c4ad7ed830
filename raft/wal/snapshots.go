package wal

import (
	"errors"
	"fmt"
	"io"
	"path"

	"dbdb/raft"
)

// This file has the methods with which a node writes, sends, receives and loads snapshots (§7).

// Snapshots gives access to the snapshot files of a data directory.
//
// While the Log is being written, one goroutine may call Write, a second may call Receive and
// Received, and a third may call ReadAt, because these three activities use different files. No
// method may run during or after Dir.Close.
//
// Unlike an error of the Log, an error here affects only the file that was being written or sent.
type Snapshots struct {
	files    snapshotFiles
	incoming *appender // the file that is being received from the leader, or nil
}

// Write stores a state machine's data as the snapshot that meta describes. When Write returns, the
// file is complete and durable. The snapshot becomes current only when the Log writes a Save that
// names it. If the node restarts before then, Open removes the file.
func (s *Snapshots) Write(meta raft.Snapshot, state io.WriterTo) error {
	name := snapshotName(positionOf(meta), completeSuffix)
	return writeFile(s.files.fsys, s.files.dir, ownTmpName, name, func(f File) error {
		return writeSnapshot(&appender{File: f}, meta, state)
	})
}

// ReadAt returns a chunk of the current snapshot's file, for sending to another server, and the size
// of the whole file. The chunk starts at offset and has at most raft.MaxChunkBytes. If a newer
// snapshot has replaced the snapshot with this index and term, the error is fs.ErrNotExist.
func (s *Snapshots) ReadAt(index raft.Index, term raft.Term, offset uint64) (chunk []byte, size uint64, err error) {
	name := s.files.publishedPath(position{index, term})
	chunk, fileBytes, err := readFile(s.files.fsys, name, int64(offset), raft.MaxChunkBytes, nil)
	return chunk, uint64(fileBytes), err
}

// Receive stores a chunk of another server's snapshot file. A chunk at offset 0 starts a new file,
// and any other chunk must begin where the previous chunk ended. After an error, the sender must
// start again at offset 0.
func (s *Snapshots) Receive(offset uint64, chunk []byte) error {
	if offset == 0 {
		if err := s.discardIncoming(nil); err != nil {
			return err
		}
		f, err := s.files.fsys.Create(s.incomingPath())
		if err != nil {
			return err
		}
		s.incoming = &appender{File: f}
	}
	if s.incoming == nil || offset != uint64(s.incoming.size) {
		return fmt.Errorf("non-contiguous chunk at offset %d", offset)
	}
	if err := s.incoming.append(chunk); err != nil {
		return s.discardIncoming(err)
	}
	return nil
}

// Received completes the file that Receive has filled, and returns the snapshot's metadata. It
// passes the state machine's data to load, verifies the whole file, and makes the file durable. As
// with Write, the snapshot becomes current only when the Log writes a Save that names it.
//
// An invalid file is discarded. The error is then not a *CorruptError, because the bad bytes came
// from another server and this server has lost none of its own data.
func (s *Snapshots) Received(load func(state io.Reader) error) (raft.Snapshot, error) {
	if s.incoming == nil {
		return raft.Snapshot{}, errors.New("no snapshot was being received")
	}
	r, meta, err := newSnapshotReader(s.incoming, receivedTmpName)
	if err == nil {
		err = r.loadAndVerify(load)
	}
	if _, isCorrupt := errors.AsType[*CorruptError](err); isCorrupt {
		err = fmt.Errorf("%w; if this repeats, the leader's file in %s/ is probably corrupt: transfer the leadership to another node", err, snapshotDir)
	}
	if err != nil {
		// The verb is %v and not %w, so that the caller does not see a *CorruptError.
		return raft.Snapshot{}, s.discardIncoming(fmt.Errorf("the received snapshot cannot be used: %v", err))
	}
	syncErr := s.incoming.Sync()
	closeErr := s.closeIncoming()
	if err := errors.Join(syncErr, closeErr); err != nil {
		return raft.Snapshot{}, s.discardIncoming(err)
	}
	name := snapshotName(positionOf(meta), completeSuffix)
	return meta, renameDurably(s.files.fsys, s.files.dir, receivedTmpName, name)
}

// Load passes the state machine's data in the current snapshot to load, and verifies the whole file.
// If the file is corrupt, the error is a *CorruptError.
func (s *Snapshots) Load(meta raft.Snapshot, load func(state io.Reader) error) error {
	_, err := s.files.read(positionOf(meta), publishedSuffix, load)
	return err
}

// closeIncoming closes the file that is being received, if there is such a file. The file stays on
// disk until the caller renames or removes it, or until the next Open removes it.
func (s *Snapshots) closeIncoming() error {
	f := s.incoming
	if f == nil {
		return nil
	}
	s.incoming = nil
	return f.Close()
}

// discardIncoming closes and removes the file that is being received. It returns cause, which may be
// nil, joined with any errors of its own.
func (s *Snapshots) discardIncoming(cause error) error {
	closeErr := s.closeIncoming()
	removeErr := removeIfExists(s.files.fsys, s.incomingPath())
	return errors.Join(cause, closeErr, removeErr)
}

func (s *Snapshots) incomingPath() string { return path.Join(s.files.dir, receivedTmpName) }
