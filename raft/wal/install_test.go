package wal_test

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file tests the installation of a snapshot. A Save that names a complete snapshot file makes that snapshot
// current, and lets the WAL remove older snapshots and the segments that the snapshot covers.

func TestSnapshotBecomesCurrentOnlyWithItsSave(t *testing.T) {
	const last raft.Index = 5
	disk, dir := newDirWithEntries(t, last)
	snapshot := snapshotAt(entry{index: last - 1, term: 1})

	// Without the Save, recovery discards the file.
	require.NoError(t, writeSnapshot(dir, snapshot))
	dir, restored := crashAndReopen(t, disk, tinySegment)

	require.Zero(t, restored.Snapshot)
	require.Empty(t, snapshotFiles(disk))

	// With the Save, recovery restores the snapshot.
	require.NoError(t, writeSnapshot(dir, snapshot))
	mustSave(t, dir, raft.Save{Term: 1, Snapshot: snapshot})
	dir, restored = crashAndReopen(t, disk, tinySegment)

	require.Equal(t, snapshot, restored.Snapshot)
	require.Equal(t, dataFor(snapshot), mustLoad(t, dir, snapshot))
	require.Equal(t, last, lastIndex(restored), "the entry after the snapshot must remain")
}

func TestWholeSegmentsBelowKeepFromAndTheSnapshotAreRemoved(t *testing.T) {
	const last, entriesPerSegment raft.Index = 20, 3
	snapshot := snapshotAt(entry{index: 17, term: 1})
	for keepFrom := raft.Index(0); keepFrom <= last; keepFrom++ {
		disk, dir := newDirWithEntries(t, last)
		require.NoError(t, writeSnapshot(dir, snapshot))

		mustSave(t, dir, raft.Save{Term: 1, Snapshot: snapshot, KeepFrom: keepFrom})
		require.NoError(t, dir.Close()) // Close removes all obsolete segments.

		firstNeeded := snapshot.Index + 1
		if keepFrom != 0 {
			firstNeeded = min(firstNeeded, keepFrom)
		}
		_, restored := crashAndReopen(t, disk, tinySegment)
		firstKept := restored.Entries[0].Index
		require.LessOrEqual(t, firstKept, firstNeeded, "KeepFrom %d: needed entries were removed", keepFrom)
		require.LessOrEqual(t, firstNeeded-firstKept, entriesPerSegment, "KeepFrom %d: too much was kept", keepFrom)
		require.Equal(t, last, lastIndex(restored))
	}
}

// Each removal costs a sync, so removing all obsolete segments at once would hold up the Saves.
func TestEachSaveAndMarkIdleDurablyRemovesOneObsoleteSegment(t *testing.T) {
	const segments, entriesPerSegment, checkedSegments = 103, 3, 100
	const last = segments * entriesPerSegment
	disk, dir := newDirWithEntries(t, last)
	obsolete := segmentFiles(disk)[:checkedSegments]

	mustInstall(t, dir, snapshotAt(entry{index: last, term: 1})) // This Save removes the first segment.

	for removed := 1; removed < len(obsolete); removed++ {
		crashed := cloneDisk(disk)
		crashAndReopen(t, crashed, tinySegment)
		oldest := segmentFiles(crashed)[0]
		require.Equal(t, obsolete[removed], oldest)

		// Save and MarkIdle take turns at removing the next segment.
		if removed%2 == 1 {
			mustSave(t, dir, raft.Save{Term: raft.Term(1 + removed)})
		} else {
			require.NoError(t, dir.Log().MarkIdle())
		}
	}
}

// This test covers rules 6 and 7 of InstallSnapshot, in Figure 13 of the Raft paper.
func TestLeadersSnapshotDiscardsTheLogUnlessTheLogHoldsItsLastEntry(t *testing.T) {
	const last = 8 // The follower's log has the entries 1 to 8, all in term 1.
	for name, tc := range map[string]struct {
		snapshotEnd entry
		wantLogKept bool
	}{
		"matches the first entry":       {snapshotEnd: entry{index: 1, term: 1}, wantLogKept: true},
		"matches a middle entry":        {snapshotEnd: entry{index: 5, term: 1}, wantLogKept: true},
		"matches the last entry":        {snapshotEnd: entry{index: last, term: 1}, wantLogKept: true},
		"conflicts with a middle entry": {snapshotEnd: entry{index: 5, term: 2}},
		"conflicts with the last entry": {snapshotEnd: entry{index: last, term: 2}},
		"just beyond the log":           {snapshotEnd: entry{index: last + 1, term: 1}},
		"far beyond the log":            {snapshotEnd: entry{index: 30, term: 2}},
	} {
		t.Run(name, func(t *testing.T) {
			disk, dir := newDirWithEntries(t, last)
			sent := snapshotAt(tc.snapshotEnd)
			file := encodeSnapshot(t, sent, dataFor(sent))
			received, _, err := receiveSnapshot(dir, transfer{file: file, chunkSize: 100})
			require.NoError(t, err)
			next := entry{index: sent.Index + 1, term: 2, size: 5}
			if tc.wantLogKept {
				next.index = last + 1
			}

			mustSave(t, dir, raft.Save{Term: 2, Snapshot: received, Entries: entries(next)})

			dir, restored := crashAndReopen(t, disk, tinySegment)
			require.Equal(t, sent, restored.Snapshot)
			require.Equal(t, dataFor(sent), mustLoad(t, dir, received))
			require.Equal(t, next.index, lastIndex(restored))
			hasOldEntries := len(restored.Entries) > 1
			require.Equal(t, tc.wantLogKept, hasOldEntries)
		})
	}
}

func TestOneWriteAppliesEntriesAndSnapshotsInOrder(t *testing.T) {
	disk, dir := newDirWithEntries(t, 3)
	withinLog := snapshotAt(entry{index: 4, term: 2})
	beyondLog := snapshotAt(entry{index: 9, term: 3})
	require.NoError(t, writeSnapshot(dir, withinLog))
	require.NoError(t, writeSnapshot(dir, beyondLog))
	finalEntries := entries(entry{index: 10, term: 4, size: 5})

	err := dir.Log().Write(
		raft.Save{Term: 2, Entries: entries(entry{index: 4, term: 2, size: 5}, entry{index: 5, term: 2, size: 5})},
		raft.Save{Term: 2, Snapshot: withinLog},
		raft.Save{Term: 2, Entries: entries(entry{index: 6, term: 2, size: 5})},
		raft.Save{Term: 4, VotedFor: "node1.0", TruncateFrom: 6, Snapshot: beyondLog},
		raft.Save{Term: 4, VotedFor: "node1.0", Entries: finalEntries},
	)
	require.NoError(t, err)
	require.NoError(t, dir.Log().Sync())

	_, restored := crashAndReopen(t, disk, tinySegment)
	require.Equal(t, raft.Restored{Term: 4, VotedFor: "node1.0", Snapshot: beyondLog, Entries: finalEntries}, restored)
}

func TestInvalidSnapshotSaveFailsTheLogAndKeepsTheCurrentSnapshot(t *testing.T) {
	current := snapshotAt(entry{index: 5, term: 2})
	log := entries(entry{index: 6, term: 2, size: 1})

	// These snapshots get files, so that a missing file is not the reason why their Saves fail.
	valid := snapshotAt(entry{index: 7, term: 2})
	olderIndex := snapshotAt(entry{index: 3, term: 1})
	sameIndex := snapshotAt(entry{index: 5, term: 3})
	olderTerm := snapshotAt(entry{index: 7, term: 1})
	futureTerm := snapshotAt(entry{index: 7, term: 3})
	withFiles := []raft.Snapshot{olderIndex, current, sameIndex, olderTerm, valid, futureTerm}

	withoutFile := snapshotAt(entry{index: 6, term: 2})
	unlikeItsFile := valid
	unlikeItsFile.Configuration = withoutFile.Configuration

	for name, invalid := range map[string]raft.Save{
		"older index":                    {Term: 2, Snapshot: olderIndex},
		"current snapshot again":         {Term: 2, Snapshot: current},
		"same index in a later term":     {Term: 3, Snapshot: sameIndex},
		"older term":                     {Term: 2, Snapshot: olderTerm},
		"term above currentTerm":         {Term: 2, Snapshot: futureTerm},
		"term 0":                         {Term: 2, Snapshot: snapshotAt(entry{index: 7, term: 0})},
		"file was never written":         {Term: 2, Snapshot: withoutFile},
		"file has another configuration": {Term: 2, Snapshot: unlikeItsFile},
		"truncation beyond the log":      {Term: 2, Snapshot: valid, TruncateFrom: 99},
		"gap after the snapshot":         {Term: 2, Snapshot: valid, Entries: entries(entry{index: 9, term: 2, size: 1})},
		"truncation of a covered entry":  {Term: 2, TruncateFrom: current.Index},
	} {
		t.Run(name, func(t *testing.T) {
			disk, dir := newDir(t, largeSegment)
			require.NoError(t, writeSnapshot(dir, current))
			mustSave(t, dir, raft.Save{Term: 2, Snapshot: current, Entries: log})
			for _, snapshot := range withFiles {
				require.NoError(t, writeSnapshot(dir, snapshot))
			}

			err := dir.Log().Save(invalid)
			laterErr := dir.Log().Save(raft.Save{Term: 9})

			require.Error(t, err)
			require.Equal(t, err, laterErr, "a failed Log must reject even a valid Save")

			disk.Crash(simdisk.KeepAll)
			dir = mustOpen(t, disk, largeSegment)
			restored := dir.Log().Restored()
			require.Equal(t, current, restored.Snapshot)
			require.Equal(t, log, restored.Entries)
			require.Equal(t, dataFor(current), mustLoad(t, dir, current))
		})
	}
}

func TestInstallationRemovesOnlyOlderSnapshots(t *testing.T) {
	disk, dir := newDirWithEntries(t, 8)
	oldest := snapshotAt(entry{index: 2, term: 1})
	neverInstalled := snapshotAt(entry{index: 3, term: 1})
	newest := snapshotAt(entry{index: 5, term: 1})
	all := []raft.Snapshot{oldest, neverInstalled, newest}
	for _, snapshot := range all {
		require.NoError(t, writeSnapshot(dir, snapshot))
	}

	mustSave(t, dir, raft.Save{Term: 1, Snapshot: oldest})

	require.Len(t, snapshotFiles(disk), len(all), "a later Save may still name a newer snapshot")

	mustSave(t, dir, raft.Save{Term: 1, Snapshot: newest})

	require.Equal(t, []string{snapshotPath(newest)}, snapshotFiles(disk))
	_, _, err := dir.Snapshots().ReadAt(oldest.Index, oldest.Term, 0)
	require.ErrorIs(t, err, fs.ErrNotExist)
}

// After compaction, recovery may replay a truncation that reaches back into a removed segment. Recovery then does
// not know the term of the log's last entry. It must still accept the entries that follow, even though their term
// is lower than the term of the truncated entries.
func TestRecoveryReplaysATruncationThatReachesIntoARemovedSegment(t *testing.T) {
	// A large entry begins a new segment right after the truncation, and a small entry usually does not.
	const smallEntry, largeEntry = 1, 600
	install := raft.Save{Term: 5, Snapshot: snapshotAt(entry{index: 11, term: 2})}

	for truncateFrom := raft.Index(2); truncateFrom <= 10; truncateFrom++ {
		for _, size := range []int{smallEntry, largeEntry} {
			original, before := diskWithReplacedEntries(t, entry{index: truncateFrom, term: 2, size: size})
			after := applySave(before, install)

			// The power fails at each operation of the installation in turn, until the installation succeeds.
			for cutAt := 1; ; cutAt++ {
				disk := original.Clone(seededRand(1))
				dir := mustOpen(t, disk, threeEntrySegment)
				require.NoError(t, writeSnapshot(dir, install.Snapshot))
				disk.CutPower(cutAt)

				err := dir.Log().Save(install)
				_, restored := crashAndReopen(t, disk, tinySegment)

				if err == nil {
					requireSameState(t, after, restored)
					require.Greater(t, restored.Entries[0].Index, raft.Index(1), "the first segment must be removed")
					break
				}
				isBeforeOrAfter := sameState(before, restored) || sameState(after, restored)
				require.True(t, isBeforeOrAfter, "a power cut at operation %d left the state %v", cutAt, restored)
			}
		}
	}
}

// diskWithReplacedEntries returns a disk with a closed directory, and the directory's state. The log first had ten
// entries, which were of term 4 from firstNew.index on. The leader of term 5 then replaced the entries of term 4
// with firstNew and its successors, up to index 12.
func diskWithReplacedEntries(t *testing.T, firstNew entry) (*simdisk.Disk, raft.Restored) {
	t.Helper()
	disk, dir := newDir(t, threeEntrySegment)
	var state raft.Restored
	save := func(s raft.Save) {
		mustSave(t, dir, s)
		state = applySave(state, s)
	}

	for index := raft.Index(1); index < firstNew.index; index++ {
		save(raft.Save{Term: 4, Entries: entries(entry{index: index, term: 1, size: 100})})
	}
	for index := firstNew.index; index <= 10; index++ {
		save(raft.Save{Term: 4, Entries: entries(entry{index: index, term: 4, size: 100})})
	}

	save(raft.Save{Term: 5, TruncateFrom: firstNew.index})
	save(raft.Save{Term: 5, Entries: entries(firstNew)})
	for index := firstNew.index + 1; index <= 12; index++ {
		save(raft.Save{Term: 5, Entries: entries(entry{index: index, term: firstNew.term, size: 1})})
	}
	require.NoError(t, dir.Close())
	return disk, state
}

// The Log remembers where each term begins, in order to validate Saves. That list must not grow forever.
func TestTermsBelowASnapshotAreForgotten(t *testing.T) {
	const lastTerm, snapshotTerm = 100, 97
	_, dir := newDir(t, mebibyte)
	for term := raft.Term(1); term <= lastTerm; term++ {
		mustAppend(t, dir, entry{index: raft.Index(term), term: term, size: 1})
	}
	require.Equal(t, lastTerm+1, wal.RememberedTerms(dir.Log()), "the count includes term 0 of the empty log")
	snapshot := snapshotAt(entry{index: snapshotTerm, term: snapshotTerm})
	require.NoError(t, writeSnapshot(dir, snapshot))

	mustSave(t, dir, raft.Save{Term: lastTerm, Snapshot: snapshot})

	require.Equal(t, lastTerm-snapshotTerm+1, wal.RememberedTerms(dir.Log()))

	// The Log still knows the snapshot's own term, so it rejects an entry with a lower term right after the snapshot.
	stale := entry{index: snapshot.Index + 1, term: snapshotTerm - 1, size: 1}
	mustSave(t, dir, raft.Save{Term: lastTerm, TruncateFrom: stale.index})
	err := dir.Log().Save(raft.Save{Term: lastTerm, Entries: entries(stale)})
	require.Error(t, err)
}

// Once the first segment is removed, recovery starts from the vote in the next segment's header.
func TestLongestNodeIDFitsIntoASegmentsHeader(t *testing.T) {
	const term = 7
	vote := raft.NodeID(make([]byte, raft.MaxNodeIDBytes))
	inFirstSegment := entry{index: 1, term: term, size: 10}
	inNextSegment := entry{index: 2, term: term, size: 200}
	snapshot := snapshotAt(inNextSegment)
	disk, dir := newDir(t, tinySegment)
	mustSave(t, dir, raft.Save{Term: term, VotedFor: vote, Entries: entries(inFirstSegment)})
	mustSave(t, dir, raft.Save{Term: term, VotedFor: vote, Entries: entries(inNextSegment)})
	require.NoError(t, writeSnapshot(dir, snapshot))
	mustSave(t, dir, raft.Save{Term: term, VotedFor: vote, Snapshot: snapshot})
	require.NotContains(t, segmentFiles(disk), wal.SegmentPath(dataDir, 1))

	_, restored := crashAndReopen(t, disk, tinySegment)

	require.Equal(t, vote, restored.VotedFor)
}
