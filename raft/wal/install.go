package wal

import (
	"path"

	"dbdb/raft"
)

// This file installs a snapshot and removes the segments that the snapshot makes unnecessary (§7).

// install writes Saves as one frame, and makes the first Save's snapshot the current snapshot. Each
// of its four steps is durable before the next step begins, so a crash at any point is recoverable.
func (l *Log) install(saves []raft.Save) error {
	first := saves[0]

	// Step 1: save currentTerm, so that a crash cannot leave a snapshot with a later term. Then
	// write an idle frame, so that recovery cannot mistake corruption of the entries that the
	// snapshot covers for a torn write.
	if first.Term != l.state.term || first.VotedFor != l.state.vote {
		if err := l.writeSaves([]raft.Save{{Term: first.Term, VotedFor: first.VotedFor}}); err != nil {
			return err
		}
	}
	frame, err := l.encodeFrame(saves) // An invalid Save must fail before its snapshot is published.
	if err != nil {
		return err
	}
	if err := l.markIdle(); err != nil {
		return err
	}

	// Step 2: publish the snapshot. It is the current snapshot from here on. If a crash prevents
	// step 3, recovery writes the record.
	if err := l.snapshots.publish(first.Snapshot); err != nil {
		return err
	}
	if err := l.measureSnapshot(first.Snapshot); err != nil {
		return err
	}

	// Step 3: write the record that names the snapshot.
	if err := l.appendFrame(frame); err != nil {
		return err
	}
	if err := l.sync(); err != nil {
		return err
	}

	// Step 4: remove the files that are no longer needed. Recovery takes their absence as evidence
	// that the record was synced.
	if err := l.snapshots.removeObsolete(positionOf(first.Snapshot), first.Snapshot.Index); err != nil {
		return err
	}
	keepFrom := first.Snapshot.Index + 1
	if first.KeepFrom != 0 {
		keepFrom = min(keepFrom, first.KeepFrom)
	}
	l.markObsolete(keepFrom)
	return nil
}

// measureSnapshot sets snapshotBytes to the size of a published snapshot.
func (l *Log) measureSnapshot(s raft.Snapshot) (err error) {
	_, l.snapshotBytes, err = readFile(l.fsys, l.snapshots.publishedPath(positionOf(s)), 0, 0, nil)
	return err
}

// markObsolete marks the oldest segments whose entries are all below keepFrom, but never the active
// segment.
func (l *Log) markObsolete(keepFrom raft.Index) {
	// The next segment's header tells where the log ended when a segment was finished.
	for l.obsolete+1 < len(l.segments) && l.segments[l.obsolete+1].before.last.index < keepFrom {
		l.obsolete++
	}
}

// removeObsoleteSegment removes the oldest segment if it is obsolete. Each removal is durable before
// the next begins. Otherwise a crash could leave a gap between segments, which recovery would report
// as corruption.
//
// A snapshot can make hundreds of segments obsolete, and that many syncs in a row would hold up all
// Saves. So each Write and each MarkIdle removes only one. After a crash, the next snapshot marks the
// remaining segments again.
func (l *Log) removeObsoleteSegment() error {
	if l.obsolete == 0 {
		return nil
	}
	oldest := path.Join(l.dir, segmentName(l.segments[0].sequence))
	if err := l.fsys.Remove(oldest); err != nil {
		return err
	}
	l.segments = l.segments[1:]
	l.obsolete--
	return l.fsys.SyncDir(l.dir)
}
