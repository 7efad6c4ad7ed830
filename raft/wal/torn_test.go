package wal_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file tests recovery from a torn write, which is a frame that a crash left incomplete before it was synced.
// Recovery must keep an unsynced frame if all of it survived, and must erase the frame otherwise.

// multiSectorEntrySize makes a frame of three entries span seven or eight disk sectors.
const multiSectorEntrySize = 1130

// unsyncedFrame describes a frame that was written but not synced.
type unsyncedFrame struct {
	save         raft.Save
	segment      string
	start, end   int           // the frame's offsets in the segment
	stateWithout raft.Restored // the state if the frame is lost
	stateWith    raft.Restored // the state if the frame survives
}

// diskWithUnsyncedFrame returns a disk on which an unsynced frame follows a few synced frames. The unsynced frame
// begins a new term, and replaces the whole log with three entries of the given size.
func diskWithUnsyncedFrame(t *testing.T, entrySize int) (*simdisk.Disk, unsyncedFrame) {
	t.Helper()
	const synced = 3
	w := workloadOfLength(synced)
	w.add(step{term: 4, truncateFrom: 1, entries: 3, entrySize: entrySize})
	disk, dir := newDir(t, largeSegment)
	segment := newestSegment(disk)

	mustSave(t, dir, w.saves[:synced]...)
	start := usedBytes(t, disk, segment)
	require.NoError(t, dir.Log().Write(w.saves[synced]))

	return disk, unsyncedFrame{
		save:         w.saves[synced],
		segment:      segment,
		start:        start,
		end:          usedBytes(t, disk, segment),
		stateWithout: w.stateAfter[synced],
		stateWith:    w.finalState(),
	}
}

// requireRecoveryKeeps checks that recovery restores the frame and repairs nothing, even after a second crash.
func requireRecoveryKeeps(t *testing.T, disk *simdisk.Disk, frame unsyncedFrame) {
	t.Helper()
	dir := mustOpen(t, disk, largeSegment)
	requireSameState(t, frame.stateWith, dir.Log().Restored())
	require.Nil(t, dir.Repaired())

	dir, restored := crashAndReopen(t, disk, largeSegment)
	requireSameState(t, frame.stateWith, restored)
	require.Nil(t, dir.Repaired())
}

// requireRecoveryErases checks that recovery erases whatever survived of the frame, and reports the repair.
func requireRecoveryErases(t *testing.T, disk *simdisk.Disk, frame unsyncedFrame) {
	t.Helper()
	var wantRepair *wal.Repair
	if tornBytes := usedBytes(t, disk, frame.segment) - frame.start; tornBytes > 0 {
		wantRepair = &wal.Repair{File: frame.segment, Offset: int64(frame.start), Bytes: int64(tornBytes)}
	}

	dir := mustOpen(t, disk, largeSegment)
	requireSameState(t, frame.stateWithout, dir.Log().Restored())
	require.Equal(t, wantRepair, dir.Repaired())

	// The repair is durable as soon as Open returns.
	disk.Crash(simdisk.LoseUnsynced)
	require.LessOrEqual(t, usedBytes(t, disk, frame.segment), frame.start, "bytes of the torn frame remain")
	dir = mustOpen(t, disk, largeSegment)
	requireSameState(t, frame.stateWithout, dir.Log().Restored())
	require.Nil(t, dir.Repaired())

	// The server can repeat the lost Save.
	mustSave(t, dir, frame.save)
	require.NoError(t, dir.Close())
	dir = mustOpen(t, disk, largeSegment)
	requireSameState(t, frame.stateWith, dir.Log().Restored())
}

func TestEveryPrefixOfATornFrameIsRepaired(t *testing.T) {
	t.Parallel()
	const entrySize = 300
	original, frame := diskWithUnsyncedFrame(t, entrySize)
	allBytes := frame.end - frame.start

	for keptBytes := 0; keptBytes <= allBytes; keptBytes++ {
		// KeepPrefix draws one random number, which is the length of the surviving prefix.
		disk := original.Clone(&scriptedRand{numbers: []int{keptBytes}})
		disk.Crash(simdisk.KeepPrefix)

		if keptBytes == allBytes {
			requireRecoveryKeeps(t, disk, frame)
		} else {
			requireRecoveryErases(t, disk, frame)
		}
	}
}

func TestEverySubsetOfATornFramesSectorsIsRepaired(t *testing.T) {
	t.Parallel()
	original, frame := diskWithUnsyncedFrame(t, multiSectorEntrySize)
	firstSector := frame.start / simdisk.SectorBytes
	lastSector := (frame.end - 1) / simdisk.SectorBytes
	sectors := lastSector - firstSector + 1
	require.Contains(t, []int{7, 8}, sectors, "the frame must have many subsets of sectors, but few enough to try all")
	allSectors := (1 << sectors) - 1

	for subset := 0; subset <= allSectors; subset++ {
		// KeepSectors draws one random number for each sector, and keeps the sector if the number is 1.
		keep := make([]int, sectors)
		for k := range keep {
			keep[k] = (subset >> k) & 1
		}
		disk := original.Clone(&scriptedRand{numbers: keep})
		disk.Crash(simdisk.KeepSectors)

		if subset == allSectors {
			requireRecoveryKeeps(t, disk, frame)
		} else {
			requireRecoveryErases(t, disk, frame)
		}
	}
}

// A client may store a value that contains WAL frames. If the frame around that value is torn, recovery must not
// take the frames in the value for later frames, and report corruption. The segment's salt tells them apart.
func TestValueThatLooksLikeAFrameIsNoEvidence(t *testing.T) {
	const (
		synced        = 3
		copiedBytes   = 200 // This is enough for all the frames of the other WAL.
		offsetInValue = 700 // This is beyond the sector that the crash loses.
	)
	w := workloadOfLength(synced)
	otherDisk := diskWithWorkload(t, w, largeSegment)
	foreignFrames := readFile(t, otherDisk, newestSegment(otherDisk))[wal.HeaderBytes:]
	w.add(step{term: 4, entries: 1, entrySize: 2000})
	tornSave := w.saves[synced]
	copy(tornSave.Entries[0].Data[offsetInValue:], foreignFrames[:copiedBytes])

	const lose, keep = 0, 1
	disk := simdisk.New(&scriptedRand{numbers: []int{lose, keep, keep, keep, keep, keep}})
	differentSalt := options(largeSegment)
	differentSalt.Random = strings.NewReader(strings.Repeat("salt", 100))
	dir, err := wal.Open(disk, dataDir, differentSalt)
	require.NoError(t, err)
	mustSave(t, dir, w.saves[:synced]...)
	require.NoError(t, dir.Log().Write(tornSave))

	disk.Crash(simdisk.KeepSectors)
	dir = mustOpen(t, disk, largeSegment)

	require.NotNil(t, dir.Repaired())
	requireSameState(t, w.stateAfter[synced], dir.Log().Restored())
}

// A killed process leaves its unsynced frame in the page cache. The next process reads the frame and acts on it,
// so a later power failure must not lose the frame.
func TestFrameOfAKilledProcessIsSyncedBeforeItIsRestored(t *testing.T) {
	disk, frame := diskWithUnsyncedFrame(t, multiSectorEntrySize)

	disk.Crash(simdisk.KillProcess)
	afterKill := mustOpen(t, disk, largeSegment).Log().Restored()
	_, afterPowerFailure := crashAndReopen(t, disk, largeSegment)

	requireSameState(t, frame.stateWith, afterKill)
	requireSameState(t, frame.stateWith, afterPowerFailure)
}
