package raft

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// This file tests the log in memory. The log's base is the index just before its first entry. The fields
// unsavedFrom and truncateFrom say which entries the next Save must write and delete.

// entriesOfTerm1 returns the first count entries of a log, all of term 1.
func entriesOfTerm1(count int) []Entry {
	terms := slices.Repeat([]Term{1}, count)
	return logOf(members(1), terms...)
}

func TestEmptyLogHasNoEntriesAndMatchesIndexZero(t *testing.T) {
	l := newLog(Snapshot{}, nil)

	require.Empty(t, l.between(1, l.lastIndex()))
	require.True(t, l.matches(0, 0))
}

func TestLogLookupsStopAtBase(t *testing.T) {
	const (
		base     Index = 10
		baseTerm Term  = 3
	)
	first := Entry{Index: base + 1, Term: baseTerm}
	last := Entry{Index: base + 2, Term: baseTerm + 1}
	l := log{base: base, baseTerm: baseTerm, entries: []Entry{first, last}}

	// The log knows the terms from its base to its last entry.
	require.Equal(t, last.Index, l.lastIndex())
	require.Equal(t, baseTerm, l.term(base))
	require.True(t, l.matches(base, baseTerm))

	// Outside that range, a term is unknown and must not be taken for 0 (etcd-io/raft 76f1249).
	require.False(t, l.matches(base-1, 0))
	require.False(t, l.matches(last.Index+1, 0))
	require.False(t, l.matches(base-1, baseTerm))
	require.False(t, l.matches(last.Index+1, last.Term))
	require.Panics(t, func() { l.term(base - 1) })

	// A search by term does not look into the discarded entries. baseTerm began at or before the base, but
	// firstOfTerm returns the first remaining entry. No remaining entry has a lower term, so the second search
	// ends at the base.
	require.Equal(t, first.Index, l.firstOfTerm(first.Index))
	require.Equal(t, base, l.lastIndexWithTermUpTo(baseTerm-1, last.Index))
}

// Messages in flight share the log's array, so the log must not overwrite its elements (etcd-io/raft#34).
func TestTruncationKeepsEntriesInFlight(t *testing.T) {
	l := newLog(Snapshot{}, entriesOfTerm1(4))
	inFlight := l.between(2, 4)

	l.truncate(3)
	l.append(Entry{Index: 3, Term: 2}, Entry{Index: 4, Term: 2})

	// Entries 2 to 4 of the message keep term 1, although entries 3 and 4 of the log now have term 2.
	require.Equal(t, []Term{1, 1, 1}, termsOfEntries(inFlight))
}

// A Save is a batch of changes for the disk. It needs to delete only entries that an earlier Save has written.
func TestTruncationIsSavedOnlyForEntriesOnTheDisk(t *testing.T) {
	// Entries 1 and 2 are on the disk. Entries 3 and 4 are only in memory.
	l := newLog(Snapshot{}, entriesOfTerm1(2))
	l.append(Entry{Index: 3, Term: 1}, Entry{Index: 4, Term: 1})

	l.truncate(4)
	require.Zero(t, l.truncateFrom, "the disk has no entry 4 to delete")

	l.truncate(2)
	l.append(Entry{Index: 2, Term: 2})
	require.Equal(t, Index(2), l.truncateFrom)
	require.Equal(t, Index(2), l.unsavedFrom)

	l.truncate(1)
	require.Equal(t, Index(1), l.truncateFrom, "the disk must delete from the lowest truncated index")
}

func TestLogIsCompactedForwardOnly(t *testing.T) {
	l := newLog(Snapshot{}, entriesOfTerm1(5))
	l.compact(4)

	l.compact(3)

	require.Equal(t, Index(4), l.base)
}

func TestResetLogEndsAtSnapshot(t *testing.T) {
	l := newLog(Snapshot{}, entriesOfTerm1(5))
	l.compact(4)
	snapshot := Snapshot{Index: 20, Term: 3}

	l.reset(snapshot.Index, snapshot.Term)

	require.Equal(t, snapshot.Index, l.lastIndex())
	require.Equal(t, snapshot.Term, l.lastTerm())
}

// The garbage collector can free the discarded entries only if the remaining entries move to a new array.
func TestCompactionFreesRemovedEntries(t *testing.T) {
	l := newLog(Snapshot{}, entriesOfTerm1(4))
	entry3Before := &l.entries[2]

	l.compact(2)

	entry3After := &l.entries[0]
	require.NotSame(t, entry3Before, entry3After)
}

func TestTruncationAfterCompactionKeepsBaseAndEntriesInFlight(t *testing.T) {
	const base = 2
	l := newLog(Snapshot{}, entriesOfTerm1(4))
	inFlight := l.between(2, 4)
	l.compact(base)

	l.truncate(3)
	l.append(Entry{Index: 3, Term: 2})

	require.Equal(t, []Term{1, 1, 1}, termsOfEntries(inFlight))
	require.Equal(t, Term(1), l.term(base))
	require.Equal(t, Index(3), l.truncateFrom)
}

func TestEntriesThatSnapshotCoversAreNotSaved(t *testing.T) {
	l := newLog(Snapshot{}, nil)
	l.append(entriesOfTerm1(4)...)

	l.compact(3)
	require.Equal(t, Index(4), l.unsavedFrom)

	snapshot := Snapshot{Index: 9, Term: 2}
	l.reset(snapshot.Index, snapshot.Term)
	require.Equal(t, snapshot.Index+1, l.unsavedFrom)
	require.Zero(t, l.truncateFrom)
}

func TestLogEntriesOmitsWhatLogLacks(t *testing.T) {
	const beyondEnd = 99
	s := leaderWithVoters(t, 1)
	s.Propose([]byte("x"))

	entries := s.LogEntries(0, beyondEnd)
	require.Len(t, entries, 3, "the log holds the configuration, the leader's no-op and x")

	s.settle()
	s.compact() // A snapshot replaces all three entries.
	entries = s.LogEntries(0, beyondEnd)
	require.Empty(t, entries)

	// A range that ends before it begins is empty too, and must not cause a panic.
	reversedRange := s.LogEntries(2, 1)
	require.Empty(t, reversedRange)
}

// BenchmarkLogOutgrowsAMillionEntries measures an append that must copy the log's full array. The copy
// blocks the Raft loop for a time that grows with the log.
func BenchmarkLogOutgrowsAMillionEntries(b *testing.B) {
	const count = 1_000_000
	full := make([]Entry, count)
	for b.Loop() {
		l := log{entries: full}
		l.append(Entry{Index: count + 1})
	}
}
