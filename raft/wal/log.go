package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"dbdb/raft"
)

// This file is the WAL's write path: it turns Saves into frames and makes the frames durable. Read
// it first, after the glossary in doc.go.

// Log is the write-ahead log. To get a Log, call Open and then Dir.Log.
type Log struct {
	fsys         FS
	dir          string
	instance     string
	random       io.Reader
	segmentBytes int64
	snapshots    snapshotFiles
	// snapshotBytes is the size of the current snapshot's file. See segmentLimit.
	snapshotBytes int64

	restored *raft.Restored // what Restored will return, or nil once it has been called
	repair   *Repair        // the torn write that recovery erased, or nil

	// state includes every Save that has been encoded, even if its frame is not written yet.
	state state
	// written summarizes only the frames that have been written. A roll happens between encoding a
	// frame and writing it, so the new segment's header must not use state.summary.
	written summary

	segments  []segmentHeader // the headers of all segments on disk, oldest first
	obsolete  int             // how many of the oldest segments are waiting to be removed
	active    *segment        // the newest segment
	offset    int64           // the next frame's offset in the active segment
	lastFrame frameID         // the newest frame
	// unsynced is set while the newest frame is written but not yet durable.
	unsynced bool
	// needsEvidence is set while the newest frame holds records. Nothing on disk then proves that
	// those records were synced.
	needsEvidence bool

	progress atomic.Uint64 // see Progress

	buf []byte // the reusable buffer for encoding frames
	err error  // the first failure, or errClosed; every later operation returns it
}

// maxKeptBufferBytes is the size of the largest buffer that a Log keeps for its next frame.
const maxKeptBufferBytes = 4 << 20

var (
	errClosed          = errors.New("the write-ahead log is closed")
	errSecondBootstrap = errors.New("refusing to write a Save: the log already has entries, and raft.Bootstrap " +
		"belongs to the cluster's first start. Save it in a separate step that creates the cluster, " +
		"because a starting server cannot tell a new disk from a lost one")
)

// Restored returns the persistent state that Open recovered. The state also includes any Saves
// written since Open, such as the Save from raft.Bootstrap at the first start.
//
// Restored panics if it is called twice. The Log keeps no copy of the state, because a copy would
// keep all the entries in memory a second time.
func (l *Log) Restored() raft.Restored {
	r := l.restored
	if r == nil {
		panic("wal: Restored was called twice")
	}
	l.restored = nil
	return *r
}

// SavedTerm returns the currentTerm of the newest Save, or 0 if there is none.
func (l *Log) SavedTerm() raft.Term { return l.state.term }

// Write appends the Saves to the WAL, in order, as one frame. They are durable only after Sync. A
// Save with a snapshot starts a new frame and takes longer, because Write installs the snapshot.
// Write also removes one of the segments that a snapshot has made obsolete, if any are left.
//
// If the previous frame is not durable yet, Write syncs it first. Otherwise a crash could tear the
// previous frame but keep the new frame, and recovery would mistake the torn write for corruption.
//
// After any error, the Log is unusable. A Save that contradicts earlier Saves is such an error,
// because it means that the caller has a bug and may have sent wrong messages.
func (l *Log) Write(saves ...raft.Save) error {
	return l.unlessFailed(func() error {
		for len(saves) > 0 {
			// The frame takes all Saves before the next Save with a snapshot.
			n := 1
			for n < len(saves) && saves[n].Snapshot.Index == 0 {
				n++
			}
			if err := l.writeSaves(saves[:n]); err != nil {
				return err
			}
			if l.restored != nil {
				for _, s := range saves[:n] {
					*l.restored = l.restored.After(s)
				}
			}
			saves = saves[n:]
		}
		return l.removeObsoleteSegment()
	})
}

// Sync makes all written frames durable, with one fdatasync. It does nothing if they are already
// durable.
func (l *Log) Sync() error { return l.unlessFailed(l.sync) }

// Save calls Write and then Sync.
func (l *Log) Save(saves ...raft.Save) error {
	if err := l.Write(saves...); err != nil {
		return err
	}
	return l.Sync()
}

// SaveRecovered is like Save, but for a server that leaves its cluster to become the only member of
// a new cluster. The stored term and vote belong to the old cluster, so s may have a lower term.
func (l *Log) SaveRecovered(s raft.Save) error {
	return l.unlessFailed(func() error {
		l.state.leaveCluster()
		frame, err := l.encodeFrame([]raft.Save{s})
		if err != nil {
			return err
		}
		frame[frameHeaderBytes] = kindNewCluster
		if err := l.appendFrame(frame); err != nil {
			return err
		}
		return l.sync()
	})
}

// MarkIdle durably writes evidence that the newest frame was synced. From then on, recovery can
// tell corruption of that frame from a torn write. MarkIdle costs a sync, so call it when traffic
// pauses. It writes nothing if all records already have evidence.
//
// Like Write, MarkIdle also removes one of the segments that a snapshot has made obsolete.
func (l *Log) MarkIdle() error {
	if err := l.unlessFailed(l.markIdle); err != nil {
		return err
	}
	return l.unlessFailed(l.removeObsoleteSegment)
}

// Close closes the WAL. It first does the work of MarkIdle, so that after a clean shutdown recovery
// detects corruption of any record, and it removes all obsolete segments. If the Log has failed,
// Close only closes the file.
func (l *Log) Close() error {
	if errors.Is(l.err, errClosed) {
		return nil
	}
	var err error
	if l.err == nil {
		err = l.markIdle()
		for err == nil && l.obsolete > 0 {
			err = l.removeObsoleteSegment()
		}
	}
	l.err = errClosed
	return errors.Join(err, l.active.file.Close())
}

// unlessFailed runs an operation, unless an earlier operation has failed. Failures are permanent
// because a retried fsync can report success for bytes that the failed fsync lost.
func (l *Log) unlessFailed(operation func() error) error {
	if l.err != nil {
		return l.err
	}
	if err := operation(); err != nil {
		l.err = fmt.Errorf("write-ahead log %s: %w", l.active.name, err)
	}
	return l.err
}

// writeSaves writes Saves as one frame. Only the first Save may have a snapshot.
func (l *Log) writeSaves(saves []raft.Save) error {
	if saves[0].Snapshot.Index != 0 {
		return l.install(saves)
	}
	frame, err := l.encodeFrame(saves)
	if err != nil {
		return err
	}
	return l.appendFrame(frame)
}

// encodeFrame validates Saves, adds them to l.state, and encodes them as a frame. The frame's header
// is left blank, because it depends on the segment that the frame ends up in.
func (l *Log) encodeFrame(saves []raft.Save) ([]byte, error) {
	entryBytes := 0
	for _, s := range saves {
		entryBytes += s.EntryBytes()
	}
	// Growing a frame of many megabytes step by step would allocate five times its size.
	frame := slices.Grow(l.beginFrame(len(saves)), entryBytes)
	for _, s := range saves {
		beginsLog := len(s.Entries) > 0 && s.Entries[0].Index == 1 && s.TruncateFrom == 0
		if beginsLog && l.state.last.index > 0 {
			return nil, errSecondBootstrap
		}
		r := l.state.recordOf(s)
		if err := l.state.accept(r); err != nil {
			return nil, fmt.Errorf("refusing to write a Save: %w", err)
		}
		frame = appendRecord(frame, r)
	}
	return frame, nil
}

// beginFrame starts a frame in l.buf: a blank header, the kind, and the number of records.
func (l *Log) beginFrame(records int) []byte {
	frame := append(l.buf[:0], make([]byte, frameHeaderBytes)...)
	frame = append(frame, kindSaves)
	return binary.AppendUvarint(frame, uint64(records))
}

// appendFrame appends a frame of records to the WAL, without syncing it. It first syncs the
// previous frame, and rolls if the new frame does not fit into the active segment.
func (l *Log) appendFrame(frame []byte) error {
	if len(frame)-frameHeaderBytes > maxPayloadBytes {
		return fmt.Errorf("a frame of %d bytes is too large", len(frame))
	}
	if err := l.sync(); err != nil {
		return err
	}
	if !l.fits(len(frame)) {
		if err := l.roll(len(frame)); err != nil {
			return err
		}
	}
	if err := l.sealAndWrite(frame); err != nil {
		return err
	}
	l.written = l.state.summary
	l.needsEvidence = true

	l.buf = frame
	if cap(frame) > maxKeptBufferBytes {
		l.buf = nil
	}
	return nil
}

func (l *Log) sync() error {
	if !l.unsynced {
		return nil
	}
	if err := l.active.file.Sync(); err != nil {
		return err
	}
	l.unsynced = false
	l.progress.Add(1)
	return nil
}

// segmentLimit returns the size of new segments. The log may grow as large as the snapshot before it
// is compacted, so small segments grow with the snapshot. Otherwise there would be thousands of them.
func (l *Log) segmentLimit() int64 {
	grown := min(l.snapshotBytes/4, defaultSegmentBytes)
	return max(l.segmentBytes, grown)
}

// fits reports whether the active segment has room for a frame, and also for the continuation
// frame that will end the segment. A segment from a time with a larger limit ends early, because
// compaction cannot remove the active segment.
func (l *Log) fits(frameBytes int) bool {
	return l.offset+int64(frameBytes)+controlFrameBytes <= min(l.active.size, l.segmentLimit())
}

// sealAndWrite fills in a frame's header and writes the frame to the active segment. The previous
// frame must be durable, because the new frame is evidence for it.
func (l *Log) sealAndWrite(frame []byte) error {
	id := sealFrame(frame, l.active.seed, l.lastFrame)
	if _, err := l.active.file.WriteAt(frame, l.offset); err != nil {
		return err
	}
	l.lastFrame = id
	l.offset += int64(len(frame))
	l.progress.Add(1)
	l.unsynced = true
	l.needsEvidence = false
	return nil
}

func (l *Log) markIdle() error {
	if err := l.sync(); err != nil {
		return err
	}
	if !l.needsEvidence {
		return nil
	}
	if !l.fits(controlFrameBytes) {
		return l.roll(0) // A roll leaves evidence too.
	}
	return l.writeControlFrame(kindIdle)
}

// writeControlFrame writes a control frame and syncs it.
func (l *Log) writeControlFrame(kind byte) error {
	if err := l.sealAndWrite(newControlFrame(kind)); err != nil {
		return err
	}
	return l.sync()
}

// roll switches to a new segment that has room for a frame of the given size.
//
// It creates the new segment before it writes the old segment's continuation frame. So if recovery
// finds that frame but no next segment, that segment was lost. A crash between the two steps only
// leaves an empty segment, and recovery then writes the missing continuation frame.
func (l *Log) roll(frameBytes int) error {
	next, err := createSegment(l.fsys, l.dir, l.random, segmentHeader{
		sequence:   l.active.sequence + 1,
		size:       max(l.segmentLimit(), headerBytes+int64(frameBytes)+controlFrameBytes),
		afterFrame: l.lastFrame,
		before:     l.written,
		instance:   l.instance,
	})
	if err != nil {
		return err
	}
	if err := l.writeControlFrame(kindContinued); err != nil {
		return err
	}
	next.file, err = l.fsys.Open(next.name)
	if err != nil {
		return err
	}
	old := l.active
	l.active = next
	l.offset = headerBytes
	l.segments = append(l.segments, next.segmentHeader)
	return old.file.Close()
}
