package kvstore

import (
	"bytes"
	"fmt"
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// keyed returns a command with an idempotency key, for a table of two results.
func keyed(key string, operations ...Operation) Command {
	return Command{Operations: operations, Idempotency: Idempotency{ID: NewRequestID(key, operations), Window: 2}}
}

func (c Command) since(position raft.Index) Command {
	c.Idempotency.Position, c.Idempotency.HasPosition = position, true
	return c
}

// run applies a command as the next entry.
func run(t require.TestingT, s *Store, c Command) Result {
	cmd, err := Encode(c)
	require.NoError(t, err)
	i := s.applied + 1
	r, err := DecodeResult(i, s.Apply(i, cmd))
	require.NoError(t, err)
	return r
}

func valueOfX(s *Store) string {
	value, _, _ := s.Get("x")
	return value
}

func TestKeyedRetryThroughAnotherSessionIsReplayed(t *testing.T) {
	s, c := New(), keyed("k", setTo("old"))
	first, second := open(t, s), open(t, s)
	c.Session, c.Seq = first, 1
	assert.Equal(t, Result{Index: 3}, run(t, s, c))
	applied(t, s, setTo("new"))
	c.Session = second
	assert.Equal(t, Result{Index: 3, Replayed: true}, run(t, s, c))
	assert.Equal(t, "new", valueOfX(s))
}

func TestKeyedFailedPreconditionStaysFailed(t *testing.T) {
	s, create := New(), setTo("late")
	create.Conditional = true
	applied(t, s, setTo("taken"))
	assert.Equal(t, Result{Outcome: ConditionFailed, Index: 1}, run(t, s, keyed("k", create)))
	applied(t, s, Operation{Op: Del, Key: []byte("x")})
	assert.Equal(t, Result{Outcome: ConditionFailed, Index: 1, Replayed: true}, run(t, s, keyed("k", create)))
	assert.Zero(t, s.Len())
}

func TestRequestIDCoversKeyAndOperationsInAnyOrder(t *testing.T) {
	x, y := setTo("1"), Operation{Op: Del, Key: []byte("y")}
	id := NewRequestID("k", []Operation{x, y})
	assert.Equal(t, id, NewRequestID("k", []Operation{y, x}))
	assert.NotEqual(t, id, NewRequestID("l", []Operation{x, y}))
	assert.NotEqual(t, id, NewRequestID("k", []Operation{setTo("2"), y}))
}

// evicted returns a store that has applied x=old with the position 0, and evicted its result.
func evicted(t *testing.T) (*Store, Command) {
	s, old := New(), keyed("old", setTo("old")).since(0)
	require.Equal(t, Result{Index: 1}, run(t, s, old))
	run(t, s, keyed("a", setTo("a")))
	run(t, s, keyed("b", setTo("b")))
	return s, old
}

func TestEvictedWriteWithAPositionIsNotAppliedAgain(t *testing.T) {
	s, old := evicted(t)
	assert.Equal(t, Result{Outcome: StalePosition}, run(t, s, old))
	assert.Equal(t, "b", valueOfX(s))
	assert.Equal(t, Done, run(t, s, keyed("new", setTo("new")).since(1)).Outcome, "a position at the floor is recent enough")
}

func TestEvictedWriteWithoutAPositionIsAppliedAgain(t *testing.T) {
	s, _ := evicted(t)
	assert.Equal(t, Result{Index: 4}, run(t, s, keyed("old", setTo("old"))))
}

func TestPositionFromTheFutureIsRejected(t *testing.T) {
	assert.Equal(t, Result{Outcome: StalePosition}, run(t, New(), keyed("k", setTo("1")).since(1)))
}

func TestSnapshotHasResultsAndFloorOfItsIndex(t *testing.T) {
	s, old := evicted(t)
	old.Session, old.Seq = open(t, s), 1
	run(t, s, old) // its slot now holds a StalePosition
	snapshot, hash := s.Snapshot(), s.Hash()
	for k := range 10 {
		run(t, s, keyed(fmt.Sprint(k), setTo("later")))
	}
	r := restored(t, written(t, snapshot))
	assert.Equal(t, hash, r.Hash())
	old.Seq++
	assert.Equal(t, Result{Outcome: StalePosition}, run(t, r, old))
	assert.Equal(t, Result{Index: 2, Replayed: true}, run(t, r, keyed("a", setTo("a"))))
}

// These bytes are in the logs and snapshots of running clusters.
func TestKeyedFormatsDoNotChange(t *testing.T) {
	const id = "b91bd710f035e226ac4ecd159b3fa71b"
	s, c := New(), keyed("k", setTo("1")).since(0)
	cmd, err := Encode(c)
	require.NoError(t, err)
	assert.Equal(t, "04"+"000000000000000000000000000000000000"+id+"00000002"+"0000000000000001"+"01000100000001"+"7831", fmt.Sprintf("%x", cmd))
	assert.EqualValues(t, IdempotencyVersion, Needs(cmd))
	run(t, s, c)
	assert.Equal(t, "04"+"0000000000000001"+"00"+ // index, sessions
		"0000000000000000"+"00000001"+id+"0000000000000001"+"00000000000000000100000000"+ // floor, one record
		"0001000000010000000000000001"+"7831"+"0000000000000000000000000001", fmt.Sprintf("%x", written(t, s.Snapshot())))
}

func TestMalformedResultTableIsRefused(t *testing.T) {
	for name, damage := range map[string]func(*resultTable){
		"floor above a record": func(r *resultTable) { r.floor = 2 },
		"duplicate ID":         func(r *resultTable) { r.records[1].id = r.records[0].id },
		"index in the future":  func(r *resultTable) { r.records[1].index = 9 },
		"not a result":         func(r *resultTable) { r.records[1].result.Outcome = Superseded },
	} {
		s, _ := evicted(t)
		damage(&s.results)
		_, err := New().Restore(bytes.NewReader(written(t, s.Snapshot())))
		assert.ErrorIs(t, err, ErrMalformedSnapshot, name)
	}
}

// Several windows pass, because deletions can make a Go map grow.
func TestFullResultTableTakesLessThan20MB(t *testing.T) {
	s, before, peak := New(), heapInUse(), int64(0)
	check := Operation{Op: Check, Key: []byte("x"), Conditional: true}
	for k := range 10 * IdempotencyWindow {
		c := keyed(fmt.Sprint(k), check)
		c.Idempotency.Window = IdempotencyWindow
		s.executeKeyed(raft.Index(k+1), nil, c)
		if k%(IdempotencyWindow/2) == 0 {
			peak = max(peak, heapInUse()-before)
		}
	}
	assert.Len(t, s.results.indexes, IdempotencyWindow)
	assert.Less(t, peak, int64(20e6))
	t.Logf("%.1f MB", float64(peak)/1e6)
}
