package kvstore

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// This file tests that a snapshot captures the whole state at one index. restore_test.go covers old
// and invalid snapshots.

var update = flag.Bool("update", false, "write the golden file anew")

func TestSnapshotMatchesGoldenFile(t *testing.T) {
	const golden = "testdata/snapshot-2.hex"
	s := sampleStore(t)

	got := hex.Dump(serialize(t, s.Snapshot()))

	if *update {
		require.NoError(t, os.WriteFile(golden, []byte(got), 0o644))
	}
	want := testkit.ReadFile(t, golden)
	assert.Equal(t, want, got, "running clusters have snapshots in this format: "+
		"add a new format and a file for it, then run go test ./kvstore -run Golden -update")
}

func TestSnapshotRoundTrip(t *testing.T) {
	keys := rapid.StringMatching(`[a-d]{1,4}`)
	mostlySets := rapid.SampledFrom([]Op{Set, Set, Set, Del})
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		commands := rapid.IntRange(0, 200).Draw(t, "commands")
		for range commands {
			o := Operation{Op: mostlySets.Draw(t, "op"), Key: []byte(keys.Draw(t, "key"))}
			if o.Op == Set {
				o.Value = []byte(rapid.String().Draw(t, "value"))
			}
			applyOps(t, s, o)
		}

		snapshot := serialize(t, s.Snapshot())
		restored := storeFromBytes(t, snapshot)
		rewritten := serialize(t, restored.Snapshot())

		require.Equal(t, s.Hash(), restored.Hash())
		require.Equal(t, s.Len(), restored.Len())
		require.Equal(t, s.Bytes(), restored.Bytes())
		require.Equal(t, snapshot, rewritten, "equal states must have equal snapshots")

		for range 50 {
			later := setOp(keys.Draw(t, "later key"), "later")
			applyOps(t, s, later)
			applyOps(t, restored, later)
		}
		require.Equal(t, s.Hash(), restored.Hash(), "the stores must stay equal after further commands")
	})
}

func TestSnapshotHoldsTheLargestKeysAndValues(t *testing.T) {
	s := New()
	for k := range 3 {
		key := strings.Repeat("k", MaxKeyBytes-1) + fmt.Sprint(k)
		applyOps(t, s, setOp(key, strings.Repeat("v", MaxValueBytes)))
	}

	restored := storeFromSnapshot(t, s.Snapshot())

	assert.Equal(t, s.Hash(), restored.Hash())
}

func TestSnapshotHoldsTTLs(t *testing.T) {
	s := sampleStore(t)
	applyOps(t, s, setOp("y", "1").withTTL(30))

	restored := storeFromSnapshot(t, s.Snapshot())

	got, _ := restored.Entry("y")
	assert.Equal(t, Entry{Key: "y", Value: "1", Index: s.applied, TTL: 30}, got)
	assert.Equal(t, s.Hash(), restored.Hash())
}

func TestReplicasThatReplaceATTLDifferentlyHaveDifferentHashes(t *testing.T) {
	s := sampleStore(t)
	applyOps(t, s, setOp("y", "1").withTTL(30))
	restored := storeFromSnapshot(t, s.Snapshot())

	applyOps(t, s, setOp("y", "1").withTTL(31))
	applyOps(t, restored, setOp("y", "1").withTTL(30))

	assert.NotEqual(t, s.Hash(), restored.Hash(), "a set must replace the key's TTL, and the hash must cover the TTL")
}

// Once the last key with a TTL is gone, a release without TTLs can read the snapshots again.
func TestSnapshotUsesTheTTLFormatOnlyWhileAKeyHasATTL(t *testing.T) {
	s := sampleStore(t)

	applyOps(t, s, setOp("y", "1").withTTL(30))
	format := serialize(t, s.Snapshot())[0]
	assert.EqualValues(t, ttlSnapshotFormat, format)

	applyOps(t, s, setOp("y", "1").withTTL(31)) // A replaced TTL must leave no trace either.
	applyOps(t, s, delOp("y"))
	format = serialize(t, s.Snapshot())[0]
	assert.EqualValues(t, snapshotFormat, format)
}

func TestSnapshotIsUnaffectedByLaterTTLs(t *testing.T) {
	keys := []struct {
		name          string
		ttl, laterTTL int
	}{
		{name: "extended", ttl: 10, laterTTL: 20},
		{name: "made permanent", ttl: 10, laterTTL: noTTL},
		{name: "made temporary", ttl: noTTL, laterTTL: 20},
	}
	leader := newLeader(t)
	for _, key := range keys {
		leader.setWithTTL(key.name, key.ttl)
	}

	snapshot := leader.Snapshot()
	for _, key := range keys {
		leader.setWithTTL(key.name, key.laterTTL)
	}
	restored := storeFromSnapshot(t, snapshot)

	for _, key := range keys {
		got, _ := restored.Entry(key.name)
		assert.Equal(t, key.ttl, got.TTL, "the TTL of key %q", key.name)
	}
}

// If a snapshot included commands after its index, a server that restored the snapshot would apply
// those commands twice (dragonboat 7d5dc73).
func TestSnapshotExcludesCommandsAppliedWhileItIsWritten(t *testing.T) {
	const keys = 5000
	key := func(k int) string { return fmt.Sprintf("key%d", scatter(k, keys)) }
	s := New()
	for k := 1; k <= keys; k++ {
		applyOps(t, s, setOp(key(k), "old"))
	}
	wantHash := s.Hash()
	snapshot := s.Snapshot()
	want := serialize(t, snapshot)

	// The writer pauses in its first call. Without the pause, WriteTo might finish before the first change.
	var got bytes.Buffer
	paused, resume := make(chan struct{}), make(chan struct{})
	pausingWriter := writerFunc(func(p []byte) (int, error) {
		if !isClosed(paused) {
			close(paused)
			<-resume
		}
		return got.Write(p)
	})
	var writing sync.WaitGroup
	writing.Go(func() {
		_, err := snapshot.WriteTo(pausingWriter)
		assert.NoError(t, err)
	})
	<-paused

	// Each key is written twice, and every third write is a deletion. The first half of the writes
	// happen during the pause, and the second half race with WriteTo.
	for index := keys + 1; index <= 3*keys; index++ {
		if index == 2*keys {
			close(resume)
		}
		if index%3 == 0 {
			applyOps(t, s, delOp(key(index/2)))
		} else {
			applyOps(t, s, setOp(key(index/2), "new"))
		}
	}
	writing.Wait()

	assert.Equal(t, want, got.Bytes())
	restored := storeFromBytes(t, got.Bytes())
	assert.Equal(t, wantHash, restored.Hash())
	assert.NotEqual(t, wantHash, s.Hash(), "the store itself must have changed")
}

// Snapshot modifies the store's trees to mark their nodes as shared. This test lets the race detector
// check that Snapshot takes the right lock.
func TestSnapshotsAndReadsMayRunConcurrently(t *testing.T) {
	const goroutines, rounds = 4, 100
	s := sampleStore(t)

	var readers sync.WaitGroup
	for range goroutines {
		readers.Go(func() {
			for range rounds {
				s.Get("x")
				restored := storeFromSnapshot(t, s.Snapshot())

				assert.Equal(t, s.Hash(), restored.Hash())
			}
		})
	}
	readers.Wait()
}

func TestSnapshotReturnsTheWritersError(t *testing.T) {
	const keys, valueBytes = 1000, 1000
	const diskBytes = keys * valueBytes / 10
	s := New()
	for k := range keys {
		applyOps(t, s, setOp(fmt.Sprintf("key%d", k), strings.Repeat("v", valueBytes)))
	}
	errDiskFull := errors.New("no space left on device")
	free := diskBytes
	smallDisk := writerFunc(func(p []byte) (int, error) {
		if len(p) > free {
			return free, errDiskFull
		}
		free -= len(p)
		return len(p), nil
	})

	written, err := s.Snapshot().WriteTo(smallDisk)

	assert.ErrorIs(t, err, errDiskFull)
	assert.EqualValues(t, diskBytes, written)
}

// The first WriteTo releases the entries, so a second would write a valid snapshot that lacks all keys.
func TestSingleUseSnapshotCannotBeWrittenTwice(t *testing.T) {
	snapshot := New().SingleUseSnapshot()
	serialize(t, snapshot)

	_, err := snapshot.WriteTo(io.Discard)

	assert.Error(t, err)
}

func TestSnapshotBytesCountsSessionsAndResults(t *testing.T) {
	// All writes set the same key, so the snapshot consists almost entirely of slots and stored results.
	s := New()
	id := openSession(t, s)
	setX := []Operation{setOp("x", "")}
	for slot := range MaxSlots {
		idempotency := Idempotency{ID: NewRequestID(fmt.Sprint(slot), setX), Window: MaxSlots}
		applyCommand(t, s, Command{Session: id, Slot: slot, Seq: 1, Operations: setX, Idempotency: idempotency})
	}
	require.Len(t, s.results.records, MaxSlots)

	estimate := s.SnapshotBytes()

	actual := len(serialize(t, s.Snapshot()))
	assert.InEpsilon(t, actual, estimate, 0.01)
}

// storeWithAMillionKeys returns a store whose keys have 10 bytes, and whose values have 32 bytes.
func storeWithAMillionKeys(b *testing.B) *Store {
	const keys = 1_000_000
	s := New()
	value := strings.Repeat("v", 32)
	for k := range keys {
		key := fmt.Sprintf("key%07d", scatter(k, keys))
		s.Apply(s.applied+1, encodeOps(b, setOp(key, value)))
	}
	return s
}

func BenchmarkSnapshotOfAMillionKeys(b *testing.B) {
	s := storeWithAMillionKeys(b)

	b.ReportAllocs()
	for b.Loop() {
		written, err := s.Snapshot().WriteTo(io.Discard)
		require.NoError(b, err)
		b.SetBytes(written)
	}
}

func BenchmarkRestoreOfAMillionKeys(b *testing.B) {
	snapshot := serialize(b, storeWithAMillionKeys(b).Snapshot())
	heapBefore := liveHeapBytes()

	var restored *Store
	b.ReportAllocs()
	b.SetBytes(int64(len(snapshot)))
	for b.Loop() {
		restored = storeFromBytes(b, snapshot)
	}

	used := liveHeapBytes() - heapBefore
	b.ReportMetric(float64(used)/float64(restored.Len()), "kept-B/key")
	runtime.KeepAlive(snapshot) // The snapshot is part of heapBefore.
}
