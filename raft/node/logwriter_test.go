package node

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// frames is a Log that counts the entries of each Save call.
type frames []int

func (f *frames) Save(saves ...raft.Save) error {
	n := 0
	for _, s := range saves {
		n += len(s.Entries)
	}
	*f = append(*f, n)
	return nil
}

func (*frames) MarkIdle() error { return nil }

// saveEntry submits entry i, and reports whether the writer writes now.
func saveEntry(w *logWriter, i raft.Index, isLeader bool, commitIndex raft.Index) bool {
	w.Save(raft.Save{Seq: uint64(i), Term: 1, Entries: []raft.Entry{{Index: i, Term: 1}}}, func(error) {})
	w.schedule(isLeader, commitIndex)
	select {
	case <-w.wake:
		w.writeQueue()
		return true
	default:
		return false
	}
}

func newTestWriter(log Log) *logWriter {
	return newLogWriter(log, handleAtOnce, debugLog{logger: slog.New(slog.DiscardHandler)})
}

func TestLeadersEntriesWaitForTheCommitOfEarlierOnes(t *testing.T) {
	var log frames
	w := newTestWriter(&log)
	require.True(t, saveEntry(w, 1, true, 0), "there is no earlier one")
	require.False(t, saveEntry(w, 2, true, 0))
	require.True(t, saveEntry(w, 3, true, 1))
	require.Equal(t, frames{1, 2}, log)
}

func TestOtherSavesDoNotWait(t *testing.T) {
	w := newTestWriter(&frames{})
	require.True(t, saveEntry(w, 1, true, 0))
	require.True(t, saveEntry(w, 2, false, 0))
}

func TestManySavesDoNotWait(t *testing.T) {
	w := newTestWriter(&frames{})
	require.True(t, saveEntry(w, 1, true, 0))
	for i := range raft.Index(maxQueuedSaves - 1) {
		require.False(t, saveEntry(w, i+2, true, 0))
	}
	require.True(t, saveEntry(w, maxQueuedSaves+1, true, 0))
}
