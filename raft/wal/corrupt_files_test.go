package wal_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file tests that a server reports corruption at startup if a file is missing, has the wrong size, or does
// not belong with the other files.

func TestTruncatedOrExtendedFileIsCorruption(t *testing.T) {
	t.Parallel()
	for _, disk := range []*simdisk.Disk{
		diskWithWorkload(t, workloadOfLength(15), tinySegment),
		diskWithSnapshot(t, sampleSnapshot, dataFor(sampleSnapshot)),
	} {
		for _, name := range slices.Concat(segmentFiles(disk), snapshotFiles(disk)) {
			intact := readFile(t, disk, name)

			for size := 0; size < len(intact); size += stride() {
				disk.WriteFile(name, intact[:size])
				_, _, err := restartAndLoad(disk)
				requireCorruptFile(t, err, name, "%s truncated to %d bytes", name, size)
			}

			disk.WriteFile(name, append(intact, 0))
			_, _, err := restartAndLoad(disk)
			requireCorruptFile(t, err, name, "%s extended by one byte", name)

			disk.WriteFile(name, intact)
		}
	}
}

func TestMissingSegmentIsCorruption(t *testing.T) {
	uncompacted := diskWithWorkload(t, workloadOfLength(24), tinySegment)
	compacted, dir := newDirWithEntries(t, 20)
	mustInstall(t, dir, snapshotAt(entry{index: 11, term: 1}))
	require.NoError(t, dir.Close()) // Close removes the obsolete segments, so every remaining segment is needed.
	compacted.Crash(simdisk.LoseUnsynced)

	for name, original := range map[string]*simdisk.Disk{"uncompacted": uncompacted, "compacted": compacted} {
		segments := segmentFiles(original)
		require.GreaterOrEqual(t, len(segments), 3, "the test needs a first, a middle and a newest segment")

		t.Run(name+", one segment", func(t *testing.T) {
			for _, segment := range segments {
				disk := cloneDisk(original)
				disk.RemoveFile(segment)

				_, _, err := restartAndLoad(disk)

				requireCorruptFile(t, err, segment, "without %s", segment)
			}
		})
		t.Run(name+", all segments", func(t *testing.T) {
			disk := cloneDisk(original)
			for _, segment := range segments {
				disk.RemoveFile(segment)
			}

			_, err := wal.Open(disk, dataDir, options(tinySegment))

			requireCorruptError(t, err)
		})
	}
}

func TestMissingSegmentIsCorruptionEvenIfItWasEmpty(t *testing.T) {
	// An entry of this size leaves no room for an idle frame, so MarkIdle rolls to a segment that stays empty.
	w := newWorkload(step{term: 1, entries: 1, entrySize: 228})
	disk, dir := newDir(t, tinySegment)
	mustSave(t, dir, w.saves...)
	require.NoError(t, dir.Log().MarkIdle())
	disk.Crash(simdisk.LoseUnsynced)
	require.Len(t, segmentFiles(disk), 2)
	emptySegment := newestSegment(disk)
	disk.RemoveFile(emptySegment)

	_, _, err := restartAndLoad(disk)

	requireCorruptFile(t, err, emptySegment)
}

func TestDirectoryWithoutItsIdentityOrItsOnlySegmentIsCorrupt(t *testing.T) {
	for _, name := range []string{identityPath, wal.SegmentPath(dataDir, 1)} {
		disk := diskWithWorkload(t, workloadOfLength(3), tinySegment)
		disk.RemoveFile(name)

		_, _, err := restartAndLoad(disk)

		requireCorruptFile(t, err, name, "without %s", name)
	}
}

func TestDirectoryWithOnlyASnapshotIsCorrupt(t *testing.T) {
	disk := newDisk()
	publishWithoutRecord(t, disk, sampleSnapshot)

	_, _, err := restartAndLoad(disk)

	requireCorruptFile(t, err, identityPath)
}

func TestReplacedSegmentIsCorruption(t *testing.T) {
	w := workloadOfLength(24)
	original := diskWithWorkload(t, w, tinySegment)
	segments := segmentFiles(original)

	// The other node has written the same Saves under a different instance ID.
	otherNode := newDisk()
	opt := options(tinySegment)
	opt.Random = strings.NewReader(strings.Repeat("other node", 1000))
	otherDir, err := wal.Open(otherNode, dataDir, opt)
	require.NoError(t, err)
	mustSave(t, otherDir, w.saves...)

	// The backup is the original directory as it was just after its first roll.
	backup, backupDir := newDir(t, tinySegment)
	for k := 0; len(segmentFiles(backup)) < 2; k++ {
		mustSave(t, backupDir, w.saves[k])
	}

	for name, tc := range map[string]struct {
		replace string
		with    []byte
		want    string
	}{
		"first segment from another node": {
			replace: segments[0], with: readFile(t, otherNode, segments[0]), want: "belongs to instance",
		},
		"second segment from another node": {
			replace: segments[1], with: readFile(t, otherNode, segments[1]), want: "belongs to instance",
		},
		"second segment in place of the third": {
			replace: segments[2], with: readFile(t, original, segments[1]), want: "but is named as segment 3",
		},
		"second segment from a backup": {
			replace: segments[1], with: readFile(t, backup, segments[1]), want: "the next segment was created after",
		},
	} {
		t.Run(name, func(t *testing.T) {
			disk := cloneDisk(original)
			disk.WriteFile(tc.replace, tc.with)

			_, err := wal.Open(disk, dataDir, options(tinySegment))

			corrupt := requireCorruptError(t, err)
			require.Contains(t, corrupt.What, tc.want)
		})
	}
}

func TestMissingSnapshotIsCorruptionEvenIfOtherSnapshotsExist(t *testing.T) {
	older := snapshotAt(entry{index: 3, term: 1})
	current := snapshotAt(entry{index: 6, term: 1})
	newer := snapshotAt(entry{index: 8, term: 1})
	disk, dir := newDirWithEntries(t, 9)
	mustInstall(t, dir, older)
	mustInstall(t, dir, current)
	disk.Crash(simdisk.LoseUnsynced)

	disk.RemoveFile(snapshotPath(current))
	_, _, err := restartAndLoad(disk)
	requireCorruptFile(t, err, snapshotPath(current), "a lost snapshot must not pass for an empty store")

	publishWithoutRecord(t, disk, older)
	_, _, err = restartAndLoad(disk)
	requireCorruptFile(t, err, snapshotPath(current), "an older snapshot must not replace the lost snapshot")

	publishWithoutRecord(t, disk, newer)
	_, _, err = restartAndLoad(disk)
	requireCorruptFile(t, err, snapshotPath(current), "a newer snapshot must not replace the lost snapshot")
}

func TestPublishedSnapshotThatContradictsTheWALIsCorruption(t *testing.T) {
	const currentTerm = 3
	current := snapshotAt(entry{index: 7, term: currentTerm})
	for name, published := range map[string]raft.Snapshot{
		"term above currentTerm":                 snapshotAt(entry{index: 9, term: currentTerm + 1}),
		"term below the current snapshot's term": snapshotAt(entry{index: 9, term: current.Term - 1}),
	} {
		t.Run(name, func(t *testing.T) {
			disk := diskWithSnapshot(t, current, dataFor(current))
			publishWithoutRecord(t, disk, published)

			_, _, err := restartAndLoad(disk)

			requireCorruptFile(t, err, snapshotPath(published))
		})
	}
}

// snapshotParts holds the parts of a snapshot file, in the order in which they are stored.
type snapshotParts struct {
	header, configuration, block1, block2, laterBlocks, trailer []byte
}

// splitSnapshot encodes a snapshot whose data fills at least two blocks, and splits the file into its parts.
func splitSnapshot(t *testing.T, snapshot raft.Snapshot, data snapshotData) snapshotParts {
	file := bytes.NewBuffer(encodeSnapshot(t, snapshot, data))
	return snapshotParts{
		header:        file.Next(wal.HeaderBytes),
		configuration: file.Next(wal.BlockHeaderBytes + len(snapshot.Configuration.Encode())),
		block1:        file.Next(wal.BlockHeaderBytes + wal.MaxBlockBytes),
		block2:        file.Next(wal.BlockHeaderBytes + wal.MaxBlockBytes),
		laterBlocks:   file.Next(file.Len() - wal.TrailerBytes),
		trailer:       file.Bytes(),
	}
}

func (p snapshotParts) join() []byte {
	return slices.Concat(p.header, p.configuration, p.block1, p.block2, p.laterBlocks, p.trailer)
}

// Every part of these files is intact by itself, but some part is missing, has moved, or comes from another file.
func TestMisplacedPartOfASnapshotIsCorruption(t *testing.T) {
	snapshot := snapshotAt(entry{index: 7, term: 3})
	data := dataOfSize(3*wal.MaxBlockBytes + 5)
	shiftedData := append(slices.Clone(data[1:]), 9)
	original := diskWithSnapshot(t, snapshot, data)
	intact := splitSnapshot(t, snapshot, data)
	otherData := splitSnapshot(t, snapshot, shiftedData)
	otherIndex := splitSnapshot(t, snapshotAt(entry{index: 8, term: 3}), data)

	for name, change := range map[string]func(*snapshotParts){
		"blocks swapped":           func(p *snapshotParts) { p.block1, p.block2 = p.block2, p.block1 },
		"block omitted":            func(p *snapshotParts) { p.block2 = nil },
		"block repeated":           func(p *snapshotParts) { p.block1 = slices.Concat(p.block1, p.block1) },
		"last blocks omitted":      func(p *snapshotParts) { p.laterBlocks = nil },
		"block of other data":      func(p *snapshotParts) { p.block2 = otherData.block2 },
		"trailer of other data":    func(p *snapshotParts) { p.trailer = otherData.trailer },
		"file of another snapshot": func(p *snapshotParts) { *p = otherIndex },
		"body of another snapshot": func(p *snapshotParts) {
			*p = otherIndex
			p.header = intact.header
		},
	} {
		t.Run(name, func(t *testing.T) {
			parts := intact
			change(&parts)
			disk := cloneDisk(original)
			disk.WriteFile(snapshotPath(snapshot), parts.join())

			_, _, err := restartAndLoad(disk)

			requireCorruptFile(t, err, snapshotPath(snapshot))
		})
	}
}
