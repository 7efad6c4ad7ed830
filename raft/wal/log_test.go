package wal_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file tests the WAL's write path: what a Log stores, when the data becomes durable, and how a Log fails.

// opsPerFrame is the number of disk operations that a durable frame costs: one write and one sync.
const opsPerFrame = 2

func TestLogOfSeveralSegmentsIsRestored(t *testing.T) {
	const savesPerReopen = 7
	t.Chdir(t.TempDir())
	for name, fsys := range map[string]wal.FS{"simulated disk": newDisk(), "real disk": wal.OS{}} {
		t.Run(name, func(t *testing.T) {
			w := workloadOfLength(60)
			dir := mustOpen(t, fsys, tinySegment)
			requireSameState(t, raft.Restored{}, dir.Log().Restored())

			for k, save := range w.saves {
				mustSave(t, dir, save)

				if k%savesPerReopen == 0 {
					require.NoError(t, dir.Close())
					dir = mustOpen(t, fsys, tinySegment)
					require.Nil(t, dir.Repaired())
					requireSameState(t, w.stateAfter[k+1], dir.Log().Restored())
				}
			}
			require.NoError(t, dir.Close())
		})
	}
}

func TestEntriesOfEveryKindAreRestored(t *testing.T) {
	configuration := raft.Configuration{Members: []raft.Member{{ID: "node1.0", Role: raft.Voter}}}
	log := []raft.Entry{
		{Index: 1, Term: 1, Kind: raft.EntryNoop},
		{Index: 2, Term: 2, Kind: raft.EntryConfiguration, Data: configuration.Encode()},
		{Index: 3, Term: 2, Kind: raft.EntryCommand},
	}
	disk, dir := newDir(t, largeSegment)
	mustSave(t, dir, raft.Save{Term: 3, VotedFor: "node1.0", Entries: log})

	_, restored := crashAndReopen(t, disk, largeSegment)

	require.Equal(t, raft.Restored{Term: 3, VotedFor: "node1.0", Entries: log}, restored)
}

// A new server saves its initial configuration, and then starts from Restored without reopening the directory.
func TestRestoredIncludesTheSavesSinceOpen(t *testing.T) {
	_, dir := newDir(t, largeSegment)
	bootstrap := raft.Bootstrap(raft.Member{ID: "a"}, raft.Member{ID: "b"})
	mustSave(t, dir, bootstrap)

	restored := dir.Log().Restored()

	require.Equal(t, raft.Restored{Term: bootstrap.Term, Entries: bootstrap.Entries}, restored)
}

func TestSecondBootstrapIsNamed(t *testing.T) {
	path := t.TempDir()
	bootstrap := raft.Bootstrap(raft.Member{ID: "a"})
	first, err := wal.Open(wal.OS{}, path, wal.Options{Node: "a"})
	require.NoError(t, err)
	require.Zero(t, first.Log().SavedTerm())
	require.NoError(t, first.Log().Save(bootstrap, raft.Save{Term: 2}))
	require.NoError(t, first.Close())
	second, err := wal.Open(wal.OS{}, path, wal.Options{Node: "a"})
	require.NoError(t, err)
	defer second.Close()

	err = second.Log().Save(bootstrap)

	require.ErrorContains(t, err, "raft.Bootstrap belongs to the cluster's first start")
	require.EqualValues(t, 2, second.Log().SavedTerm())
}

func TestRestoredPanicsIfCalledTwice(t *testing.T) {
	_, dir := newDir(t, largeSegment)
	dir.Log().Restored()

	require.Panics(t, func() { dir.Log().Restored() })
}

func TestSeveralSavesTakeOneWriteAndOneSync(t *testing.T) {
	w := workloadOfLength(5)
	disk, dir := newDir(t, largeSegment)
	opsBefore := disk.Ops()

	require.NoError(t, dir.Log().Write(w.saves...))
	require.NoError(t, dir.Log().Sync())

	require.Equal(t, opsPerFrame, disk.Ops()-opsBefore)
	_, restored := crashAndReopen(t, disk, largeSegment)
	requireSameState(t, w.finalState(), restored)
}

func TestWriteSyncsThePreviousFrame(t *testing.T) {
	w := workloadOfLength(4)
	disk, dir := newDir(t, largeSegment)
	for _, save := range w.saves[:3] {
		require.NoError(t, dir.Log().Write(save))
	}
	disk.FailNext(simdisk.OpSync, errInjected)

	err := dir.Log().Write(w.saves[3])

	// The fourth Write failed to sync the third frame. The earlier Writes synced the first two frames.
	require.ErrorIs(t, err, errInjected)
	_, restored := crashAndReopen(t, disk, largeSegment)
	requireSameState(t, w.stateAfter[2], restored)
}

func TestOversizedFrameGetsItsOwnSegment(t *testing.T) {
	oversized := step{term: 5, entries: 3, entrySize: 10_000}
	w := workloadOfLength(3)
	w.add(oversized)
	w.add(step{term: 5, entries: 1, entrySize: 10})

	disk := diskWithWorkload(t, w, tinySegment)
	dir := mustOpen(t, disk, tinySegment)

	requireSameState(t, w.finalState(), dir.Log().Restored())
	segments := segmentFiles(disk)
	require.Len(t, segments, 3, "the frames before and after the oversized frame must be in other segments")
	require.Greater(t, len(readFile(t, disk, segments[1])), oversized.entries*oversized.entrySize)
}

// Over this range of entry sizes, a frame goes from leaving ample room in a tiny segment to not fitting at all.
const roomyEntrySize, overflowingEntrySize = 150, 300

func TestSavesAreRestoredHoweverFullTheSegmentIs(t *testing.T) {
	for size := roomyEntrySize; size < overflowingEntrySize; size++ {
		w := newWorkload(step{term: 1, entries: 1, entrySize: size}, step{term: 1, entries: 1, entrySize: 1})
		disk := diskWithWorkload(t, w, tinySegment)

		dir := mustOpen(t, disk, tinySegment)

		requireSameState(t, w.finalState(), dir.Log().Restored())
	}
}

// MarkIdle leaves evidence that the newest frame was synced, so that recovery can tell corruption from a torn write.
// If an idle frame does not fit, MarkIdle rolls, and the next segment's header is the evidence.
func TestMarkIdleLeavesEvidenceHoweverFullTheSegmentIs(t *testing.T) {
	const insideFirstPayload = wal.HeaderBytes + wal.FrameHeaderBytes + 5
	for size := roomyEntrySize; size < overflowingEntrySize; size++ {
		w := newWorkload(step{term: 1, entries: 1, entrySize: size})
		disk, dir := newDir(t, tinySegment)
		mustSave(t, dir, w.saves...)

		require.NoError(t, dir.Log().MarkIdle())
		disk.Crash(simdisk.LoseUnsynced)

		corrupted := cloneDisk(disk)
		corruptByte(corrupted, segmentFiles(corrupted)[0], insideFirstPayload)
		_, err := wal.Open(corrupted, dataDir, options(tinySegment))
		requireCorruptError(t, err, "an entry of %d bytes", size)

		intact := mustOpen(t, disk, tinySegment)
		requireSameState(t, w.finalState(), intact.Log().Restored())
	}
}

func TestRepeatedMarkIdleWritesOnlyOneIdleFrame(t *testing.T) {
	disk, dir := newDir(t, largeSegment)
	mustSave(t, dir, raft.Save{Term: 1})

	opsBefore := disk.Ops()
	require.NoError(t, dir.Log().MarkIdle())
	require.NoError(t, dir.Log().MarkIdle())
	require.Equal(t, opsPerFrame, disk.Ops()-opsBefore)

	// Recovery notices that the WAL already ends with an idle frame.
	dir, _ = crashAndReopen(t, disk, largeSegment)
	opsBefore = disk.Ops()
	require.NoError(t, dir.Log().MarkIdle())
	require.Equal(t, opsBefore, disk.Ops())
}

// SaveRecovered begins a new cluster, in which the old cluster's term and vote mean nothing.
func TestSaveRecoveredMayLowerTheTerm(t *testing.T) {
	oldCluster := raft.Save{Term: 9, VotedFor: "node2.0", Entries: entries(entry{index: 1, term: 4, size: 100})}
	newCluster := raft.Save{Term: 5, Entries: entries(entry{index: 2, term: 5, size: 10})}
	disk, dir := newDir(t, tinySegment)
	mustSave(t, dir, oldCluster)

	err := dir.Log().SaveRecovered(newCluster)

	require.NoError(t, err)
	want := raft.Restored{}.After(oldCluster).After(newCluster)
	dir, restored := crashAndReopen(t, disk, tinySegment)
	requireSameState(t, want, restored)

	// This large entry begins a new segment, whose header must have the lowered term too.
	later := raft.Save{Term: 6, VotedFor: "node1.0", Entries: entries(entry{index: 3, term: 6, size: 200})}
	mustSave(t, dir, later)
	_, restored = crashAndReopen(t, disk, tinySegment)
	requireSameState(t, want.After(later), restored)
}

func TestInvalidSaveFailsTheLogAndIsNotWritten(t *testing.T) {
	const term, vote = 5, "node1.0"
	log := entries(entry{index: 1, term: term - 1, size: 1}, entry{index: 2, term: term, size: 1})
	const next = 3 // the index of the next entry
	saveOf := func(e raft.Entry) raft.Save {
		return raft.Save{Term: term, VotedFor: vote, Entries: []raft.Entry{e}}
	}

	for name, invalid := range map[string]raft.Save{
		"term decreases":             {Term: term - 1},
		"term out of range":          {Term: 1 << 63},
		"vote changes within a term": {Term: term, VotedFor: "node2.0"},
		"vote withdrawn":             {Term: term},
		"vote too long":              {Term: term + 1, VotedFor: raft.NodeID(make([]byte, kibibyte))},
		"truncation beyond the log":  {Term: term, VotedFor: vote, TruncateFrom: next},
		"gap in the log":             saveOf(entry{index: next + 1, term: term, size: 1}.build()),
		"overlap without truncation": saveOf(entry{index: next - 1, term: term, size: 1}.build()),
		"entry's term decreases":     saveOf(entry{index: next, term: term - 1, size: 1}.build()),
		"entry from a future term":   saveOf(entry{index: next, term: term + 1, size: 1}.build()),
		"entry of an unknown kind":   saveOf(raft.Entry{Index: next, Term: term, Kind: 9}),
		"entry of term 0": {
			Term: term, VotedFor: vote, TruncateFrom: 1, Entries: entries(entry{index: 1, term: 0, size: 1}),
		},
		"malformed configuration": saveOf(raft.Entry{
			Index: next, Term: term, Kind: raft.EntryConfiguration, Data: []byte{9},
		}),
	} {
		t.Run(name, func(t *testing.T) {
			disk, dir := newDir(t, largeSegment)
			mustSave(t, dir, raft.Save{Term: term, VotedFor: vote, Entries: log})

			err := dir.Log().Write(invalid)
			laterErr := dir.Log().Write(raft.Save{Term: 9})

			require.Error(t, err)
			require.Equal(t, err, laterErr, "a failed Log must reject even a valid Save")
			disk.Crash(simdisk.KeepAll)
			reopened := mustOpen(t, disk, largeSegment)
			require.Equal(t, log, reopened.Log().Restored().Entries)
		})
	}
}

// A Log must not retry, because a second fsync can report success for the bytes that a failed fsync lost.
func TestLogStopsUsingTheDiskAfterAnIOError(t *testing.T) {
	const shortWriteBytes = 9
	for name, injectFault := range map[string]func(*simdisk.Disk){
		"write":       func(disk *simdisk.Disk) { disk.FailNext(simdisk.OpWrite, errInjected) },
		"sync":        func(disk *simdisk.Disk) { disk.FailNext(simdisk.OpSync, errInjected) },
		"short write": func(disk *simdisk.Disk) { disk.ShortWrite(shortWriteBytes, errInjected) },
	} {
		t.Run(name, func(t *testing.T) {
			w := workloadOfLength(3)
			disk, dir := newDir(t, largeSegment)
			mustSave(t, dir, w.saves[0])
			injectFault(disk)
			firstErr := dir.Log().Save(w.saves[1])
			require.ErrorIs(t, firstErr, errInjected)
			opsBefore := disk.Ops()

			writeErr := dir.Log().Write(w.saves[2])
			syncErr := dir.Log().Sync()
			idleErr := dir.Log().MarkIdle()
			closeErr := dir.Close()

			require.Equal(t, firstErr, writeErr)
			require.Equal(t, firstErr, syncErr)
			require.Equal(t, firstErr, idleErr)
			require.NoError(t, closeErr)
			require.Equal(t, opsBefore, disk.Ops())
			_, restored := crashAndReopen(t, disk, largeSegment)
			requireSameState(t, w.stateAfter[1], restored)
		})
	}
}

func TestClosedLogRejectsEverythingButClose(t *testing.T) {
	_, dir := newDir(t, largeSegment)
	require.NoError(t, dir.Close())

	closeErr := dir.Close()
	writeErr := dir.Log().Write(raft.Save{Term: 1})
	syncErr := dir.Log().Sync()
	idleErr := dir.Log().MarkIdle()

	require.NoError(t, closeErr)
	require.Error(t, writeErr)
	require.Error(t, syncErr)
	require.Error(t, idleErr)
}
