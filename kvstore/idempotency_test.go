package kvstore

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests keyed writes, which are writes with an idempotency key. The store keeps their latest
// results in a table, and replays a result when a client retries.
//
// The table's floor is the index of the latest write whose result was evicted. A write's position is an
// index that was committed before its first attempt. A position below the floor is stale, because the
// store may have executed the write and forgotten it.

// smallWindow is how many results the table keeps in these tests.
const smallWindow = 2

func keyedWrite(idempotencyKey string, operations ...Operation) Command {
	id := NewRequestID(idempotencyKey, operations)
	return Command{Operations: operations, Idempotency: Idempotency{ID: id, Window: smallWindow}}
}

func (c Command) withPosition(position raft.Index) Command {
	c.Idempotency.Position = position
	c.Idempotency.HasPosition = true
	return c
}

// storeAfterEviction returns a store that has set x to "old", "a" and "b" at the indexes 1 to 3, each
// time with the value as the idempotency key. The first write's result is evicted, so the floor is 1.
func storeAfterEviction(t *testing.T) (s *Store, evicted Command) {
	t.Helper()
	s = New()
	evicted = keyedWrite("old", setOp("x", "old")).withPosition(0)
	result := applyCommand(t, s, evicted)
	require.Equal(t, Result{Outcome: Done, Index: 1}, result)
	applyCommand(t, s, keyedWrite("a", setOp("x", "a")))
	applyCommand(t, s, keyedWrite("b", setOp("x", "b")))
	return s, evicted
}

func TestKeyedRetryThroughAnotherSessionIsReplayed(t *testing.T) {
	s := New()
	firstSession := openSession(t, s)
	secondSession := openSession(t, s)
	write := keyedWrite("k", setOp("x", "old"))
	write.Session, write.Seq = firstSession, 1
	first := applyCommand(t, s, write)
	require.Equal(t, Result{Outcome: Done, Index: s.applied}, first)
	applyOps(t, s, setOp("x", "new"))

	write.Session = secondSession
	retry := applyCommand(t, s, write)

	assert.Equal(t, Result{Outcome: Done, Index: first.Index, Replayed: true}, retry)
	assert.Equal(t, "new", valueOf(s, "x"))
}

func TestKeyedRetryReplaysAFailedCondition(t *testing.T) {
	s := New()
	taken := applyOps(t, s, setOp("x", "taken"))
	create := keyedWrite("k", setOp("x", "late").ifAbsent())
	first := applyCommand(t, s, create)
	require.Equal(t, Result{Outcome: ConditionFailed, Index: taken.Index}, first)
	applyOps(t, s, delOp("x")) // The condition would hold now.

	retry := applyCommand(t, s, create)

	assert.Equal(t, Result{Outcome: ConditionFailed, Index: taken.Index, Replayed: true}, retry)
	assert.Zero(t, s.Len())
}

func TestRequestIDDependsOnKeyAndOperationsButNotOnTheirOrder(t *testing.T) {
	id := NewRequestID("k", []Operation{setOp("x", "1"), delOp("y")})

	otherOrder := NewRequestID("k", []Operation{delOp("y"), setOp("x", "1")})
	otherKey := NewRequestID("l", []Operation{setOp("x", "1"), delOp("y")})
	otherValue := NewRequestID("k", []Operation{setOp("x", "2"), delOp("y")})

	assert.Equal(t, id, otherOrder)
	assert.NotEqual(t, id, otherKey)
	assert.NotEqual(t, id, otherValue)
}

func TestEvictedWriteWithAPositionIsNotAppliedAgain(t *testing.T) {
	s, evicted := storeAfterEviction(t)

	retry := applyCommand(t, s, evicted)

	assert.Equal(t, Result{Outcome: StalePosition}, retry)
	assert.Equal(t, "b", valueOf(s, "x"))
}

func TestEvictedWriteWithoutAPositionIsAppliedAgain(t *testing.T) {
	s, evicted := storeAfterEviction(t)
	evicted.Idempotency.HasPosition = false

	retry := applyCommand(t, s, evicted)

	assert.Equal(t, Result{Outcome: Done, Index: s.applied}, retry)
}

func TestPositionAtTheFloorIsAccepted(t *testing.T) {
	const floor = 1
	s, evicted := storeAfterEviction(t)
	applyCommand(t, s, evicted) // A rejected retry must not raise the floor.

	result := applyCommand(t, s, keyedWrite("new", setOp("x", "new")).withPosition(floor))

	assert.Equal(t, Done, result.Outcome)
}

func TestPositionFromTheFutureIsRejected(t *testing.T) {
	s := New()
	ownIndex := s.applied + 1

	result := applyCommand(t, s, keyedWrite("k", setOp("x", "1")).withPosition(ownIndex))

	assert.Equal(t, Result{Outcome: StalePosition}, result)
}

func TestSnapshotKeepsTheResultTableAsOfItsIndex(t *testing.T) {
	s, evicted := storeAfterEviction(t)
	// A retry in a session leaves the outcome StalePosition in a slot, which Restore must accept too.
	evicted.Session = openSession(t, s)
	evicted.Seq = 1
	applyCommand(t, s, evicted)
	wantHash := s.Hash()

	snapshot := s.Snapshot()
	for k := range 5 * smallWindow {
		applyCommand(t, s, keyedWrite(fmt.Sprint(k), setOp("x", "later")))
	}
	restored := storeFromSnapshot(t, snapshot)

	assert.Equal(t, wantHash, restored.Hash())

	evicted.Seq++ // With a new sequence number, the retry gets past the session and reaches the table.
	retry := applyCommand(t, restored, evicted)
	assert.Equal(t, Result{Outcome: StalePosition}, retry, "the floor must be restored")

	retry = applyCommand(t, restored, keyedWrite("a", setOp("x", "a")))
	assert.Equal(t, Result{Outcome: Done, Index: 2, Replayed: true}, retry, "the results must be restored")
}

// goldenRequestID is the ID of the write x=1 with the idempotency key "k", in hexadecimal.
const goldenRequestID = "b91bd710f035e226ac4ecd159b3fa71b"

// The logs of running clusters contain this encoding.
func TestKeyedCommandEncodingNeverChanges(t *testing.T) {
	const want = "04" + // format
		"0000000000000000" + "0000" + "0000000000000000" + // session, slot, seq
		goldenRequestID + "00000002" + "0000000000000001" + // request ID, window, position plus 1
		"01" + "0001" + "00000001" + "78" + "31" // Set, key length, value length, "x", "1"

	cmd, err := Encode(keyedWrite("k", setOp("x", "1")).withPosition(0))

	require.NoError(t, err)
	assert.Equal(t, want, hex.EncodeToString(cmd))
	assert.EqualValues(t, IdempotencyVersion, Needs(cmd))
}

// The snapshots of running clusters contain this encoding.
func TestResultTableEncodingNeverChanges(t *testing.T) {
	const want = "04" + "0000000000000001" + "00" + // format, applied index, session count
		"0000000000000000" + "00000001" + // floor, record count
		goldenRequestID + "0000000000000001" + // the record: request ID, log index
		"00" + "0000000000000001" + "00000000" + // the record's result: Done, index, operation
		"0001" + "00000001" + "0000000000000001" + "78" + "31" + // the entry: two lengths, index, "x", "1"
		"000000000000" + "0000000000000001" // the trailer: zeros, entry count
	s := New()
	applyCommand(t, s, keyedWrite("k", setOp("x", "1")).withPosition(0))

	snapshot := serialize(t, s.Snapshot())

	assert.Equal(t, want, hex.EncodeToString(snapshot))
}

func TestRestoreRejectsAMalformedResultTable(t *testing.T) {
	const unappliedIndex = 9
	for name, corrupt := range map[string]func(*resultTable){
		"record at the floor":          func(table *resultTable) { table.floor = table.records[0].index },
		"duplicate ID":                 func(table *resultTable) { table.records[1].id = table.records[0].id },
		"index in the future":          func(table *resultTable) { table.records[1].index = unappliedIndex },
		"outcome that is never stored": func(table *resultTable) { table.records[1].result.Outcome = Superseded },
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := storeAfterEviction(t)
			corrupt(&s.results)
			snapshot := serialize(t, s.Snapshot())

			_, err := New().Restore(bytes.NewReader(snapshot))

			assert.ErrorIs(t, err, ErrMalformedSnapshot)
		})
	}
}

func TestFullResultTableTakesLessThan20MB(t *testing.T) {
	const (
		megabyte = 1_000_000
		// The table turns over many times, because deletions can make a Go map grow.
		writes          = 10 * IdempotencyWindow
		writesPerSample = IdempotencyWindow / 2
	)
	s := New()
	check := checkOp("x").ifAbsent() // A check stores no key, so only the table grows.
	heapBefore := liveHeapBytes()

	var peak int64
	for k := range writes {
		write := keyedWrite(fmt.Sprint(k), check)
		write.Idempotency.Window = IdempotencyWindow
		s.executeKeyed(raft.Index(k+1), nil, write)
		if k%writesPerSample == 0 {
			peak = max(peak, liveHeapBytes()-heapBefore)
		}
	}

	t.Logf("the table took up to %.1f MB", float64(peak)/megabyte)
	assert.Len(t, s.results.indexes, IdempotencyWindow)
	assert.Less(t, peak, int64(20*megabyte))
}
