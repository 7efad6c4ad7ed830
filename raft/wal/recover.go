package wal

import (
	"errors"
	"path"
	"slices"

	"dbdb/raft"
)

// recovery reads a log and decides what it holds, without changing anything. Only then does
// finish repair what a crash left.
type recovery struct {
	*Log // as it will be opened

	entries  []raft.Entry // without a hole, to the end of the log
	records  recordReader
	previous *scanned // the last segment but one
	current  *scanned // the last one
	buf      []byte   // the whole file of current

	inForce raft.Snapshot // Index 0 if there is none
	lost    *record       // of inForce, if a crash came before it was written
}

// Repair describes a torn write that was removed from the log when it was opened: a crash
// came before its sync, so nothing depends on it. It is worth a line in the server's log, no
// more.
type Repair struct {
	File   string
	Offset int64 // of the torn frame
	Bytes  int64 // how many bytes, from there on, were zeroed
}

// recoverLog opens the log in dir, and finds the snapshot in force.
func recoverLog(fsys FS, dir, instance string, snapshots snapshotFiles, opt Options) (*Log, error) {
	r := &recovery{Log: &Log{
		fsys: fsys, dir: dir, instance: instance, random: opt.Random, segmentBytes: opt.SegmentBytes, snapshots: snapshots,
	}}
	sequences, err := list(fsys, dir, segmentSequence)
	if err == nil && len(sequences) == 0 {
		err = r.missing(1)
	}
	if err != nil {
		return nil, err
	}
	for k, sequence := range sequences {
		// Whether those before the first may be missing depends on what the snapshot covers, see findSnapshot.
		if want := sequences[0] + uint64(k); sequence != want {
			return nil, r.missing(want)
		}
		if err := r.read(sequence, k == len(sequences)-1); err != nil {
			return nil, err
		}
		if k == 0 { // growing step by step would take twice the memory
			r.entries = slices.Grow(r.entries, min(len(r.entries)*(len(sequences)-1), 1<<22))
		}
	}
	r.written = r.state.summary
	if err := r.findSnapshot(); err != nil {
		return nil, err
	}
	s := r.current
	r.active, r.offset, r.bare = s.segment, s.end, s.kind == kindSaves || s.kind == kindRecovered
	r.restored = &raft.Restored{Term: r.state.term, VotedFor: r.state.vote, Snapshot: r.inForce, Entries: r.entries}
	if s.tornTo > 0 {
		r.repair = &Repair{File: s.name, Offset: s.end, Bytes: s.tornTo - s.end}
	}
	if opt.ReadOnly {
		r.err = errClosed
		return r.Log, nil
	}
	if s.file, err = fsys.Open(s.name); err != nil {
		return nil, err
	}
	if err := r.finish(); err != nil {
		return nil, errors.Join(err, r.active.file.Close())
	}
	return r.Log, nil
}

func (r *recovery) missing(sequence uint64) error {
	return &CorruptError{path.Join(r.dir, segmentName(sequence)), 0, "this segment is missing"}
}

// findSnapshot decides which snapshot is in force when all frames were read.
//
//   - The newest record of a snapshot names it, and its file must be there: it was
//     durable before the record.
//   - If a newer one was published, a crash came before its record. All that it needs was
//     durable, with evidence, before it was published. So if the log does not hold its last
//     entry, the snapshot came from a leader, and the log goes.
//   - Segments were removed only after the record of a snapshot that covers them was
//     synced. Without such a record, they were lost, or it was.
func (r *recovery) findSnapshot() error {
	recorded, first := r.state.snapshot, r.segments[0]
	if first.sequence > 1 && (recorded.index == 0 || recorded.index < first.before.last.index) {
		return r.missing(first.sequence - 1)
	}
	published, err := r.snapshots.published()
	switch {
	case err != nil:
		return err
	case recorded.index != 0 && !slices.Contains(published, recorded):
		return &CorruptError{r.snapshots.name(recorded), 0, "this snapshot is missing: the log continues from it"}
	case len(published) == 0:
		return nil
	}
	newest := published[len(published)-1]
	if r.inForce, err = r.snapshots.read(newest, snapshotSuffix, nil); err != nil || newest == recorded {
		return err
	}
	lost := r.state.recordOf(raft.Save{Term: r.state.term, VotedFor: r.state.vote, Snapshot: r.inForce})
	if err := r.save(lost); err != nil {
		return &CorruptError{r.snapshots.name(newest), 0, "the log contradicts this snapshot: " + err.Error()}
	}
	r.lost = &lost
	return nil
}

// finish repairs what a crash left, and makes durable what the process before this one wrote:
// this process is about to act on it. That one may have been killed before its sync, or have
// ended because its sync failed. In the second case the kernel believes that the bytes, which
// it still shows, were written, and another sync would write nothing; so finish writes the
// newest frame again.
func (r *recovery) finish() error {
	for _, tmp := range []string{path.Join(r.dir, tmpName), path.Join(r.snapshots.dir, ownTmp), path.Join(r.snapshots.dir, receivedTmp)} {
		if err := removeIfThere(r.fsys, tmp); err != nil {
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
	if err := r.endPrevious(); err != nil {
		return err
	}
	s := r.current
	if err := s.rewrite(s.file, r.buf[s.start:s.end], s.start); err != nil {
		return err
	}
	if r.lost != nil {
		if err := r.writeSaves(appendRecord(r.beginSaves(1), *r.lost)); err != nil {
			return err
		}
		if err := r.sync(); err != nil {
			return err
		}
	}
	return r.snapshots.removeReplaced(positionOf(r.inForce), raft.MaxIndex)
}

// endPrevious writes the last frame of the previous segment, if the active one is still
// empty: only a frame there proves that it was written and synced.
func (r *recovery) endPrevious() error {
	p := r.previous
	if p == nil || r.current.kind != 0 {
		return nil
	}
	at := p.end
	if p.kind == kindContinued {
		at = p.start
	}
	b := mark(kindContinued)
	r.last = sealFrame(b, p.seed, r.current.header.last)
	f, err := r.fsys.Open(p.name)
	if err != nil {
		return err
	}
	return errors.Join(p.rewrite(f, b, at), f.Close())
}
