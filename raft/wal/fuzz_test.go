package wal_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// judge opens a directory whose files the fuzzer made. It is refused, with an error that says
// what is wrong, and stays as it is. Or it is sound: the log is the same when it is opened again
// after a crash; what may be written to it is there after the next crash, and what it refuses to
// write is not; and a snapshot in force gives its state, or is damaged. Inspect changes nothing,
// and agrees with Open.
func judge(t *testing.T, disk *simdisk.Disk) {
	before := everything(t, disk)
	found, inspectErr := inspect(t, disk)
	require.Equal(t, before, everything(t, disk))
	d, err := wal.Open(disk, dataDir, options(tiny))
	if err != nil {
		requireReason(t, err)
		require.True(t, found.Corrupt != nil || inspectErr != nil, "Inspect misses: %v", err)
		require.Equal(t, before, everything(t, disk))
		return
	}
	restored := d.Log().Restored()
	require.NoError(t, inspectErr)
	requireSame(t, restored, found.Restored)
	require.Equal(t, d.Repaired(), found.Torn)
	if m := restored.Snapshot; m.Index != 0 {
		if err = d.Snapshots().Load(m, into(new([]byte))); err != nil {
			requireReason(t, err)
		}
	}
	require.Equal(t, err != nil, found.Corrupt != nil, "Load: %v; Inspect: %v", err, found.Corrupt)
	again := func() {
		var r raft.Restored
		d, r = restart(t, disk, tiny)
		require.Nil(t, d.Repaired())
		requireSame(t, restored, r)
	}
	again()
	// A term with entries that fill a segment, an entry for the next one, a truncation, and a
	// snapshot of all.
	term, last := restored.Term+1, lastIndex(restored)
	for _, s := range []raft.Save{
		{Term: term, VotedFor: "node2.0a0b", Entries: []raft.Entry{entry(last+1, term, 100), entry(last+2, term, 100)}},
		{Term: term, VotedFor: "node2.0a0b", Entries: []raft.Entry{entry(last+3, term, 200)}},
		{Term: term + 1, TruncateFrom: last + 3},
		{Term: term + 1, Snapshot: snapshotOf(last+2, term)},
	} {
		if s.Snapshot.Index != 0 && makeOwn(d, s.Snapshot) != nil {
			continue // no such snapshot can be written
		}
		if d.Log().Save(s) == nil {
			restored = after(restored, s)
		}
		again()
	}
}

// requireReason demands an error that says what is wrong with which file.
func requireReason(t *testing.T, err error) {
	var corrupt *wal.CorruptError
	var format *wal.FormatError
	require.True(t, errors.As(err, &corrupt) || errors.As(err, &format), "%v", err)
}

// everything is the contents of all files but the lock.
func everything(t *testing.T, disk *simdisk.Disk) map[string]string {
	files := map[string]string{}
	for _, name := range append(segments(disk), filesIn(disk, "snapshots", "")...) {
		files[name] = string(read(t, disk, name))
	}
	return files
}

// FuzzOpen opens a directory with one or two segments, the first of which has any number, and
// perhaps a snapshot, each of any bytes. With repair, the segments' numbers, links and checksums
// are right: otherwise the fuzzer would hardly get behind them.
func FuzzOpen(f *testing.F) {
	empty := filled(f, newHistory(), tiny)
	for _, h := range fuzzHistories() {
		disk := filled(f, h, tiny)
		names, first, snapshot := append(segments(disk), ""), byte(1), []byte{}
		for _, name := range filesIn(disk, "snapshots", "") {
			snapshot = read(f, disk, name)
		}
		if names[0] != wal.SegmentName(dataDir, 1) {
			first = 2
		}
		var second []byte
		if names[1] != "" {
			second = read(f, disk, names[1])
		}
		f.Add(first, read(f, disk, names[0]), second, snapshot, true)
		f.Add(first, read(f, disk, names[0]), second, snapshot, false)
	}
	f.Fuzz(func(t *testing.T, first byte, one, two, snapshot []byte, repair bool) {
		disk := empty.Clone(scripted())
		disk.RemoveFile(wal.SegmentName(dataDir, 1))
		one, two = bytes.Clone(one), bytes.Clone(two)
		if repair {
			first = max(first, 1)
			wal.Reseal(uint64(first), one, two)
		}
		for k, b := range [][]byte{one, two} {
			if len(b) > 0 {
				disk.WriteFile(wal.SegmentName(dataDir, uint64(first)+uint64(k)), b)
			}
		}
		if len(snapshot) >= wal.HeaderBytes {
			index, term := binary.LittleEndian.Uint64(snapshot[16:]), binary.LittleEndian.Uint64(snapshot[24:])
			disk.WriteFile(snapshotPath(raft.Snapshot{Index: raft.Index(index), Term: raft.Term(term)}), snapshot)
		}
		judge(t, disk)
	})
}

// fuzzHistories are an empty log, a short one, one with a second segment, one with a
// snapshot, one whose first segment was removed, and two at the end of all terms and indexes.
func fuzzHistories() []*history {
	long, snapshot, compacted, lastTerm, lastIndex := several(4), several(2), newHistory(), newHistory(), newHistory()
	long.next(3, 0, 1, 250)
	snapshot.snapshot(2, snapshotOf(1, 1), 1, 1, 10)
	compacted.next(1, 0, 1, 200)
	compacted.next(1, 0, 1, 200)
	compacted.snapshot(1, snapshotOf(2, 1), 0, 1, 10)
	lastTerm.next(raft.MaxTerm, 0, 1, 10)
	lastIndex.snapshot(2, snapshotOf(raft.MaxIndex-1, 2), 0, 1, 10)
	return []*history{newHistory(), several(4), long, snapshot, compacted, lastTerm, lastIndex}
}

// FuzzOpenFrames opens a segment of two frames with any payloads, correctly sealed, and any
// bytes after them, beside a snapshot of the first entry.
func FuzzOpenFrames(f *testing.F) {
	h, m := several(5), snapshotOf(1, 1)
	for _, s := range h.saves {
		f.Add(wal.PayloadOf(s), []byte{}, []byte{})
	}
	f.Add(wal.PayloadOf(h.saves[0]), wal.PayloadOf(h.saves[1:]...), []byte{1, 2, 3})
	first := wal.PayloadOf(raft.Save{Term: 1, Entries: []raft.Entry{entry(1, 1, 5)}})
	f.Add(first, wal.PayloadOf(raft.Save{Term: 1, Snapshot: m}), []byte{})
	empty, d := newLog(f, tiny)
	require.NoError(f, d.Close())
	empty.WriteFile(snapshotPath(m), fileOf(f, m, stateOf(m)))
	f.Fuzz(func(t *testing.T, one, two, tail []byte) {
		frames := slices.DeleteFunc([][]byte{one, two}, func(b []byte) bool { return len(b) == 0 })
		disk := empty.Clone(scripted())
		disk.WriteFile(wal.SegmentName(dataDir, 1), wal.SegmentWith(d.Identity().Instance, 4096, tail, frames...))
		judge(t, disk)
	})
}

// takeIn receives a file from a leader, in chunks. It is refused, and nothing of it stays; or it is
// a snapshot that comes into force and gives the same state after a crash.
func takeIn(t *testing.T, file []byte, chunk int) (m raft.Snapshot, state []byte, ok bool) {
	disk, d := newLog(t, tiny)
	require.NoError(t, d.Snapshots().Receive(0, nil))
	m, state, err := receive(d, file, chunk)
	if err != nil {
		require.Empty(t, filesIn(disk, "snapshots", ""))
		return m, nil, false
	}
	save(t, d, raft.Save{Term: m.Term, Snapshot: m})
	d, r := restart(t, disk, tiny)
	require.True(t, sameSnapshot(m, r.Snapshot))
	require.NoError(t, d.Snapshots().Load(m, func(r io.Reader) error {
		again, err := io.ReadAll(r)
		require.True(t, bytes.Equal(state, again))
		return err
	}))
	return m, state, true
}

// FuzzReceivedBytes takes a file of any bytes. What is accepted is what this server would have
// written: no second file passes for the same snapshot.
func FuzzReceivedBytes(f *testing.F) {
	m := snapshotOf(7, 3)
	file := fileOf(f, m, stateOf(m))
	f.Add(file, uint16(1<<15))
	f.Add(file[:len(file)-1], uint16(100))
	f.Fuzz(func(t *testing.T, file []byte, chunk uint16) {
		if m, state, ok := takeIn(t, file, int(chunk)+1); ok {
			require.True(t, bytes.Equal(file, fileOf(t, m, contents(state))))
		}
	})
}

// FuzzReceived takes a file of any numbers and blocks, correctly sealed, with perhaps something
// after its end. It is accepted exactly if a server could have it: then the state is what the
// blocks hold.
func FuzzReceived(f *testing.F) {
	configuration := snapshotOf(7, 3).Configuration.Encode()
	f.Add(uint64(7), uint64(3), uint64(2), configuration, []byte("one"), []byte("two"), []byte{})
	f.Add(uint64(7), uint64(3), uint64(2), configuration, []byte{}, []byte{}, []byte{})
	f.Fuzz(func(t *testing.T, index, term, at uint64, configuration, one, two, rest []byte) {
		m := raft.Snapshot{Index: raft.Index(index), Term: raft.Term(term), ConfigurationIndex: raft.Index(at)}
		blocks := slices.DeleteFunc([][]byte{configuration, one, two}, func(b []byte) bool { return len(b) == 0 })
		var want []byte
		if len(blocks) > 0 {
			want = slices.Concat(blocks[1:]...)
		}
		got, state, ok := takeIn(t, append(wal.SnapshotOf(len(want), m, blocks...), rest...), 300)
		require.Equal(t, possible(m, blocks) && len(rest) == 0, ok)
		if ok {
			require.Equal(t, m.Index, got.Index)
			require.True(t, bytes.Equal(want, state))
		}
	})
}

// possible reports whether there can be a snapshot with these numbers and blocks.
func possible(m raft.Snapshot, blocks [][]byte) bool {
	tooLong := func(b []byte) bool { return len(b) > 64<<10 }
	if len(blocks) == 0 || slices.ContainsFunc(blocks, tooLong) {
		return false
	}
	_, err := raft.DecodeConfiguration(blocks[0])
	return err == nil && m.Index >= 1 && m.Index <= raft.MaxIndex && m.Term >= 1 && m.Term <= raft.MaxTerm && m.ConfigurationIndex <= m.Index
}
