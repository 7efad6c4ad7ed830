package wal_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file fuzzes the two ways in which the package reads untrusted bytes: it opens a data directory, and it
// receives a snapshot from a leader.

// FuzzOpen opens a write-ahead log whose files have any bytes, and checks that the log is either rejected or usable.
// The directory has up to two segments and a snapshot file. If reseal is set, the test first corrects the segments'
// numbers and checksums, because the fuzzer would rarely get past those checks.
func FuzzOpen(f *testing.F) {
	for _, w := range seedWorkloads() {
		addOpenSeeds(f, diskWithWorkload(f, w, tinySegment))
	}
	onlyIdentity := diskWithWorkload(f, newWorkload(), tinySegment)
	onlyIdentity.RemoveFile(wal.SegmentPath(dataDir, 1))

	f.Fuzz(func(t *testing.T, firstSequence byte, firstSegment, secondSegment, snapshotFile []byte, reseal bool) {
		disk := cloneDisk(onlyIdentity)
		segments := [][]byte{bytes.Clone(firstSegment), bytes.Clone(secondSegment)}
		if reseal {
			firstSequence = max(firstSequence, 1)
			wal.Reseal(uint64(firstSequence), segments...)
		}
		for k, segment := range segments {
			if len(segment) > 0 {
				disk.WriteFile(wal.SegmentPath(dataDir, uint64(firstSequence)+uint64(k)), segment)
			}
		}
		if len(snapshotFile) >= wal.HeaderBytes {
			// The file gets the name that matches its header.
			index := raft.Index(binary.LittleEndian.Uint64(snapshotFile[wal.AtMetaIndex:]))
			term := raft.Term(binary.LittleEndian.Uint64(snapshotFile[wal.AtMetaTerm:]))
			disk.WriteFile(snapshotPath(raft.Snapshot{Index: index, Term: term}), snapshotFile)
		}

		requireRejectedOrUsable(t, disk)
	})
}

func seedWorkloads() []*workload {
	empty := newWorkload()
	short := workloadOfLength(4)

	twoSegments := workloadOfLength(4)
	twoSegments.add(step{term: 3, entries: 1, entrySize: 250})

	withSnapshot := workloadOfLength(2)
	withSnapshot.add(step{
		term: 2, snapshot: snapshotAt(entry{index: 1, term: 1}), keepFrom: 1, entries: 1, entrySize: 10,
	})

	firstSegmentRemoved := newWorkload(
		step{term: 1, entries: 1, entrySize: 200},
		step{term: 1, entries: 1, entrySize: 200},
		step{term: 1, snapshot: snapshotAt(entry{index: 2, term: 1}), entries: 1, entrySize: 10},
	)
	atMaxTerm := newWorkload(step{term: raft.MaxTerm, entries: 1, entrySize: 10})
	atMaxIndex := newWorkload(
		step{term: 2, snapshot: snapshotAt(entry{index: raft.MaxIndex - 1, term: 2}), entries: 1, entrySize: 10},
	)
	return []*workload{empty, short, twoSegments, withSnapshot, firstSegmentRemoved, atMaxTerm, atMaxIndex}
}

// addOpenSeeds adds a disk's files to the corpus of FuzzOpen. The disk's oldest segment must be number 1 or 2.
func addOpenSeeds(f *testing.F, disk *simdisk.Disk) {
	segments := segmentFiles(disk)
	firstSequence := byte(1)
	if segments[0] != wal.SegmentPath(dataDir, 1) {
		firstSequence = 2
	}
	firstSegment := readFile(f, disk, segments[0])
	var secondSegment, snapshotFile []byte
	if len(segments) > 1 {
		secondSegment = readFile(f, disk, segments[1])
	}
	if snapshots := snapshotFiles(disk); len(snapshots) > 0 {
		snapshotFile = readFile(f, disk, snapshots[0])
	}
	for _, reseal := range []bool{true, false} {
		f.Add(firstSequence, firstSegment, secondSegment, snapshotFile, reseal)
	}
}

// FuzzOpenFrames opens a write-ahead log with any records but correct checksums, and checks that the log is either
// rejected or usable. Its segment has up to two frames, which arbitrary bytes follow. The directory also has a snapshot
// of entry 1, which a record may name.
func FuzzOpenFrames(f *testing.F) {
	snapshot := snapshotAt(entry{index: 1, term: 1})
	saves := workloadOfLength(5).saves
	for _, save := range saves {
		f.Add(wal.EncodePayload(save), []byte{}, []byte{})
	}
	f.Add(wal.EncodePayload(saves[0]), wal.EncodePayload(saves[1:]...), []byte{1, 2, 3})
	entryPayload := wal.EncodePayload(raft.Save{Term: 1, Entries: entries(entry{index: 1, term: 1, size: 5})})
	snapshotPayload := wal.EncodePayload(raft.Save{Term: 1, Snapshot: snapshot})
	f.Add(entryPayload, snapshotPayload, []byte{})

	original, dir := newDir(f, tinySegment)
	require.NoError(f, dir.Close())
	publishWithoutRecord(f, original, snapshot)

	f.Fuzz(func(t *testing.T, firstPayload, secondPayload, tail []byte) {
		segment := wal.RawSegment{
			Instance: dir.Identity().Instance,
			Size:     4 * kibibyte,
			Payloads: nonEmpty(firstPayload, secondPayload),
			Tail:     tail,
		}
		disk := cloneDisk(original)
		disk.WriteFile(wal.SegmentPath(dataDir, 1), segment.Encode())

		requireRejectedOrUsable(t, disk)
	})
}

func nonEmpty(parts ...[]byte) [][]byte {
	return slices.DeleteFunc(parts, func(part []byte) bool { return len(part) == 0 })
}

// requireRejectedOrUsable checks what must be true of any directory. Either Open rejects the directory without
// changing it, or Open returns a WAL that works. In both cases, Inspect agrees with Open.
func requireRejectedOrUsable(t *testing.T, disk *simdisk.Disk) {
	originalFiles := readDataFiles(t, disk)
	inspection, inspectErr := inspect(t, disk)
	require.Equal(t, originalFiles, readDataFiles(t, disk), "Inspect must not change any file")

	dir, err := wal.Open(disk, dataDir, options(tinySegment))
	if err != nil {
		requireCorruptOrFormatError(t, err)
		require.True(t, inspection.Corrupt != nil || inspectErr != nil, "Inspect missed what Open reports: %v", err)
		require.Equal(t, originalFiles, readDataFiles(t, disk), "a failed Open must not change any file")
		return
	}

	restored := dir.Log().Restored()
	require.NoError(t, inspectErr)
	requireSameState(t, restored, inspection.Restored)
	require.Equal(t, dir.Repaired(), inspection.Torn)

	// Open does not read the snapshot's data, so Load may still find corruption.
	var loadErr error
	if restored.Snapshot.Index != 0 {
		loadErr = dir.Snapshots().Load(restored.Snapshot, readAndDiscard)
	}
	if loadErr == nil {
		require.Nil(t, inspection.Corrupt)
	} else {
		requireCorruptOrFormatError(t, loadErr)
		require.NotNil(t, inspection.Corrupt, "Inspect missed what Load reports: %v", loadErr)
	}

	requireLaterSavesAreDurable(t, disk, restored)
}

// requireLaterSavesAreDurable continues a recovered WAL, with a crash after each Save. The WAL may reject a Save,
// for example because the term has reached its maximum. Exactly the accepted Saves must survive.
func requireLaterSavesAreDurable(t *testing.T, disk *simdisk.Disk, state raft.Restored) {
	const vote = "node2.0a0b"
	term := state.Term + 1
	first := entry{index: lastIndex(state) + 1, term: term, size: 100}
	second := entry{index: first.index + 1, term: term, size: 100}
	third := entry{index: second.index + 1, term: term, size: 200}

	dir := requireCrashRestores(t, disk, state)
	for _, save := range []raft.Save{
		{Term: term, VotedFor: vote, Entries: entries(first, second)}, // These entries fill a segment.
		{Term: term, VotedFor: vote, Entries: entries(third)},
		{Term: term + 1, TruncateFrom: third.index},
		{Term: term + 1, Snapshot: snapshotAt(second)},
	} {
		if save.Snapshot.Index != 0 {
			if err := writeSnapshot(dir, save.Snapshot); err != nil {
				continue // The snapshot's index or term is out of range.
			}
		}
		if err := dir.Log().Save(save); err == nil {
			state = applySave(state, save)
		}
		dir = requireCrashRestores(t, disk, state)
	}
}

// requireCrashRestores checks that a directory reopens after a crash with the wanted state, and needs no repair.
func requireCrashRestores(t *testing.T, disk *simdisk.Disk, want raft.Restored) *wal.Dir {
	t.Helper()
	dir, restored := crashAndReopen(t, disk, tinySegment)
	require.Nil(t, dir.Repaired())
	requireSameState(t, want, restored)
	return dir
}

// readDataFiles returns the contents of all segments and snapshot files, by path.
func readDataFiles(t *testing.T, disk *simdisk.Disk) map[string]string {
	files := map[string]string{}
	for _, name := range slices.Concat(segmentFiles(disk), snapshotFiles(disk)) {
		files[name] = string(readFile(t, disk, name))
	}
	return files
}

// FuzzReceivedBytes receives any bytes as a snapshot file, and checks that an accepted file is the one that the server
// itself would write.
func FuzzReceivedBytes(f *testing.F) {
	valid := encodeSnapshot(f, sampleSnapshot, dataFor(sampleSnapshot))
	f.Add(valid, uint16(32*kibibyte))
	f.Add(valid[:len(valid)-1], uint16(100))

	f.Fuzz(func(t *testing.T, file []byte, chunkSizeMinusOne uint16) {
		snapshot, data, err := receiveAndInstall(t, transfer{file: file, chunkSize: int(chunkSizeMinusOne) + 1})

		if err == nil {
			require.Equal(t, encodeSnapshot(t, snapshot, data), file)
		}
	})
}

// FuzzReceived receives a snapshot file with any contents but correct checksums, and checks that exactly the valid
// files are accepted. A file with bytes after its trailer is not valid.
func FuzzReceived(f *testing.F) {
	const index, term, configIndex uint64 = 7, 3, 2
	config := sampleSnapshot.Configuration.Encode()
	f.Add(index, term, configIndex, config, []byte("one"), []byte("two"), []byte{})
	f.Add(index, term, configIndex, config, []byte{}, []byte{}, []byte{})

	f.Fuzz(func(t *testing.T, index, term, configIndex uint64, config, firstBlock, secondBlock, tail []byte) {
		meta := raft.Snapshot{
			Index:              raft.Index(index),
			Term:               raft.Term(term),
			ConfigurationIndex: raft.Index(configIndex),
		}
		blocks := nonEmpty(config, firstBlock, secondBlock)
		var wantData []byte
		if len(blocks) > 0 {
			wantData = slices.Concat(blocks[1:]...)
		}
		file := wal.RawSnapshot{Meta: meta, Blocks: blocks, DataBytes: len(wantData)}.Encode()
		file = append(file, tail...)

		snapshot, data, err := receiveAndInstall(t, transfer{file: file, chunkSize: 300})

		if !isValidSnapshot(meta, blocks) || len(tail) > 0 {
			require.Error(t, err)
			return
		}
		require.NoError(t, err)
		require.Equal(t, meta.Index, snapshot.Index)
		require.Equal(t, string(wantData), string(data))
	})
}

// isValidSnapshot restates the rules for a snapshot file, independently of the code that reads such files.
func isValidSnapshot(meta raft.Snapshot, blocks [][]byte) bool {
	tooLong := func(block []byte) bool { return len(block) > 64*kibibyte }
	if len(blocks) == 0 || slices.ContainsFunc(blocks, tooLong) {
		return false
	}
	if _, err := raft.DecodeConfiguration(blocks[0]); err != nil {
		return false
	}
	validIndex := meta.Index >= 1 && meta.Index <= raft.MaxIndex
	validTerm := meta.Term >= 1 && meta.Term <= raft.MaxTerm
	return validIndex && validTerm && meta.ConfigurationIndex <= meta.Index
}

// receiveAndInstall receives a file into a new directory, and returns the result. It checks that a rejected file
// leaves nothing behind, and that an accepted file can be installed and then survives a crash.
func receiveAndInstall(t *testing.T, sent transfer) (raft.Snapshot, snapshotData, error) {
	disk, dir := newDir(t, tinySegment)
	require.NoError(t, dir.Snapshots().Receive(0, nil)) // This begins the transfer even if the file is empty.

	snapshot, data, err := receiveSnapshot(dir, sent)
	if err != nil {
		require.Empty(t, snapshotFiles(disk))
		return raft.Snapshot{}, nil, err
	}

	mustSave(t, dir, raft.Save{Term: snapshot.Term, Snapshot: snapshot})
	dir, restored := crashAndReopen(t, disk, tinySegment)
	require.True(t, sameSnapshot(snapshot, restored.Snapshot), "installed %v, restored %v", snapshot, restored.Snapshot)
	require.Equal(t, data, mustLoad(t, dir, snapshot))
	return snapshot, data, nil
}
