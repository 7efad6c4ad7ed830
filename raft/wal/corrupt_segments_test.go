package wal_test

import (
	"encoding/binary"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file tests frames and segment headers that have correct checksums but impossible contents. Checksums do not
// protect against a bug in the writer, or against a disk that writes to the wrong place.

// diskWithFrames returns a disk whose only segment has one frame, with correct checksums, for each payload.
func diskWithFrames(t *testing.T, segmentBytes int, payloads ...[]byte) *simdisk.Disk {
	t.Helper()
	disk, dir := newDir(t, tinySegment)
	require.NoError(t, dir.Close())
	segment := wal.RawSegment{Instance: dir.Identity().Instance, Size: segmentBytes, Payloads: payloads}
	disk.WriteFile(wal.SegmentPath(dataDir, 1), segment.Encode())
	return disk
}

// rawRecord returns the payload of a frame with one record, whose fields are the given numbers. A record's fields
// are currentTerm, the length of votedFor, truncateFrom, the snapshot's index, and the number of entries. A snapshot
// index other than 0 is followed by the snapshot's term and the discardsLog flag.
func rawRecord(fields ...uint64) []byte {
	const records = 1
	payload := []byte{wal.KindSaves, records}
	for _, field := range fields {
		payload = binary.AppendUvarint(payload, field)
	}
	return payload
}

func TestFrameWithAnInvalidPayloadIsCorruption(t *testing.T) {
	// Each invalid frame follows a valid frame, which holds a vote and one entry.
	const index, term, vote = 1, 2, "node1.0"
	valid := raft.Save{Term: term, VotedFor: vote, Entries: entries(entry{index: index, term: term, size: 5})}
	const (
		noVote, noTruncation, noSnapshot, noTerm, noEntries = 0, 0, 0, 0, 0

		oneEntry    = 1
		discardsLog = 1
		invalidFlag = 9
		unknownKind = 9
		beyondLog   = 9
		extraByte   = 1
	)

	for name, payload := range map[string][]byte{
		// These payloads cannot be decoded.
		"unknown kind of frame":    {unknownKind},
		"idle frame with contents": {wal.KindIdle, extraByte},
		"no record count":          {wal.KindSaves},
		"byte after the record":    append(wal.EncodePayload(raft.Save{Term: term, VotedFor: vote}), extraByte),
		"huge vote length":         append(rawRecord(term, math.MaxUint32), 'x'),
		"huge snapshot index":      rawRecord(term, noVote, noTruncation, math.MaxUint64),
		"huge entry count":         rawRecord(term+1, noVote, noTruncation, noSnapshot, math.MaxUint64),
		"invalid discardsLog flag": rawRecord(term+1, noVote, noTruncation, index, term, invalidFlag, noEntries),
		"ends before the flag":     rawRecord(term+1, noVote, noTruncation, index, term),
		"ends before the entry":    rawRecord(term+1, noVote, noTruncation, noSnapshot, oneEntry),

		// These payloads can be decoded, but break a rule of Raft.
		"term decreases": wal.EncodePayload(raft.Save{Term: term - 1}),
		"vote changes":   wal.EncodePayload(raft.Save{Term: term, VotedFor: "node2.0"}),
		"gap in the log": wal.EncodePayload(raft.Save{
			Term: term, VotedFor: vote, Entries: entries(entry{index: index + 2, term: term, size: 5}),
		}),
		"snapshot keeps a log that lacks its last entry": wal.EncodePayload(raft.Save{
			Term: term, VotedFor: vote, Snapshot: snapshotAt(entry{index: index + 1, term: term}),
		}),
		"matching log discarded": rawRecord(term+1, noVote, noTruncation, index, term, discardsLog, noEntries),
		"snapshot of term 0":     rawRecord(term+1, noVote, noTruncation, beyondLog, noTerm, discardsLog, noEntries),
	} {
		t.Run(name, func(t *testing.T) {
			disk := diskWithFrames(t, largeSegment, wal.EncodePayload(valid), payload)

			_, err := wal.Open(disk, dataDir, options(tinySegment))

			corrupt := requireCorruptError(t, err)
			secondFrameStart := wal.HeaderBytes + frameBytes(valid)
			require.EqualValues(t, secondFrameStart, corrupt.Offset)
		})
	}
}

// If recovery accepted a segment without room for its continuation frame, the next roll would extend the file. The
// file's size would then differ from the size in its header, and the directory would never open again.
func TestSegmentMustHaveRoomForItsContinuationFrame(t *testing.T) {
	save := raft.Save{Term: 1, Entries: entries(entry{index: 1, term: 1, size: 200})}
	payload := wal.EncodePayload(save)
	frameEnd := wal.HeaderBytes + frameBytes(save)

	t.Run("too little room", func(t *testing.T) {
		for room := range wal.ControlFrameBytes {
			for name, disk := range map[string]*simdisk.Disk{
				"the header": diskWithFrames(t, wal.HeaderBytes+room),
				"a frame":    diskWithFrames(t, frameEnd+room, payload),
			} {
				_, err := wal.Open(disk, dataDir, options(tinySegment))

				corrupt := requireCorruptError(t, err, "%d bytes of room after %s", room, name)
				require.Contains(t, corrupt.What, "no room")
			}
		}
	})
	t.Run("segment ends within a frame", func(t *testing.T) {
		disk := diskWithFrames(t, frameEnd-1, payload)

		_, err := wal.Open(disk, dataDir, options(tinySegment))

		corrupt := requireCorruptError(t, err)
		require.Contains(t, corrupt.What, "longer than its segment")
	})
	t.Run("just enough room", func(t *testing.T) {
		disk := diskWithFrames(t, frameEnd+wal.ControlFrameBytes, payload)

		dir := mustOpen(t, disk, tinySegment)
		mustSave(t, dir, raft.Save{Term: 2}) // This Save makes the WAL roll.

		_, restored := crashAndReopen(t, disk, tinySegment)
		require.Equal(t, raft.Term(2), restored.Term)
	})
}

func TestFrameInThePlaceOfAnotherIsCorruption(t *testing.T) {
	oneEntry := step{term: 1, entries: 1, entrySize: 10}
	w := newWorkload(oneEntry, oneEntry, oneEntry)
	disk := diskWithWorkload(t, w, largeSegment)
	segment := newestSegment(disk)
	file := readFile(t, disk, segment)
	frame2Start := wal.HeaderBytes + frameBytes(w.saves[0])
	frame3Start := frame2Start + frameBytes(w.saves[1])
	copy(file[frame3Start:], file[frame2Start:frame3Start])
	disk.WriteFile(segment, file)

	_, err := wal.Open(disk, dataDir, options(largeSegment))

	corrupt := requireCorruptError(t, err)
	require.Contains(t, corrupt.What, "found frame 2, expected frame 3")
}

// Two copies of a directory that are both written to get different frames with the same numbers. In a segment that
// mixes their frames, all numbers are right. Only each frame's checksum of the previous frame reveals the mix.
func TestFrameFromADivergedCopyOfTheWALIsCorruption(t *testing.T) {
	w := newWorkload(step{term: 1, entries: 1, entrySize: 10})
	saveOf := func(index raft.Index, command string) raft.Save {
		e := raft.Entry{Index: index, Term: 1, Kind: raft.EntryCommand, Data: []byte(command)}
		return raft.Save{Term: 1, VotedFor: w.finalState().VotedFor, Entries: []raft.Entry{e}}
	}
	disk := diskWithWorkload(t, w, largeSegment)
	diverged := cloneDisk(disk)
	mustSave(t, mustOpen(t, disk, largeSegment), saveOf(2, "set x 1000"))
	mustSave(t, mustOpen(t, diverged, largeSegment), saveOf(2, "set x 2000"), saveOf(3, "set y 3000"))
	disk.Crash(simdisk.LoseUnsynced)

	// Append the diverged copy's third frame to the original's two frames.
	segment := newestSegment(disk)
	frame3Start := usedBytes(t, disk, segment)
	mixed := readFile(t, disk, segment)
	copy(mixed[frame3Start:], readFile(t, diverged, segment)[frame3Start:])
	disk.WriteFile(segment, mixed)

	_, err := wal.Open(disk, dataDir, options(largeSegment))

	corrupt := requireCorruptError(t, err)
	require.EqualValues(t, frame3Start, corrupt.Offset)
}

// headerChange sets one field in the header of a segment.
type headerChange struct {
	segment string
	field   int // the field's offset
	value   uint64
}

// cloneWithHeaderChange returns a copy of a disk with a changed header, whose checksum is still correct.
func cloneWithHeaderChange(t *testing.T, original *simdisk.Disk, change headerChange) *simdisk.Disk {
	t.Helper()
	disk := cloneDisk(original)
	file := readFile(t, disk, change.segment)
	wal.SetHeaderField(file, change.field, change.value)
	disk.WriteFile(change.segment, file)
	return disk
}

// A segment's header summarizes all earlier segments. In the first segment, that summary must be empty.
func TestHeaderThatContradictsTheEarlierSegmentsIsCorruption(t *testing.T) {
	original, dir := newDir(t, tinySegment)
	snapshot := snapshotAt(entry{index: 2, term: 3})
	require.NoError(t, writeSnapshot(dir, snapshot))
	mustSave(t, dir,
		raft.Save{Term: 5, VotedFor: "node1.0", Snapshot: snapshot, Entries: entries(entry{index: 3, term: 4, size: 9})},
		// This large entry begins the second segment, whose header summarizes the Save above.
		raft.Save{Term: 5, VotedFor: "node1.0", Entries: entries(entry{index: 4, term: 5, size: 250})},
	)
	require.NoError(t, dir.Close())
	mustOpen(t, cloneDisk(original), tinySegment) // The unchanged directory is valid.
	first, second := wal.SegmentPath(dataDir, 1), wal.SegmentPath(dataDir, 2)

	for name, change := range map[string]headerChange{
		"first segment follows a frame":  {segment: first, field: wal.AtFrameNumber, value: 7},
		"first segment follows an entry": {segment: first, field: wal.AtLastIndex, value: 7},
		"first segment follows a term":   {segment: first, field: wal.AtTerm, value: 1},
		"wrong frame number":             {segment: second, field: wal.AtFrameNumber, value: 7},
		"wrong currentTerm":              {segment: second, field: wal.AtTerm, value: 6},
		"wrong vote":                     {segment: second, field: wal.AtVote, value: 'm'},
		"wrong last index":               {segment: second, field: wal.AtLastIndex, value: 2},
		"wrong last term":                {segment: second, field: wal.AtLastTerm, value: 3},
		"wrong snapshot index":           {segment: second, field: wal.AtSnapshotIndex, value: 1},
		"wrong snapshot term":            {segment: second, field: wal.AtSnapshotTerm, value: 2},
	} {
		t.Run(name, func(t *testing.T) {
			disk := cloneWithHeaderChange(t, original, change)

			_, err := wal.Open(disk, dataDir, options(tinySegment))

			requireCorruptError(t, err)
		})
	}
}

// After compaction, recovery starts from the summary in the oldest remaining header, and has no earlier segments to
// compare it with. Here the true summary has currentTerm 1, a last entry with index 6 and term 1, and no snapshot.
func TestImpossibleHeaderOfTheOldestSegmentIsCorruption(t *testing.T) {
	original, dir := newDirWithEntries(t, 8)
	mustInstall(t, dir, snapshotAt(entry{index: 7, term: 1}))
	require.NoError(t, dir.Close())
	mustOpen(t, cloneDisk(original), tinySegment) // The unchanged directory is valid.
	oldest := segmentFiles(original)[0]

	for name, change := range map[string]headerChange{
		"currentTerm out of range":         {segment: oldest, field: wal.AtTerm, value: 1 << 63},
		"currentTerm below the last term":  {segment: oldest, field: wal.AtTerm, value: 0},
		"vote too long":                    {segment: oldest, field: wal.AtVoteBytes, value: kibibyte},
		"last index out of range":          {segment: oldest, field: wal.AtLastIndex, value: 1 << 63},
		"last entry without an index":      {segment: oldest, field: wal.AtLastIndex, value: 0},
		"last index beyond the next entry": {segment: oldest, field: wal.AtLastIndex, value: 9},
		"last term above currentTerm":      {segment: oldest, field: wal.AtLastTerm, value: 2},
		"last entry without a term":        {segment: oldest, field: wal.AtLastTerm, value: 0},
		"snapshot beyond the last entry":   {segment: oldest, field: wal.AtSnapshotIndex, value: 8},
		"snapshot without a term":          {segment: oldest, field: wal.AtSnapshotIndex, value: 1},
		"snapshot without an index":        {segment: oldest, field: wal.AtSnapshotTerm, value: 1},
	} {
		t.Run(name, func(t *testing.T) {
			disk := cloneWithHeaderChange(t, original, change)

			_, err := wal.Open(disk, dataDir, options(tinySegment))

			requireCorruptError(t, err)
		})
	}
}
