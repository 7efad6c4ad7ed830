package wal

import (
	"errors"
	"fmt"
	"io"
	"path"

	"dbdb/raft"
)

// Snapshots are the snapshot files of a data directory. While the log is written, one
// goroutine may use Write, another Receive and Received, and a third ReadAt: they share
// no file. An error costs the file that was being made or sent, and nothing else. No method
// may run during Dir.Close or after it.
type Snapshots struct {
	files    snapshotFiles
	received *appender // from the leader; nil if no file is being received
}

// Write stores the state of a state machine as the snapshot m: when it returns, its
// file is complete and durable. It comes into force when the Log writes a Save that
// names it; until then a restart removes it.
func (s *Snapshots) Write(m raft.Snapshot, state io.WriterTo) error {
	return writeFile(s.files.fsys, s.files.dir, ownTmp, snapshotName(positionOf(m), completeSuffix), func(f File) error {
		return writeSnapshot(&appender{File: f}, m, state)
	})
}

// ReadAt reads up to raft.MaxChunkBytes at an offset of the file of a snapshot that is
// in force, to be sent to another server, and returns the size of the whole file. When a
// newer snapshot has come into force, the error is fs.ErrNotExist.
func (s *Snapshots) ReadAt(index raft.Index, term raft.Term, offset uint64) (chunk []byte, size uint64, err error) {
	chunk, n, err := readFile(s.files.fsys, s.files.name(position{index, term}), int64(offset), raft.MaxChunkBytes, nil)
	return chunk, uint64(n), err
}

// Receive stores a chunk of another server's snapshot file. Offset 0 begins a new
// file; any other must be where the last chunk ended. After an error the sender must begin
// again.
func (s *Snapshots) Receive(offset uint64, chunk []byte) error {
	if offset == 0 {
		if err := s.giveUp(nil); err != nil {
			return err
		}
		f, err := s.files.fsys.Create(s.receivedName())
		if err != nil {
			return err
		}
		s.received = &appender{File: f}
	}
	if s.received == nil || offset != uint64(s.received.size) {
		return fmt.Errorf("non-contiguous chunk at offset %d", offset)
	}
	if err := s.received.append(chunk); err != nil {
		return s.giveUp(err)
	}
	return nil
}

// stop closes the file that is being received, if any. The next Open removes it.
func (s *Snapshots) stop() error {
	f := s.received
	s.received = nil
	if f == nil {
		return nil
	}
	return f.Close()
}

// giveUp drops what was received, and returns why.
func (s *Snapshots) giveUp(why error) error {
	return errors.Join(why, s.stop(), removeIfThere(s.files.fsys, s.receivedName()))
}

func (s *Snapshots) receivedName() string { return path.Join(s.files.dir, receivedTmp) }

// Received ends the file that Receive filled: it verifies all of it while load reads the
// state, and makes it durable. As with Write, a Save brings it into force. Damage is no
// *CorruptError here: it came from outside, and only the received file is lost.
func (s *Snapshots) Received(load func(state io.Reader) error) (raft.Snapshot, error) {
	if s.received == nil {
		return raft.Snapshot{}, errors.New("no snapshot was being received")
	}
	r, m, err := newSnapshotReader(s.received, receivedTmp)
	if err == nil {
		err = r.loadAll(load)
	}
	if err != nil {
		return raft.Snapshot{}, s.giveUp(fmt.Errorf("the received snapshot cannot be used: %v", err))
	}
	if err := errors.Join(s.received.Sync(), s.stop()); err != nil {
		return raft.Snapshot{}, s.giveUp(err)
	}
	return m, rename(s.files.fsys, s.files.dir, receivedTmp, snapshotName(positionOf(m), completeSuffix))
}

// Load verifies the snapshot in force while load reads the state out of it. Damage is a
// *CorruptError.
func (s *Snapshots) Load(m raft.Snapshot, load func(state io.Reader) error) error {
	_, err := s.files.read(positionOf(m), snapshotSuffix, load)
	return err
}
