package wal_test

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// openAndLoad opens a directory and loads its snapshot, if there is one.
func openAndLoad(disk *simdisk.Disk) (d *wal.Dir, r raft.Restored, err error) {
	disk.Crash(simdisk.KillProcess) // which may still have it open
	d, err = wal.Open(disk, dataDir, options(tiny))
	if err != nil {
		return nil, r, err
	}
	r = d.Log().Restored()
	if r.Snapshot.Index != 0 {
		err = d.Snapshots().Load(r.Snapshot, into(new([]byte)))
	}
	return d, r, err
}

// requireDamage checks that a directory is refused because of damage to a file.
func requireDamage(t *testing.T, disk *simdisk.Disk, file, what string, args ...any) {
	t.Helper()
	_, _, err := openAndLoad(disk)
	requireDamaged(t, err, file, what, args...)
}

func requireDamaged(t *testing.T, err error, file, what string, args ...any) {
	t.Helper()
	var corrupt *wal.CorruptError
	if !errors.As(err, &corrupt) || corrupt.File != file {
		require.Fail(t, "not the damage that was done", "%s: %v", fmt.Sprintf(what, args...), err)
	}
}

// eachFlip flips every bit of a file, one at a time. That must be refused, and the file left
// untouched, except where the log may open.
func eachFlip(t *testing.T, disk *simdisk.Disk, name string, opens func(offset int, d *wal.Dir, r raft.Restored)) {
	t.Helper()
	damaged, whole := disk.Clone(scripted()), read(t, disk, name)
	for offset := range whole {
		for bit := range 8 {
			if (8*offset+bit)%stride() != 0 {
				continue
			}
			damaged.Corrupt(name, int64(offset), 1<<bit)
			d, r, err := openAndLoad(damaged)
			if err == nil && opens != nil {
				opens(offset, d, r)
				damaged = disk.Clone(scripted())
				continue
			}
			requireDamaged(t, err, name, "%s, offset %d, bit %d", name, offset, bit)
			damaged.Corrupt(name, int64(offset), 1<<bit)
			if !bytes.Equal(whole, read(t, damaged, name)) {
				require.Fail(t, "a damaged file was touched", name)
			}
		}
	}
}

func TestFlippedBitIsRefusedExceptInTheNewestFrame(t *testing.T) {
	t.Parallel()
	h := several(15)
	disk := filled(t, h, tiny)
	names := segments(disk)
	require.GreaterOrEqual(t, len(names), 3)
	for _, name := range names[:len(names)-1] {
		eachFlip(t, disk, name, nil)
	}
	newest := names[len(names)-1]
	end := used(read(t, disk, newest))
	start := end - len(wal.PayloadOf(h.saves[len(h.saves)-1])) - wal.FrameHeaderBytes
	require.Greater(t, start, wal.HeaderBytes, "the newest frame must not be the only one of its segment")
	lost, kept := 0, 0
	eachFlip(t, disk, newest, func(offset int, d *wal.Dir, r raft.Restored) {
		require.GreaterOrEqual(t, offset, start)
		require.NotNil(t, d.Repaired())
		if offset < end {
			requireSame(t, h.states[len(h.saves)-1], r)
			lost++
			return
		}
		requireSame(t, h.now(), r)
		kept++
	})
	require.InDelta(t, 8*(end-start)/stride(), lost, float64(stride()-1))
	require.InDelta(t, 8*(tiny-end)/stride(), kept, float64(stride()-1))
}

func TestFlippedBitOfDataIsRefusedAfterAnIdleMark(t *testing.T) {
	t.Parallel()
	h := several(15)
	disk := filled(t, h, tiny)
	require.NoError(t, mustOpen(t, disk, tiny).Log().MarkIdle())
	disk.Crash(simdisk.LoseUnsynced)
	names := segments(disk)
	eachFlip(t, disk, names[len(names)-1], func(_ int, _ *wal.Dir, r raft.Restored) { requireSame(t, h.now(), r) })
}

// The newest frame is the record of the snapshot here, and the removed segments are evidence
// for it.
func TestFlippedBitOfACompactedLogIsRefused(t *testing.T) {
	t.Parallel()
	disk, d := grown(t, 8)
	install(t, d, 1, snapshotOf(7, 1))
	disk.Crash(simdisk.LoseUnsynced)
	names := segments(disk)
	require.NotContains(t, names, wal.SegmentName(dataDir, 1))
	newest := names[len(names)-1]
	for bit := 0; bit < 8*used(read(t, disk, newest)); bit += stride() {
		disk.Corrupt(newest, int64(bit/8), 1<<(bit%8))
		refused(t, disk, tiny, "bit %d", bit)
		disk.Corrupt(newest, int64(bit/8), 1<<(bit%8))
	}
	mustOpen(t, disk, tiny)
}

func TestFlippedBitOfASnapshotIsDamage(t *testing.T) {
	t.Parallel()
	m := snapshotOf(7, 3)
	eachFlip(t, putInForce(t, m, stateOf(m)), snapshotPath(m), nil)
}

func TestFlippedBitDeepInALargeValueIsRefused(t *testing.T) {
	h := newHistory()
	h.next(1, 0, 1, 20_000)
	h.next(1, 0, 1, 10)
	disk := filled(t, h, tiny)
	name := segments(disk)[1]
	disk.Corrupt(name, wal.HeaderBytes+15_000, 1)
	requireDamage(t, disk, name, "a flipped bit")
}

func TestFlippedBitOfTheIdentityIsRefused(t *testing.T) {
	disk := filled(t, several(3), tiny)
	name := path.Join(dataDir, "identity.json")
	for offset := range read(t, disk, name) {
		for bit := range 8 {
			disk.Corrupt(name, int64(offset), 1<<bit)
			_, _, err := openAndLoad(disk)
			var corrupt *wal.CorruptError
			var format *wal.FormatError
			require.True(t, errors.As(err, &corrupt) || errors.As(err, &format), "%v", err)
			disk.Corrupt(name, int64(offset), 1<<bit)
		}
	}
}

func TestFileThatWasCutOrGrewIsRefused(t *testing.T) {
	t.Parallel()
	m := snapshotOf(7, 3)
	for _, disk := range []*simdisk.Disk{filled(t, several(15), tiny), putInForce(t, m, stateOf(m))} {
		for _, name := range append(segments(disk), filesIn(disk, "snapshots", "")...) {
			whole := read(t, disk, name)
			for size := 0; size < len(whole); size += stride() {
				disk.WriteFile(name, whole[:size])
				requireDamage(t, disk, name, "%s cut to %d", name, size)
			}
			disk.WriteFile(name, append(whole, 0))
			requireDamage(t, disk, name, "%s grew", name)
			disk.WriteFile(name, whole)
		}
	}
}

func TestMissingSegmentIsDamage(t *testing.T) {
	compacted, d := grown(t, 20)
	install(t, d, 1, snapshotOf(11, 1))
	require.NoError(t, d.Close()) // This removes the remaining obsolete segments.
	compacted.Crash(simdisk.LoseUnsynced)
	for _, disk := range []*simdisk.Disk{filled(t, several(24), tiny), compacted} {
		names := segments(disk)
		require.GreaterOrEqual(t, len(names), 3)
		for _, name := range names {
			damaged := disk.Clone(scripted())
			damaged.RemoveFile(name)
			requireDamage(t, damaged, name, "without %s", name)
		}
		for _, name := range names {
			disk.RemoveFile(name)
		}
		refused(t, disk, tiny, "without segments")
	}
}

func TestMissingSegmentIsDamageEvenIfItWasEmpty(t *testing.T) {
	h := newHistory()
	h.next(1, 0, 1, 228)
	disk, d := newLog(t, tiny)
	save(t, d, h.saves...)
	require.NoError(t, d.Log().MarkIdle())
	disk.Crash(simdisk.LoseUnsynced)
	names := segments(disk)
	require.Len(t, names, 2)
	disk.RemoveFile(names[1])
	requireDamage(t, disk, names[1], "without the empty segment")
}

func TestIdentityAndDataNeedEachOther(t *testing.T) {
	identity, m := path.Join(dataDir, "identity.json"), snapshotOf(7, 3)
	disk := filled(t, several(3), tiny)
	for _, name := range []string{identity, wal.SegmentName(dataDir, 1)} {
		damaged := disk.Clone(scripted())
		damaged.RemoveFile(name)
		requireDamage(t, damaged, name, "without %s", name)
	}
	empty := simdisk.New(scripted())
	empty.WriteFile(snapshotPath(m), fileOf(t, m, stateOf(m)))
	requireDamage(t, empty, identity, "a snapshot alone")
}

func TestSegmentOfAnotherLogIsRefused(t *testing.T) {
	h := several(24)
	disk := filled(t, h, tiny)
	names := segments(disk)

	opt := options(tiny)
	opt.Random = bytes.NewReader(bytes.Repeat([]byte("other node"), 1000))
	other := simdisk.New(scripted())
	d, err := wal.Open(other, dataDir, opt)
	require.NoError(t, err)
	save(t, d, h.saves...)
	backup, d := newLog(t, tiny)
	for k := 0; len(segments(backup)) < 2; k++ {
		save(t, d, h.saves[k])
	}

	for _, c := range []struct {
		at      int
		segment []byte
		what    string
	}{
		{0, read(t, other, names[0]), "belongs to instance"},
		{1, read(t, other, names[1]), "belongs to instance"},
		{2, read(t, disk, names[1]), "but is named as segment 3"},
		{1, read(t, backup, names[1]), "the next segment was created after"},
	} {
		damaged := disk.Clone(scripted())
		damaged.WriteFile(names[c.at], c.segment)
		require.Contains(t, refused(t, damaged, tiny, "%s", c.what).What, c.what)
	}
}

// withFrames returns a disk whose log has correctly sealed frames of any payloads.
func withFrames(t *testing.T, size int, payloads ...[]byte) *simdisk.Disk {
	disk, d := newLog(t, tiny)
	require.NoError(t, d.Close())
	disk.WriteFile(wal.SegmentName(dataDir, 1), wal.SegmentWith(d.Identity().Instance, size, nil, payloads...))
	return disk
}

// Checksums do not help against a bug in the program that wrote them.
func TestFrameWithImpossibleContentIsRefused(t *testing.T) {
	good := wal.PayloadOf(raft.Save{Term: 2, VotedFor: "node1.0", Entries: []raft.Entry{entry(1, 2, 5)}})
	huge := append([]byte{wal.KindSaves, 1, 2, 0, 0}, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1)
	for name, payload := range map[string][]byte{
		"term goes back":       wal.PayloadOf(raft.Save{Term: 1}),
		"hole":                 wal.PayloadOf(raft.Save{Term: 2, VotedFor: "node1.0", Entries: []raft.Entry{entry(3, 2, 5)}}),
		"changed vote":         wal.PayloadOf(raft.Save{Term: 2, VotedFor: "node2.0"}),
		"unknown kind":         {9},
		"mark with contents":   {2, 1},
		"no Saves at all":      {wal.KindSaves},
		"a byte too many":      append(wal.PayloadOf(raft.Save{Term: 2, VotedFor: "node1.0"}), 1),
		"endless entries":      huge,
		"endless vote":         {wal.KindSaves, 1, 2, 0xff, 0xff, 0xff, 0xff, 0x0f, 'x'},
		"snapshot not held":    wal.PayloadOf(raft.Save{Term: 2, VotedFor: "node1.0", Snapshot: snapshotOf(2, 2)}),
		"snapshot of a flag":   {wal.KindSaves, 1, 3, 0, 0, 1, 2, 9, 0},
		"snapshot held, empty": {wal.KindSaves, 1, 3, 0, 0, 1, 2, 1, 0},
		"snapshot of no term":  {wal.KindSaves, 1, 3, 0, 0, 9, 0, 1, 0},
		"cut in the snapshot":  {wal.KindSaves, 1, 3, 0, 0, 1, 2},
		"cut":                  wal.PayloadOf(raft.Save{Term: 3, Entries: []raft.Entry{entry(2, 3, 5)}})[:7],
	} {
		disk := withFrames(t, large, good, payload)
		require.EqualValues(t, wal.HeaderBytes+wal.FrameHeaderBytes+len(good), refused(t, disk, tiny, "%s", name).Offset, name)
	}
}

// If the frame that ends a segment did not fit, the file would grow, and could not be opened
// again.
func TestSegmentWithoutRoomForItsLastFrameIsRefused(t *testing.T) {
	payload := wal.PayloadOf(raft.Save{Term: 1, Entries: []raft.Entry{entry(1, 1, 200)}})
	whole := wal.HeaderBytes + wal.FrameHeaderBytes + len(payload)
	for missing := 1; missing <= wal.MarkerBytes; missing++ {
		disk := withFrames(t, whole+wal.MarkerBytes-missing, payload)
		require.Contains(t, refused(t, disk, tiny, "%d bytes too few", missing).What, "no room")
		disk = withFrames(t, wal.HeaderBytes+wal.MarkerBytes-missing)
		require.Contains(t, refused(t, disk, tiny, "%d bytes too few, empty", missing).What, "no room")
	}
	require.Contains(t, refused(t, withFrames(t, whole-1, payload), tiny, "cut").What, "longer than its segment")
	disk := withFrames(t, whole+wal.MarkerBytes, payload)
	save(t, mustOpen(t, disk, tiny), raft.Save{Term: 2})
	_, r := restart(t, disk, tiny)
	require.EqualValues(t, 2, r.Term)
}

// A disk may write a sound frame to the wrong place.
func TestFrameInThePlaceOfAnotherIsRefused(t *testing.T) {
	h := newHistory()
	for range 3 {
		h.next(1, 0, 1, 10)
	}
	disk := filled(t, h, large)
	name := wal.SegmentName(dataDir, 1)
	segment := read(t, disk, name)
	second := wal.HeaderBytes + wal.FrameHeaderBytes + len(wal.PayloadOf(h.saves[0]))
	size := wal.FrameHeaderBytes + len(wal.PayloadOf(h.saves[1]))
	copy(segment[second+size:], segment[second:second+size])
	disk.WriteFile(name, segment)
	require.Contains(t, refused(t, disk, large, "frame 2 twice").What, "found frame 2, expected frame 3")
}

// When a directory was copied and both copies were written on, they have different frames with
// the same numbers. A segment with blocks of both has the right numbers everywhere; only the
// checksum of the frame before shows that they do not belong together.
func TestFrameOfAnotherCopyOfTheLogIsRefused(t *testing.T) {
	h := newHistory()
	h.next(1, 0, 1, 10)
	disk := filled(t, h, large)
	other := disk.Clone(scripted())
	vote := h.now().VotedFor
	second := raft.Save{Term: 1, VotedFor: vote, Entries: []raft.Entry{entry(2, 1, 10)}}
	save(t, mustOpen(t, disk, large), second)
	second.Entries[0].Data = []byte("otherwise!")
	save(t, mustOpen(t, other, large), second, raft.Save{Term: 1, VotedFor: vote, Entries: []raft.Entry{entry(3, 1, 10)}})
	disk.Crash(simdisk.LoseUnsynced)

	name := wal.SegmentName(dataDir, 1)
	segment := read(t, disk, name)
	end := used(segment)
	copy(segment[end:], read(t, other, name)[end:])
	disk.WriteFile(name, segment)
	require.EqualValues(t, end, refused(t, disk, large, "frame 3 of the other copy").Offset)
}

func TestUnknownFormatIsRefusedAsSuch(t *testing.T) {
	m := snapshotOf(7, 3)
	for _, name := range []string{wal.SegmentName(dataDir, 1), snapshotPath(m), path.Join(dataDir, "identity.json")} {
		disk := putInForce(t, m, stateOf(m))
		b := []byte(`{"format":7,"future":true}`)
		if path.Ext(name) != ".json" {
			b = read(t, disk, name)
			wal.SetHeader(b, wal.AtFormat, 7)
		}
		disk.WriteFile(name, b)
		_, _, err := openAndLoad(disk)
		var format *wal.FormatError
		require.ErrorAs(t, err, &format)
		require.Equal(t, &wal.FormatError{File: name, Version: 7}, format)
	}
}

func TestReadErrorIsNotTakenForDamage(t *testing.T) {
	unfinished := filled(t, newHistory(), tiny) // as a crash leaves a directory that is being made
	unfinished.RemoveFile(path.Join(dataDir, "identity.json"))
	for name, disk := range map[string]*simdisk.Disk{"complete": filled(t, several(10), tiny), "unfinished": unfinished} {
		for reads := 0; ; reads++ {
			failing := disk.Clone(scripted())
			failing.FailLater(simdisk.OpRead, reads, errBroken)
			_, err := wal.Open(failing, dataDir, options(tiny))
			if err == nil {
				require.Greater(t, reads, 10, name)
				break
			}
			require.ErrorIs(t, err, errBroken)
			var corrupt *wal.CorruptError
			require.False(t, errors.As(err, &corrupt), "%v", err)
		}
	}
}

// A segment's header repeats what the segments before it said. If those are there, it must
// agree with them; if not, recovery begins with it, so it must be possible.
func TestHeaderWithAWrongPastIsRefused(t *testing.T) {
	disk, d := newLog(t, tiny)
	m := snapshotOf(2, 3)
	require.NoError(t, makeOwn(d, m))
	save(t, d, raft.Save{Term: 5, VotedFor: "node1.0", Snapshot: m, Entries: []raft.Entry{entry(3, 4, 9)}},
		raft.Save{Term: 5, VotedFor: "node1.0", Entries: []raft.Entry{entry(4, 5, 250)}})
	require.NoError(t, d.Close())
	requireRefused(t, disk, wal.SegmentName(dataDir, 2), map[int]uint64{
		wal.AtFrameNumber: 7, wal.AtLastIndex: 2, wal.AtTerm: 6, wal.AtVote: 'm', wal.AtLastTerm: 3, wal.AtSnapshotIndex: 1, wal.AtSnapshotTerm: 2,
	})
	requireRefused(t, disk, wal.SegmentName(dataDir, 1), map[int]uint64{wal.AtFrameNumber: 7, wal.AtLastIndex: 7, wal.AtTerm: 1})

	compacted, d := grown(t, 8)
	install(t, d, 1, snapshotOf(7, 1))
	require.NoError(t, d.Close())
	for _, wrong := range []map[int]uint64{
		{wal.AtTerm: 1 << 63}, {wal.AtTerm: 0}, {wal.AtVoteBytes: 1024},
		{wal.AtLastIndex: 1 << 63}, {wal.AtLastIndex: 0}, {wal.AtLastIndex: 9}, {wal.AtLastTerm: 2}, {wal.AtLastTerm: 0},
		{wal.AtSnapshotIndex: 8}, {wal.AtSnapshotIndex: 1}, {wal.AtSnapshotTerm: 1},
	} {
		requireRefused(t, compacted, segments(compacted)[0], wrong)
	}
}

// requireRefused changes numbers in a header, one at a time.
func requireRefused(t *testing.T, disk *simdisk.Disk, name string, numbers map[int]uint64) {
	t.Helper()
	for at, v := range numbers {
		damaged := disk.Clone(scripted())
		segment := read(t, disk, name)
		wal.SetHeader(segment, at, v)
		damaged.WriteFile(name, segment)
		refused(t, damaged, tiny, "%d at offset %d", v, at)
	}
	mustOpen(t, disk.Clone(scripted()), tiny)
}

// Blocks that are sound in themselves, in another order or from another file.
func TestMovedBlocksOfASnapshotAreDamage(t *testing.T) {
	m := snapshotOf(7, 3)
	const header, block = 512, 8 + 64<<10
	configuration := 8 + len(m.Configuration.Encode())
	at := func(k int) int { return header + configuration + k*block }
	state := varied(3*(64<<10) + 5)
	disk := putInForce(t, m, state)
	good := read(t, disk, snapshotPath(m))
	other := fileOf(t, m, append(slices.Clone(state[1:]), 9))
	newer := fileOf(t, snapshotOf(8, 3), state)
	for name, bad := range map[string][]byte{
		"exchanged":            slices.Concat(good[:at(0)], good[at(1):at(2)], good[at(0):at(1)], good[at(2):]),
		"left out":             slices.Concat(good[:at(1)], good[at(2):]),
		"twice":                slices.Concat(good[:at(1)], good[at(0):at(1)], good[at(1):]),
		"of another state":     slices.Concat(good[:at(1)], other[at(1):at(2)], good[at(2):]),
		"of another snapshot":  slices.Concat(good[:header], newer[header:]),
		"another's end":        slices.Concat(good[:len(good)-16], other[len(other)-16:]),
		"an early end":         slices.Concat(good[:at(2)], good[len(good)-16:]),
		"under another's name": newer,
	} {
		damaged := disk.Clone(scripted())
		damaged.WriteFile(snapshotPath(m), bad)
		requireDamage(t, damaged, snapshotPath(m), "%s", name)
	}
}

func TestMissingSnapshotIsDamageAndNotAnEmptyStore(t *testing.T) {
	older, m, newer := snapshotOf(3, 1), snapshotOf(6, 1), snapshotOf(8, 1)
	disk, d := grown(t, 9)
	install(t, d, 1, older)
	install(t, d, 1, m)
	disk.Crash(simdisk.LoseUnsynced)
	disk.RemoveFile(snapshotPath(m))
	requireDamage(t, disk, snapshotPath(m), "none")
	disk.WriteFile(snapshotPath(older), fileOf(t, older, stateOf(older)))
	requireDamage(t, disk, snapshotPath(m), "an older one")
	disk.WriteFile(snapshotPath(newer), fileOf(t, newer, stateOf(newer)))
	requireDamage(t, disk, snapshotPath(m), "a newer one")
}

func TestSnapshotThatTheLogContradictsIsDamage(t *testing.T) {
	inForce := snapshotOf(7, 3)
	for name, m := range map[string]raft.Snapshot{"of a later term": snapshotOf(9, 4), "of an older term": snapshotOf(9, 2)} {
		disk := putInForce(t, inForce, stateOf(inForce))
		disk.WriteFile(snapshotPath(m), fileOf(t, m, stateOf(m)))
		requireDamage(t, disk, snapshotPath(m), "%s", name)
	}
}

// When a snapshot is published, its entries have been synced, and there is evidence: else
// damage to them would look like a torn write, and the snapshot like a leader's that
// replaces them.
func TestDamageToWhatAPublishedSnapshotWasMadeOfIsSeen(t *testing.T) {
	disk, d := newLog(t, large)
	entries := []raft.Entry{entry(1, 1, 50), entry(2, 1, 50), entry(3, 1, 50)}
	save(t, d, raft.Save{Term: 1, Entries: entries})
	name := segments(disk)[0]
	at := used(read(t, disk, name)) - 10
	m := snapshotOf(2, 1)
	require.NoError(t, makeOwn(d, m))
	disk.FailLater(simdisk.OpWrite, 1, errBroken) // the mark is the first write, the record the second
	require.ErrorIs(t, d.Log().Save(raft.Save{Term: 1, Snapshot: m}), errBroken)
	disk.Crash(simdisk.LoseUnsynced)

	r := mustOpen(t, disk.Clone(scripted()), large).Log().Restored()
	require.Equal(t, raft.Restored{Term: 1, Snapshot: m, Entries: entries}, r)
	disk.Corrupt(name, int64(at), 1)
	requireDamage(t, disk, name, "the entries")
}
