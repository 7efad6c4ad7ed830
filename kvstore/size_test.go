package kvstore

import (
	"bytes"
	"fmt"
	"runtime"
	"strconv"
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestGrowthPredictsSize(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		for i := range raft.Index(20) {
			var operations []Operation
			for _, key := range rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"a", "bb", "ccc"}), 1, 3, rapid.ID).Draw(t, "keys") {
				o := Operation{Op: Del, Key: []byte(key)}
				if rapid.Bool().Draw(t, "set") {
					o.Op, o.Value, o.TTL = Set, make([]byte, rapid.IntRange(0, 500).Draw(t, "bytes")), rapid.IntRange(0, 1).Draw(t, "ttl")
				}
				operations = append(operations, o)
			}
			cmd, err := Encode(Command{Operations: operations})
			require.NoError(t, err)
			before, g := s.Size(), s.Growth(cmd)
			s.Apply(i+1, cmd)
			require.Equal(t, before+g.Added-g.Freed, s.Size())
			require.LessOrEqual(t, g.Added, MaxGrowth(cmd))
		}
	})
}

func TestRestoreKeepsTheSize(t *testing.T) {
	s, restored := New(), New()
	applied(t, s, Operation{Op: Set, Key: []byte("a"), Value: []byte("1")}, Operation{Op: Set, Key: []byte("b"), TTL: 5})
	var snapshot bytes.Buffer
	_, err := s.Snapshot().WriteTo(&snapshot)
	require.NoError(t, err)
	install, err := restored.Restore(&snapshot)
	require.NoError(t, err)
	install()
	assert.EqualValues(t, 3+2*KeyOverhead+TTLOverhead, restored.Size())
}

func TestRetriesDoNotGrow(t *testing.T) {
	s := New()
	s.Apply(1, OpenSession())
	encode := func(c Command) []byte {
		c.Operations = []Operation{{Op: Set, Key: []byte("x")}}
		cmd, err := Encode(c)
		require.NoError(t, err)
		return cmd
	}
	numbered := encode(Command{Session: 1, Seq: 1})
	evicted := encode(Command{Idempotency: Idempotency{ID: RequestID{1}, Window: 1, Position: 1, HasPosition: true}})
	keyed := encode(Command{Idempotency: Idempotency{ID: RequestID{2}, Window: 1}})
	for k, cmd := range [][]byte{numbered, evicted, keyed} {
		require.Positive(t, s.Growth(cmd).Added)
		s.Apply(raft.Index(2*k+2), cmd)
		s.Apply(raft.Index(2*k+3), command(t, Del, "x", ""))
	}
	for _, cmd := range [][]byte{numbered, evicted, keyed} {
		assert.Zero(t, s.Growth(cmd))
	}
	assert.Positive(t, s.Growth(encode(Command{Session: 1, Seq: 2})).Added, "the next request in the slot")
}

// Keys in descending order leave the B-tree's nodes half full, which is the worst case.
func TestSizeCoversTheHeapOfTinyKeys(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for ttl := range 2 {
		before, s := heap(), New()
		s.Tick(1, nil) // a leader also has timers
		for k := range 30_000 {
			applied(t, s, Operation{Op: Set, Key: fmt.Appendf(nil, "key/%06d", 30_000-k), Value: []byte("0123456789"), TTL: ttl})
		}
		s.history.restart(0) // bounded, and not part of the size
		used := heap() - before
		assert.LessOrEqual(t, used, s.Size(), "TTL %d", ttl)
		if strconv.IntSize == 64 { // all nodes count the same overhead, although 32-bit pointers need less
			assert.Greater(t, used, s.Size()*2/3, "TTL %d", ttl)
		}
	}
}
