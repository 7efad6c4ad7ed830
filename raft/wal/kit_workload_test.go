package wal_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/simdisk"
)

// This file has the helpers that build Saves, and that compute and compare the states that the Saves lead to.

// entry describes a log entry that holds a command.
type entry struct {
	index raft.Index
	term  raft.Term
	size  int // the length of the command in bytes
}

// build returns the log entry. Its data depends on its index and term, so that a test notices swapped data. No
// byte of the data is zero, so the data cannot be mistaken for the unused end of a segment.
func (e entry) build() raft.Entry {
	built := raft.Entry{Index: e.index, Term: e.term, Kind: raft.EntryCommand}
	if e.size > 0 {
		filler := (byte(e.index)*7 + byte(e.term)) | 1
		built.Data = bytes.Repeat([]byte{filler}, e.size)
	}
	return built
}

// entries builds the described log entries.
func entries(descriptions ...entry) []raft.Entry {
	var built []raft.Entry
	for _, e := range descriptions {
		built = append(built, e.build())
	}
	return built
}

// workload is a valid sequence of Saves, together with the state that the WAL must hold after each Save.
type workload struct {
	saves      []raft.Save
	stateAfter []raft.Restored // stateAfter[n] is the state after the first n Saves.
}

// step describes one Save of a workload. The workload chooses the vote and the entries' indexes.
type step struct {
	term         raft.Term // currentTerm, which is also the term of the new entries
	truncateFrom raft.Index
	snapshot     raft.Snapshot
	keepFrom     raft.Index
	entries      int // the number of entries to append
	entrySize    int // the length of each entry's command in bytes
}

func newWorkload(steps ...step) *workload {
	w := &workload{stateAfter: []raft.Restored{{}}}
	for _, s := range steps {
		w.add(s)
	}
	return w
}

// add appends a Save to the workload. A Save that begins a new term also casts a vote.
func (w *workload) add(s step) {
	before := w.finalState()
	save := raft.Save{
		Term:         s.term,
		VotedFor:     before.VotedFor,
		TruncateFrom: s.truncateFrom,
		Snapshot:     s.snapshot,
		KeepFrom:     s.keepFrom,
	}
	if s.term != before.Term {
		save.VotedFor = raft.NodeID(fmt.Sprintf("node%d.0123", s.term%3))
	}
	// The new entries follow whatever the truncation and the snapshot leave of the log.
	first := lastIndex(applySave(before, save)) + 1
	for k := range raft.Index(s.entries) {
		save.Entries = append(save.Entries, entry{index: first + k, term: s.term, size: s.entrySize}.build())
	}
	w.saves = append(w.saves, save)
	w.stateAfter = append(w.stateAfter, applySave(before, save))
}

func (w *workload) finalState() raft.Restored { return w.stateAfter[len(w.saves)] }

// workloadOfLength returns a workload of n small Saves without snapshots. Each Save appends up to two entries,
// every fourth Save begins a new term, and every fifth Save truncates the last entry.
func workloadOfLength(n int) *workload {
	w := newWorkload(step{term: 1})
	for k := 1; k < n; k++ {
		next := step{term: raft.Term(1 + k/4), entries: k % 3, entrySize: 10 + k}
		if last := lastIndex(w.finalState()); k%5 == 4 && last > 1 {
			next.truncateFrom = last
		}
		w.add(next)
	}
	return w
}

// diskWithWorkload returns a disk that crashed right after the workload's last Save. Every frame is durable, but
// no idle frame follows the newest frame.
func diskWithWorkload(t testing.TB, w *workload, segmentBytes int64) *simdisk.Disk {
	t.Helper()
	disk, dir := newDir(t, segmentBytes)
	for _, save := range w.saves {
		if save.Snapshot.Index != 0 {
			require.NoError(t, writeSnapshot(dir, save.Snapshot))
		}
		mustSave(t, dir, save)
	}
	disk.Crash(simdisk.LoseUnsynced)
	return disk
}

// applySave returns the state after a Save, without compacting the log. The WAL removes only whole segments, so
// it may or may not keep the entries that a snapshot covers. sameState allows both.
func applySave(state raft.Restored, save raft.Save) raft.Restored {
	save.KeepFrom = 0
	return state.After(save)
}

// lastIndex returns the index of the last entry, or the snapshot's index if the log is empty.
func lastIndex(state raft.Restored) raft.Index {
	if n := len(state.Entries); n > 0 {
		return state.Entries[n-1].Index
	}
	return state.Snapshot.Index
}

// sameState reports whether got equals want, except that got may lack a prefix of the log that the snapshot
// covers. It avoids reflection, because the exhaustive tests call it very often.
func sameState(want, got raft.Restored) bool {
	if want.Term != got.Term || want.VotedFor != got.VotedFor || !sameSnapshot(want.Snapshot, got.Snapshot) {
		return false
	}
	missing := len(want.Entries) - len(got.Entries)
	if missing < 0 {
		return false
	}
	if missing > 0 && want.Entries[missing-1].Index > want.Snapshot.Index {
		return false
	}
	return slices.EqualFunc(want.Entries[missing:], got.Entries, sameEntry)
}

func sameEntry(a, b raft.Entry) bool {
	return a.Index == b.Index && a.Term == b.Term && a.Kind == b.Kind && bytes.Equal(a.Data, b.Data)
}

func sameSnapshot(a, b raft.Snapshot) bool {
	return a.Index == b.Index && a.Term == b.Term && a.ConfigurationIndex == b.ConfigurationIndex &&
		slices.Equal(a.Configuration.Members, b.Configuration.Members)
}

func requireSameState(t testing.TB, want, got raft.Restored) {
	t.Helper()
	if !sameState(want, got) {
		require.Equal(t, want, got) // Equal prints the difference.
		require.Fail(t, "the states differ")
	}
}
