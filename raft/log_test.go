package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Messages in flight share the log's array (etcd-io/raft#34).
func TestTruncationKeepsEntriesInFlight(t *testing.T) {
	l := newLog(Snapshot{}, logOf(members(1), 1, 1, 1, 1))
	sent := l.between(2, 4)
	l.truncate(3)
	l.append(Entry{Index: 3, Term: 2}, Entry{Index: 4, Term: 2})
	require.Equal(t, []Term{1, 1, 1}, []Term{sent[0].Term, sent[1].Term, sent[2].Term})
}

func TestLogWithBase(t *testing.T) {
	l := log{base: 10, baseTerm: 3, entries: []Entry{{Index: 11, Term: 3}, {Index: 12, Term: 4}}}
	require.Equal(t, Index(12), l.lastIndex())
	require.Equal(t, Term(3), l.term(10))
	require.True(t, l.matches(10, 3))
	require.False(t, l.matches(9, 3), "an unknown term is not 0 (etcd-io/raft 76f1249)")
	require.False(t, l.matches(13, 4))
	require.Panics(t, func() { l.term(9) })
	require.Equal(t, Index(11), l.firstOfTerm(11))
	require.Equal(t, Index(10), l.lastIndexWithTermUpTo(2, 12))
}

func TestTruncationIsSavedOnlyForSubmittedEntries(t *testing.T) {
	l := newLog(Snapshot{}, logOf(members(1), 1, 1))
	l.append(Entry{Index: 3, Term: 1}, Entry{Index: 4, Term: 1})
	l.truncate(4)
	require.Zero(t, l.truncateFrom)
	l.truncate(2)
	l.append(Entry{Index: 2, Term: 2})
	require.Equal(t, Index(2), l.truncateFrom)
	require.Equal(t, Index(2), l.unsavedFrom)
	l.truncate(1)
	require.Equal(t, Index(1), l.truncateFrom, "the lowest index counts")
}

func TestEmptyRangeOfLog(t *testing.T) {
	l := newLog(Snapshot{}, nil)
	require.Empty(t, l.between(1, 0))
	require.True(t, l.matches(0, 0))
}

func TestLogIsCompactedForwardOnly(t *testing.T) {
	l := newLog(Snapshot{}, logOf(members(1), 1, 1, 1, 1, 1))
	l.compact(4)
	l.compact(3)
	require.Equal(t, Index(4), l.base, "the log only shrinks")
	l.reset(20, 3)
	require.Equal(t, Index(20), l.lastIndex())
	require.Equal(t, Term(3), l.lastTerm())
}

func TestCompactionFreesRemovedEntries(t *testing.T) {
	l := newLog(Snapshot{}, logOf(members(1), 1, 1, 1, 1))
	sent := l.between(2, 4)
	l.compact(2)
	require.NotSame(t, &sent[1], &l.entries[0], "otherwise the array would keep 1 and 2")
	l.truncate(3)
	l.append(Entry{Index: 3, Term: 2})
	require.Equal(t, []Term{1, 1, 1}, []Term{sent[0].Term, sent[1].Term, sent[2].Term})
	require.Equal(t, Term(1), l.term(2), "the base keeps its term")
	require.Equal(t, Index(3), l.truncateFrom)
}

func TestEntriesThatSnapshotCoversAreNotSaved(t *testing.T) {
	l := newLog(Snapshot{}, nil)
	l.append(logOf(members(1), 1, 1, 1, 1)...)
	l.compact(3)
	require.Equal(t, Index(4), l.unsavedFrom)
	l.reset(9, 2)
	require.Equal(t, Index(10), l.unsavedFrom)
	require.Zero(t, l.truncateFrom)
}

func TestLogEntriesOmitsWhatLogLacks(t *testing.T) {
	s := leaderOf(t, 1)
	s.Propose([]byte("x"))
	require.Len(t, s.LogEntries(0, 99), 3)
	s.settle()
	s.compact()
	require.Empty(t, s.LogEntries(0, 99))
	require.Empty(t, s.LogEntries(2, 1))
}

// When the log's array is full, append copies it. That step of the Raft loop grows with the log.
func BenchmarkLogOutgrowsAMillionEntries(b *testing.B) {
	const count = 1_000_000
	full := make([]Entry, count)
	for b.Loop() {
		l := log{entries: full}
		l.append(Entry{Index: count + 1})
	}
}
