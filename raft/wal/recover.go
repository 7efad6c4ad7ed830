package wal

import (
	"errors"
	"path"
	"slices"

	"dbdb/raft"
)

// This file rebuilds a Log from disk at startup, in two phases. The first phase reads the segments
// (see scan.go) and finds the current snapshot, without changing any file. Only if it finds no
// corruption does the second phase repair what a crash left unfinished.

// recovery holds the working state of recoverLog.
type recovery struct {
	*Log // the Log that is being rebuilt
	// anyInstance lets Inspect read the segments of a directory whose identity is lost.
	anyInstance bool

	entries  []raft.Entry // the entries replayed so far, which have consecutive indexes
	records  recordReader
	previous *scannedSegment // the segment before current, or nil
	current  *scannedSegment // the segment that was read most recently
	contents []byte          // the whole file of the current segment

	snapshot raft.Snapshot // the current snapshot; its Index is 0 if there is no snapshot
	// missingRecord is the current snapshot's record, if a crash came after the snapshot was
	// published but before its record was durable. Otherwise missingRecord is nil.
	missingRecord *record
}

// Repair describes a torn write that Open erased from the WAL. The frame was never synced, so
// nothing depended on it. A Repair is worth a log message, but needs no action.
type Repair struct {
	File   string
	Offset int64 // the offset of the torn frame
	Bytes  int64 // the number of bytes that were overwritten with zeros
}

// maxPreallocatedEntries limits the room that recovery reserves for entries it has not read yet.
const maxPreallocatedEntries = 1 << 22

// recoverLog opens the WAL in dir. With Options.ReadOnly, it repairs nothing and returns a Log that
// is already closed.
func recoverLog(fsys FS, dir, instance string, snapshots snapshotFiles, opt Options) (*Log, error) {
	r := &recovery{Log: &Log{
		dir:          dir,
		instance:     instance,
		random:       opt.Random,
		segmentBytes: opt.SegmentBytes,
		snapshots:    snapshots,
	}}
	r.fsys = progressFS{fsys, &r.progress}
	r.snapshots.fsys = r.fsys
	if err := r.scanSegments(); err != nil {
		return nil, err
	}
	r.written = r.state.summary
	if err := r.findSnapshot(); err != nil {
		return nil, err
	}

	s := r.current
	r.active = s.segment
	r.offset = s.end
	r.needsEvidence = s.lastKind == kindSaves || s.lastKind == kindNewCluster
	r.restored = &raft.Restored{Term: r.state.term, VotedFor: r.state.vote, Snapshot: r.snapshot, Entries: r.entries}
	r.repair = r.tornWrite()
	if opt.ReadOnly {
		r.err = errClosed
		return r.Log, nil
	}

	file, err := fsys.Open(s.name)
	if err != nil {
		return nil, err
	}
	s.file = file
	if err := r.repairFiles(); err != nil {
		return nil, errors.Join(err, r.active.file.Close())
	}
	return r.Log, nil
}

// tornWrite returns the torn write at the end of the current segment, or nil.
func (r *recovery) tornWrite() *Repair {
	s := r.current
	if s == nil || s.tornEnd == 0 {
		return nil
	}
	return &Repair{File: s.name, Offset: s.end, Bytes: s.tornEnd - s.end}
}

// scanSegments replays all segments, oldest first. Their numbers must be consecutive, but need not
// start at 1: a snapshot may cover the removed segments.
func (r *recovery) scanSegments() error {
	sequences, err := listFiles(r.fsys, r.dir, parseSegmentName)
	if err != nil {
		return err
	}
	if len(sequences) == 0 {
		return r.missingSegment(1)
	}
	for k, sequence := range sequences {
		if want := sequences[0] + uint64(k); sequence != want {
			return r.missingSegment(want)
		}
		isNewest := k == len(sequences)-1
		if err := r.scanSegment(sequence, isNewest); err != nil {
			return err
		}
		if k == 0 {
			// Reserve room as if every segment had as many entries as the first. Growing the slice
			// step by step would take twice the memory.
			expected := len(r.entries) * (len(sequences) - 1)
			r.entries = slices.Grow(r.entries, min(expected, maxPreallocatedEntries))
		}
	}
	return r.checkRemovedSegments()
}

func (r *recovery) missingSegment(sequence uint64) error {
	return &CorruptError{path.Join(r.dir, segmentName(sequence)), 0, "this segment is missing"}
}

// checkRemovedSegments checks that a snapshot covers the segments before the oldest one. Segments are
// removed only after the record of such a snapshot is durable. If there is no such record, either the
// segments or the record were lost.
func (r *recovery) checkRemovedSegments() error {
	recorded := r.state.snapshot
	oldest := r.segments[0]
	removalCovered := recorded.index != 0 && recorded.index >= oldest.before.last.index
	if oldest.sequence > 1 && !removalCovered {
		return r.missingSegment(oldest.sequence - 1)
	}
	return nil
}

// findSnapshot determines the current snapshot, once all frames have been replayed. It relies on the
// order of the steps in Log.install.
func (r *recovery) findSnapshot() error {
	// A snapshot is published before it is recorded, so the recorded snapshot's file must exist.
	recorded := r.state.snapshot
	published, err := r.snapshots.listPublished()
	if err != nil {
		return err
	}
	if recorded.index != 0 && !slices.Contains(published, recorded) {
		return &CorruptError{r.snapshots.publishedPath(recorded), 0, "this snapshot is missing: the log continues from it"}
	}
	if len(published) == 0 {
		return nil
	}
	newest := published[len(published)-1]
	r.snapshot, err = r.snapshots.read(newest, publishedSuffix, nil)
	if err != nil {
		return err
	}
	if err := r.measureSnapshot(r.snapshot); err != nil {
		return err
	}
	if newest == recorded {
		return nil
	}

	// A crash came after the newest snapshot was published but before its record was durable. All
	// earlier frames were durable by then, with evidence. So if the log does not hold the snapshot's
	// last entry, the snapshot came from a leader, and the record rightly discards the log.
	rec := r.state.recordOf(raft.Save{Term: r.state.term, VotedFor: r.state.vote, Snapshot: r.snapshot})
	if err := r.replayRecord(rec); err != nil {
		return &CorruptError{r.snapshots.publishedPath(newest), 0, "the log contradicts this snapshot: " + err.Error()}
	}
	r.missingRecord = &rec
	return nil
}

// repairFiles cleans up after a crash. It also makes everything that recovery has read durable: the
// server is about to act on that data, and the previous process may have died before syncing it.
func (r *recovery) repairFiles() error {
	temporaryFiles := []string{
		path.Join(r.dir, segmentTmpName),
		path.Join(r.snapshots.dir, ownTmpName),
		path.Join(r.snapshots.dir, receivedTmpName),
	}
	for _, name := range temporaryFiles {
		if err := removeIfExists(r.fsys, name); err != nil {
			return err
		}
	}
	if err := r.fsys.SyncDir(r.dir); err != nil {
		return err
	}
	if err := r.fsys.MkdirAll(r.snapshots.dir); err != nil {
		return err
	}
	if err := r.fsys.SyncDir(r.snapshots.dir); err != nil {
		return err
	}
	if err := r.finishRoll(); err != nil {
		return err
	}

	// The newest frame must be written again, not just synced. If the previous process exited
	// because its sync failed, the kernel still has the frame in the page cache but considers it
	// written, so another sync would write nothing.
	s := r.current
	if err := s.rewriteTail(s.file, r.contents[s.lastStart:s.end], s.lastStart); err != nil {
		return err
	}

	if r.missingRecord != nil {
		frame := appendRecord(r.beginFrame(1), *r.missingRecord)
		if err := r.appendFrame(frame); err != nil {
			return err
		}
		if err := r.sync(); err != nil {
			return err
		}
	}
	return r.snapshots.removeObsolete(positionOf(r.snapshot), raft.MaxIndex)
}

// finishRoll writes the previous segment's continuation frame if the newest segment is still empty.
// It does so even if that frame seems to be there, because only a frame in the newest segment would
// prove that the continuation frame is durable.
func (r *recovery) finishRoll() error {
	previous := r.previous
	if previous == nil || r.current.lastKind != 0 {
		return nil
	}
	offset := previous.end
	if previous.lastKind == kindContinued {
		offset = previous.lastStart
	}
	continuation := newControlFrame(kindContinued)
	r.lastFrame = sealFrame(continuation, previous.seed, r.current.afterFrame)
	f, err := r.fsys.Open(previous.name)
	if err != nil {
		return err
	}
	err = previous.rewriteTail(f, continuation, offset)
	return errors.Join(err, f.Close())
}

// rewriteTail durably writes a frame at an offset of the segment's file f, and overwrites any torn
// bytes after the frame with zeros.
func (s *scannedSegment) rewriteTail(f File, frame []byte, offset int64) error {
	tornBytes := max(0, s.tornEnd-offset-int64(len(frame)))
	tail := append(slices.Clip(frame), make([]byte, tornBytes)...)
	if _, err := f.WriteAt(tail, offset); err != nil {
		return err
	}
	return f.Sync()
}
