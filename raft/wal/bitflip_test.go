package wal_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file flips single bits in a data directory. A server must detect the corruption at startup, with one
// exception: a flipped bit in or after the newest frame looks like a torn write, unless evidence on the disk proves
// that the frame was synced.

const bitsPerByte = 8

// flipBit flips the bit with the given number, counted from the start of the file. A second call restores the bit.
func flipBit(disk *simdisk.Disk, name string, bit int) {
	disk.Corrupt(name, int64(bit/bitsPerByte), 1<<(bit%bitsPerByte))
}

// toleratedFlip describes a restart that succeeded despite a flipped bit.
type toleratedFlip struct {
	offset   int // the offset of the byte with the flipped bit
	repair   *wal.Repair
	restored raft.Restored
}

// restartWithEachBitFlipped flips each bit of a file in turn, and returns the flips after which a restart succeeds.
// Every other restart must report the file as corrupt, and must leave the file unchanged.
func restartWithEachBitFlipped(t *testing.T, original *simdisk.Disk, name string) []toleratedFlip {
	t.Helper()
	var tolerated []toleratedFlip
	intact := readFile(t, original, name)
	disk := cloneDisk(original)
	for bit := 0; bit < bitsPerByte*len(intact); bit += stride() {
		flipBit(disk, name, bit)

		dir, restored, err := restartAndLoad(disk)

		if err == nil {
			flip := toleratedFlip{offset: bit / bitsPerByte, repair: dir.Repaired(), restored: restored}
			tolerated = append(tolerated, flip)
			disk = cloneDisk(original) // Recovery may have changed the file.
			continue
		}
		requireCorruptFile(t, err, name, "bit %d of %s", bit, name)
		flipBit(disk, name, bit)
		require.Equal(t, intact, readFile(t, disk, name), "recovery must not change the corrupt file %s", name)
	}
	return tolerated
}

// requireNoneTolerated reports only the first tolerated flip, because one missing check lets hundreds through.
func requireNoneTolerated(t *testing.T, tolerated []toleratedFlip, name string) {
	t.Helper()
	if len(tolerated) > 0 {
		t.Fatalf("%d flipped bits in %s went undetected, the first at offset %d", len(tolerated), name, tolerated[0].offset)
	}
}

func TestFlippedBitInAnOlderSegmentIsCorruption(t *testing.T) {
	t.Parallel()
	disk := diskWithWorkload(t, workloadOfLength(15), tinySegment)
	segments := segmentFiles(disk)
	require.GreaterOrEqual(t, len(segments), 3, "the test needs a first, a middle and a newest segment")

	for _, segment := range segments[:len(segments)-1] {
		tolerated := restartWithEachBitFlipped(t, disk, segment)

		requireNoneTolerated(t, tolerated, segment)
	}
}

func TestFlippedBitIsTakenForATornWriteOnlyFromTheNewestFrameOn(t *testing.T) {
	t.Parallel()
	const saves = 15
	w := workloadOfLength(saves)
	disk := diskWithWorkload(t, w, tinySegment)
	segment := newestSegment(disk)
	frameEnd := usedBytes(t, disk, segment)
	frameStart := frameEnd - frameBytes(w.saves[saves-1])
	require.Greater(t, frameStart, wal.HeaderBytes, "the test needs an older frame in the newest segment")

	tolerated := restartWithEachBitFlipped(t, disk, segment)

	// A flip in the newest frame loses the last Save. A flip in the zeros after that frame loses nothing.
	var flipsInFrame, flipsInZeros int
	for _, flip := range tolerated {
		require.GreaterOrEqual(t, flip.offset, frameStart)
		require.NotNil(t, flip.repair)
		if flip.offset < frameEnd {
			requireSameState(t, w.stateAfter[saves-1], flip.restored)
			flipsInFrame++
		} else {
			requireSameState(t, w.finalState(), flip.restored)
			flipsInZeros++
		}
	}

	// Every flip in these two ranges is tolerated. The counts are exact unless the stride skips bits.
	rounding := float64(stride() - 1)
	require.InDelta(t, bitsPerByte*(frameEnd-frameStart)/stride(), flipsInFrame, rounding)
	require.InDelta(t, bitsPerByte*(tinySegment-frameEnd)/stride(), flipsInZeros, rounding)
}

// After MarkIdle, the newest frame is an idle frame. Recovery may erase that frame, but it holds no Save.
func TestFlippedBitCannotSilentlyLoseASaveAfterMarkIdle(t *testing.T) {
	t.Parallel()
	w := workloadOfLength(15)
	disk := diskWithWorkload(t, w, tinySegment)
	dir := mustOpen(t, disk, tinySegment)
	require.NoError(t, dir.Log().MarkIdle())
	disk.Crash(simdisk.LoseUnsynced)

	tolerated := restartWithEachBitFlipped(t, disk, newestSegment(disk))

	for _, flip := range tolerated {
		requireSameState(t, w.finalState(), flip.restored)
	}
}

// Here the newest frame holds a snapshot's record. The WAL removes segments only after it has synced that record,
// so the absence of the first segment is evidence for the frame.
func TestFlippedBitRightAfterCompactionIsCorruption(t *testing.T) {
	t.Parallel()
	disk, dir := newDirWithEntries(t, 8)
	mustInstall(t, dir, snapshotAt(entry{index: 7, term: 1}))
	disk.Crash(simdisk.LoseUnsynced)
	require.NotContains(t, segmentFiles(disk), wal.SegmentPath(dataDir, 1))
	segment := newestSegment(disk)
	usedBits := bitsPerByte * usedBytes(t, disk, segment)

	for bit := 0; bit < usedBits; bit += stride() {
		flipBit(disk, segment, bit)

		_, err := wal.Open(disk, dataDir, options(tinySegment))

		requireCorruptError(t, err, "bit %d", bit)
		flipBit(disk, segment, bit)
	}
	mustOpen(t, disk, tinySegment) // With all bits restored, the directory is valid.
}

// The WAL writes an idle frame before it publishes a snapshot. Without that evidence, recovery would erase corrupt
// entries as a torn write, and would take the server's own snapshot for a leader's snapshot that replaces the log.
func TestFlippedBitInEntriesIsCorruptionOnceASnapshotIsPublished(t *testing.T) {
	disk, dir := newDir(t, largeSegment)
	log := entries(
		entry{index: 1, term: 1, size: 50},
		entry{index: 2, term: 1, size: 50},
		entry{index: 3, term: 1, size: 50},
	)
	mustSave(t, dir, raft.Save{Term: 1, Entries: log})
	segment := newestSegment(disk)
	insideLastEntry := usedBytes(t, disk, segment) - 10

	// The installation writes the idle frame and publishes the snapshot, but fails to write the snapshot's record.
	const writesBeforeRecord = 1
	snapshot := snapshotAt(entry{index: 2, term: 1})
	require.NoError(t, writeSnapshot(dir, snapshot))
	disk.FailLater(simdisk.OpWrite, writesBeforeRecord, errInjected)
	err := dir.Log().Save(raft.Save{Term: 1, Snapshot: snapshot})
	require.ErrorIs(t, err, errInjected)
	disk.Crash(simdisk.LoseUnsynced)
	withoutFlip := mustOpen(t, cloneDisk(disk), largeSegment).Log().Restored()
	require.Equal(t, raft.Restored{Term: 1, Snapshot: snapshot, Entries: log}, withoutFlip)

	corruptByte(disk, segment, insideLastEntry)
	_, _, err = restartAndLoad(disk)

	requireCorruptFile(t, err, segment)
}

func TestFlippedBitDeepInALargeValueIsCorruption(t *testing.T) {
	const valueSize = 20_000
	w := newWorkload(
		step{term: 1, entries: 1, entrySize: valueSize},
		step{term: 1, entries: 1, entrySize: 10}, // This Save leaves evidence for the large frame.
	)
	disk := diskWithWorkload(t, w, tinySegment)
	segment := segmentFiles(disk)[1] // The large frame did not fit into the first segment.
	corruptByte(disk, segment, wal.HeaderBytes+valueSize*3/4)

	_, _, err := restartAndLoad(disk)

	requireCorruptFile(t, err, segment)
}

func TestFlippedBitInASnapshotIsCorruption(t *testing.T) {
	t.Parallel()
	disk := diskWithSnapshot(t, sampleSnapshot, dataFor(sampleSnapshot))

	tolerated := restartWithEachBitFlipped(t, disk, snapshotPath(sampleSnapshot))

	requireNoneTolerated(t, tolerated, snapshotPath(sampleSnapshot))
}

func TestFlippedBitInTheIdentityIsRejected(t *testing.T) {
	disk := diskWithWorkload(t, workloadOfLength(3), tinySegment)

	for bit := range bitsPerByte * len(readFile(t, disk, identityPath)) {
		flipBit(disk, identityPath, bit)

		_, _, err := restartAndLoad(disk)

		requireCorruptOrFormatError(t, err) // The flip may change the format number.
		flipBit(disk, identityPath, bit)
	}
}
