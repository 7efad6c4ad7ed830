package kvstore

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"unsafe"
	"weak"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A weak pointer to each key and value that is overwritten or deleted shows whether anything still holds it.
func TestStoreKeepsNoDeadKeyOrValue(t *testing.T) {
	for seed := range len(keyOrders) * len(keyOrders) {
		r := rand.New(rand.NewPCG(uint64(seed), 1))
		s := New()
		var dead []weak.Pointer[byte]
		write := func(k int, op Op) {
			o := Operation{Op: op, Key: []byte(numberedKey(k))}
			if op == Set {
				o.Value = []byte("too long to share a tiny allocation")
				o.TTL = r.IntN(3) * 1000
			}
			for old := range scan(&s.entries, &s.ttls, string(o.Key), "") {
				dead = append(dead, weak.Make(unsafe.StringData(old.Key)), weak.Make(unsafe.StringData(old.Value)))
			}
			applied(t, s, o)
			if r.IntN(1000) == 0 {
				s.Snapshot() // Later writes copy their nodes.
			}
		}
		// Each round changes some of the keys, so that live items stay next to dead ones.
		for round, op := range []Op{Set, Set, Del, Set, Del} {
			if round == 3 {
				s = restored(t, written(t, s.Snapshot()))
			}
			s.Tick(1, nil) // A leader also has timers.
			order := keyOrders[seed%len(keyOrders)]
			if round > 0 {
				order = keyOrders[seed/len(keyOrders)]
			}
			for _, k := range order(r, 3000) {
				if round == 0 || r.IntN(4) > 0 {
					write(k, op)
				}
			}
			runtime.GC()
			alive := 0
			for _, p := range dead {
				if p.Value() != nil {
					alive++
				}
			}
			require.Zero(t, alive, "seed %d, round %d: still in memory, of %d dead keys and values", seed, round, len(dead))
			dead = nil
			runtime.KeepAlive(s)
		}
	}
}

func TestSingleUseSnapshotReleasesWhatItHasWritten(t *testing.T) {
	s := New()
	setAll := func() {
		for k := range threeLevels {
			applied(t, s, Operation{Op: Set, Key: []byte(numberedKey(k)), Value: make([]byte, 100)})
		}
	}
	setAll()
	first, _, _ := s.Get(numberedKey(0))
	overwritten := weak.Make(unsafe.StringData(first))
	want, snapshot := written(t, s.Snapshot()), s.SingleUseSnapshot()
	setAll()

	var got []byte
	released := false
	_, err := snapshot.WriteTo(writerFunc(func(p []byte) (int, error) {
		if tenth := len(want) / 10; len(got) < tenth && len(got)+len(p) >= tenth {
			runtime.GC()
			released = overwritten.Value() == nil
		}
		got = append(got, p...)
		return len(p), nil
	}))
	require.NoError(t, err)
	assert.True(t, released)
	assert.True(t, bytes.Equal(want, got), "it writes the same bytes as Snapshot")
}

// A second snapshot without entries would look valid, and lose all keys.
func TestSingleUseSnapshotCannotBeWrittenTwice(t *testing.T) {
	snapshot := New().SingleUseSnapshot()
	written(t, snapshot)
	_, err := snapshot.WriteTo(io.Discard)
	assert.Error(t, err)
}

func TestLargeValueDoesNotKeepItsTransaction(t *testing.T) {
	const transactions, kept, deleted = 8, 600 << 10, 400 << 10
	before, s := heapInUse(), New()
	for k := range transactions {
		applied(t, s,
			Operation{Op: Set, Key: fmt.Append(nil, k), Value: make([]byte, kept)},
			Operation{Op: Set, Key: []byte("deleted"), Value: make([]byte, deleted)})
	}
	applied(t, s, Operation{Op: Del, Key: []byte("deleted")})
	s.history.restart(0) // The history is bounded, and not part of the size.
	assert.Less(t, heapInUse()-before, s.Size()*11/10)
}

// Every request in flight takes these steps, so their memory would multiply.
func TestInspectingATransactionAllocatesNothing(t *testing.T) {
	var operations []Operation
	for k := range 1000 {
		operations = append(operations, Operation{Op: Set, Key: []byte(numberedKey(k))})
	}
	cmd, err := Encode(Command{Operations: operations})
	require.NoError(t, err)
	s := New()
	assert.Zero(t, testing.AllocsPerRun(1, func() {
		err = Validate(cmd)
		MaxGrowth(cmd)
		s.Growth(cmd)
	}))
	assert.NoError(t, err)
}

func TestLockQueuesAreBounded(t *testing.T) {
	for name, poll := range map[string]func(k int) (key, id string){
		"one lock":   func(k int) (string, string) { return "job", fmt.Sprintf("%064d", k) },
		"many locks": func(k int) (string, string) { return fmt.Sprint(k), fmt.Sprintf("%064d", k) },
		"long keys":  func(k int) (string, string) { return fmt.Sprintf("%01024d", k/2), fmt.Sprint(k) },
	} {
		l := contended(t, "first")
		join := func(k int) error {
			key, id := poll(k)
			id, key, _ = strings.Cut(id+" "+key, " ") // Both are parts of one request.
			_, _, err := l.AwaitTurn(t.Context(), key, id, 0)
			return err
		}
		before, admitted := heapInUse(), 0
		for admitted < 100_000 && join(admitted) == nil {
			admitted++
		}
		assert.Less(t, heapInUse()-before, int64(maxQueueBytes), name)
		assert.ErrorIs(t, join(admitted), raft.ErrBusy, name)
		assert.False(t, l.poll("first"), "a waiter keeps its place")
		l.pass(2.2)
		assert.Zero(t, l.queues.bytes, name)
		assert.NoError(t, join(admitted), name)
	}
}
