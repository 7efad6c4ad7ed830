package wal_test

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

func TestSnapshotComesIntoForceWithItsSaveAndNotBefore(t *testing.T) {
	disk, d := grown(t, 5)
	m := snapshotOf(4, 1)
	require.NoError(t, makeOwn(d, m))
	d, r := restart(t, disk, tiny)
	require.Zero(t, r.Snapshot)
	require.Empty(t, filesIn(disk, "snapshots", ""))

	install(t, d, 1, m)
	d, r = restart(t, disk, tiny)
	require.Equal(t, m, r.Snapshot)
	requireLoads(t, d, m)
	require.Equal(t, raft.Index(5), lastIndex(r), "the entries after the snapshot stay")
}

func TestWholeSegmentsBelowKeepFromAndTheSnapshotAreRemoved(t *testing.T) {
	for keep := raft.Index(0); keep <= 20; keep++ {
		disk, d := grown(t, 20)
		m := snapshotOf(17, 1)
		require.NoError(t, makeOwn(d, m))
		save(t, d, raft.Save{Term: 1, Snapshot: m, KeepFrom: keep})
		require.NoError(t, d.Close())
		_, r := restart(t, disk, tiny)
		first := keep
		if keep == 0 || keep > 18 {
			first = 18
		}
		require.LessOrEqual(t, r.Entries[0].Index, first)
		require.Greater(t, r.Entries[0].Index+4, first)
		require.Equal(t, raft.Index(20), lastIndex(r))
	}
}

func TestEachSaveAndIdleMarkDurablyRemovesOneObsoleteSegment(t *testing.T) {
	disk, d := grown(t, 309)
	obsolete := segments(disk)[:100]
	install(t, d, 1, snapshotOf(309, 1))
	for k, oldest := range obsolete[1:] {
		crashed := disk.Clone(scripted())
		restart(t, crashed, tiny)
		require.Equal(t, oldest, segments(crashed)[0])
		if k%2 == 0 {
			save(t, d, raft.Save{Term: raft.Term(2 + k)})
		} else {
			require.NoError(t, d.Log().MarkIdle())
		}
	}
}

// Figure 13, rules 6 and 7.
func TestLeadersSnapshotEmptiesTheLogUnlessTheLogHoldsItsLastEntry(t *testing.T) {
	for name, c := range map[string]struct {
		m    raft.Snapshot
		last raft.Index
	}{
		"held":                       {snapshotOf(5, 1), 8},
		"held, at the end":           {snapshotOf(8, 1), 8},
		"another term at its index":  {snapshotOf(5, 2), 5},
		"beyond the end of the log":  {snapshotOf(30, 2), 30},
		"right after the log's end":  {snapshotOf(9, 1), 9},
		"another term, at the end":   {snapshotOf(8, 2), 8},
		"the first entry of the log": {snapshotOf(1, 1), 8},
	} {
		t.Run(name, func(t *testing.T) {
			disk, d := grown(t, 8)
			m, _, err := receive(d, fileOf(t, c.m, stateOf(c.m)), 100)
			require.NoError(t, err)
			save(t, d, raft.Save{Term: 2, Snapshot: m, Entries: []raft.Entry{entry(c.last+1, 2, 5)}})
			d, r := restart(t, disk, tiny)
			require.Equal(t, c.m, r.Snapshot)
			require.Equal(t, c.last+1, lastIndex(r))
			require.Equal(t, c.last == 8 && c.m.Term == 1, len(r.Entries) > 1)
			requireLoads(t, d, m)
		})
	}
}

func TestSavesOfOneWriteStayInTheirOrder(t *testing.T) {
	disk, d := grown(t, 3)
	own, received := snapshotOf(4, 2), snapshotOf(9, 3)
	require.NoError(t, makeOwn(d, own))
	require.NoError(t, makeOwn(d, received))
	require.NoError(t, d.Log().Write(
		raft.Save{Term: 2, Entries: []raft.Entry{entry(4, 2, 5), entry(5, 2, 5)}},
		raft.Save{Term: 2, Snapshot: own},
		raft.Save{Term: 2, Entries: []raft.Entry{entry(6, 2, 5)}},
		raft.Save{Term: 4, VotedFor: "node1.0", TruncateFrom: 6, Snapshot: received},
		raft.Save{Term: 4, VotedFor: "node1.0", Entries: []raft.Entry{entry(10, 4, 5)}},
	))
	require.NoError(t, d.Log().Sync())
	_, r := restart(t, disk, tiny)
	require.Equal(t, raft.Restored{Term: 4, VotedFor: "node1.0", Snapshot: received, Entries: []raft.Entry{entry(10, 4, 5)}}, r)
}

func TestSnapshotThatContradictsTheLogEndsIt(t *testing.T) {
	other := snapshotOf(7, 2)
	other.Configuration = snapshotOf(6, 2).Configuration
	for name, bad := range map[string]raft.Save{
		"older than the one in force":         {Term: 2, Snapshot: snapshotOf(3, 1)},
		"the one in force again":              {Term: 2, Snapshot: snapshotOf(5, 2)},
		"another at the same index":           {Term: 3, Snapshot: snapshotOf(5, 3)},
		"of an older term":                    {Term: 2, Snapshot: snapshotOf(7, 1)},
		"of a term beyond currentTerm":        {Term: 2, Snapshot: snapshotOf(7, 3)},
		"of no term":                          {Term: 2, Snapshot: snapshotOf(7, 0)},
		"never written":                       {Term: 2, Snapshot: snapshotOf(6, 2)},
		"with another configuration":          {Term: 2, Snapshot: other},
		"together with another contradiction": {Term: 2, Snapshot: snapshotOf(7, 2), TruncateFrom: 99},
		"with a hole after it":                {Term: 2, Snapshot: snapshotOf(7, 2), Entries: []raft.Entry{entry(9, 2, 1)}},
		"truncating what another covers":      {Term: 2, TruncateFrom: 5},
	} {
		t.Run(name, func(t *testing.T) {
			disk, d := newLog(t, large)
			require.NoError(t, makeOwn(d, snapshotOf(5, 2)))
			save(t, d, raft.Save{Term: 2, Snapshot: snapshotOf(5, 2), Entries: []raft.Entry{entry(6, 2, 1)}})
			for _, m := range []raft.Snapshot{snapshotOf(3, 1), snapshotOf(5, 2), snapshotOf(5, 3), snapshotOf(7, 1), snapshotOf(7, 2), snapshotOf(7, 3)} {
				require.NoError(t, makeOwn(d, m))
			}
			err := d.Log().Save(bad)
			require.Error(t, err)
			require.Equal(t, err, d.Log().Save(raft.Save{Term: 9}))
			disk.Crash(simdisk.KeepAll)
			d = mustOpen(t, disk, large)
			r := d.Log().Restored()
			require.Equal(t, snapshotOf(5, 2), r.Snapshot)
			require.Equal(t, []raft.Entry{entry(6, 2, 1)}, r.Entries)
			requireLoads(t, d, r.Snapshot)
		})
	}
}

func TestOnlyTheNewestSnapshotStays(t *testing.T) {
	disk, d := grown(t, 8)
	for _, index := range []raft.Index{2, 3, 5} {
		require.NoError(t, makeOwn(d, snapshotOf(index, 1)))
	}
	save(t, d, raft.Save{Term: 1, Snapshot: snapshotOf(2, 1)})
	require.Len(t, filesIn(disk, "snapshots", ""), 3, "newer ones wait for their Save")
	save(t, d, raft.Save{Term: 1, Snapshot: snapshotOf(5, 1)})
	require.Equal(t, []string{snapshotPath(snapshotOf(5, 1))}, filesIn(disk, "snapshots", ""))
	_, _, err := d.Snapshots().ReadAt(2, 1, 0)
	require.ErrorIs(t, err, fs.ErrNotExist)
}

// A truncation in the first segment that remains may reach back into those that were removed;
// and if the power fails during the removal, the next segment may begin right after it.
// The entries that follow may have older terms than those that were truncated (Figure 8, e).
func TestTruncationBelowTheFirstRemainingEntry(t *testing.T) {
	for from := raft.Index(2); from <= 10; from++ {
		for _, size := range []int{1, 600} {
			disk, d := newLog(t, tiny+130)
			var state raft.Restored
			then := func(s raft.Save) {
				state = after(state, s)
				save(t, d, s)
			}
			for i := raft.Index(1); i <= 10; i++ {
				term := raft.Term(1)
				if i >= from {
					term = 4
				}
				then(raft.Save{Term: 4, Entries: []raft.Entry{entry(i, term, 100)}})
			}
			then(raft.Save{Term: 5, TruncateFrom: from})
			for i := from; i <= 12; i++ {
				then(raft.Save{Term: 5, Entries: []raft.Entry{entry(i, 2, size)}})
				size = 1
			}
			require.NoError(t, d.Close())
			cutPowerDuringInstall(t, disk, state, raft.Save{Term: 5, Snapshot: snapshotOf(11, 2)})
		}
	}
}

// cutPowerDuringInstall saves s with the power cut at each of its operations.
func cutPowerDuringInstall(t *testing.T, before *simdisk.Disk, state raft.Restored, s raft.Save) {
	t.Helper()
	for n := 1; ; n++ {
		disk := before.Clone(seeded(1))
		d := mustOpen(t, disk, tiny+130)
		require.NoError(t, makeOwn(d, s.Snapshot))
		disk.CutPower(n)
		err := d.Log().Save(s)
		_, r := restart(t, disk, tiny)
		if err == nil {
			requireSame(t, after(state, s), r)
			require.Greater(t, r.Entries[0].Index, raft.Index(1))
			return
		}
		require.True(t, same(state, r) || same(after(state, s), r), "operation %d: %v", n, r)
	}
}

func TestTermsBelowASnapshotAreForgotten(t *testing.T) {
	_, d := newLog(t, 1<<20)
	for i := range raft.Index(100) {
		save(t, d, raft.Save{Term: raft.Term(i + 1), Entries: []raft.Entry{entry(i+1, raft.Term(i+1), 1)}})
	}
	require.Equal(t, 101, wal.Terms(d.Log()))
	install(t, d, 100, snapshotOf(97, 97))
	require.Equal(t, 4, wal.Terms(d.Log()))
	save(t, d, raft.Save{Term: 100, TruncateFrom: 98})
	require.Error(t, d.Log().Save(raft.Save{Term: 100, Entries: []raft.Entry{entry(98, 96, 1)}}), "the snapshot's term is still known")
}

func TestLongNodeIDFitsIntoASegmentsHeader(t *testing.T) {
	disk, d := newLog(t, tiny)
	vote := raft.NodeID(make([]byte, raft.MaxNodeIDBytes))
	save(t, d, raft.Save{Term: 7, VotedFor: vote, Entries: []raft.Entry{entry(1, 7, 10)}},
		raft.Save{Term: 7, VotedFor: vote, Entries: []raft.Entry{entry(2, 7, 200)}})
	require.NoError(t, makeOwn(d, snapshotOf(2, 7)))
	save(t, d, raft.Save{Term: 7, VotedFor: vote, Snapshot: snapshotOf(2, 7)})
	require.NotContains(t, segments(disk), wal.SegmentName(dataDir, 1))
	_, r := restart(t, disk, tiny)
	require.Equal(t, vote, r.VotedFor)
}
