package kvstore

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// This file tests the estimates on which the storage quota rests. Size estimates the memory of a store,
// and Growth predicts how a command would change Size.

// drawTransaction draws sets and deletions. It uses only three keys, so that it often changes an existing key.
func drawTransaction(t *rapid.T) []Operation {
	allKeys := []string{"a", "bb", "ccc"}
	keys := rapid.SliceOfNDistinct(rapid.SampledFrom(allKeys), 1, len(allKeys), rapid.ID).Draw(t, "keys")
	var operations []Operation
	for _, key := range keys {
		o := delOp(key)
		if rapid.Bool().Draw(t, "set") {
			valueBytes := rapid.IntRange(0, 500).Draw(t, "bytes")
			ttl := rapid.IntRange(noTTL, 1).Draw(t, "ttl")
			o = setOp(key, strings.Repeat("v", valueBytes)).withTTL(ttl)
		}
		operations = append(operations, o)
	}
	return operations
}

func TestGrowthPredictsSize(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		for range 20 {
			cmd := encodeOps(t, drawTransaction(t)...)
			sizeBefore := s.Size()

			growth := s.Growth(cmd)
			applyEncoded(t, s, cmd)

			require.Equal(t, sizeBefore+growth.Added-growth.Freed, s.Size())
			require.LessOrEqual(t, growth.Added, MaxGrowth(cmd))
		}
	})
}

// The store does not execute a retry, so the quota must not reject it.
func TestGrowthOfARetryIsZero(t *testing.T) {
	s := New()
	id := openSession(t, s)
	setX := []Operation{setOp("x", "")}
	// Window is how many results of writes with an idempotency key the store keeps, so the second such write evicts
	// the result of the first. Position is an index from before the write's first attempt. The store skips a write if
	// it has evicted any result since that index, because the write may be a retry.
	evicted := Idempotency{ID: RequestID{1}, Window: 1, Position: s.applied, HasPosition: true}
	stored := Idempotency{ID: RequestID{2}, Window: 1}
	writes := []struct {
		name string
		cmd  []byte
	}{
		{"write in a session", encodeCommand(t, Command{Session: id, Seq: 1, Operations: setX})},
		{"write whose result is evicted", encodeCommand(t, Command{Idempotency: evicted, Operations: setX})},
		{"write whose result is stored", encodeCommand(t, Command{Idempotency: stored, Operations: setX})},
	}
	for _, write := range writes {
		growth := s.Growth(write.cmd)
		require.Positive(t, growth.Added, "first attempt of the %s", write.name)
		applyEncoded(t, s, write.cmd)
		applyOps(t, s, delOp("x")) // Executing the write again would now add a key.
	}

	for _, write := range writes {
		growth := s.Growth(write.cmd)
		assert.Zero(t, growth, "retry of the %s", write.name)
	}

	// A session numbers its requests separately in each of its slots, and these requests use slot 0. A request is a
	// retry only if the slot has already reached its Seq.
	nextRequest := encodeCommand(t, Command{Session: id, Seq: 2, Operations: setX})
	growth := s.Growth(nextRequest)
	assert.Positive(t, growth.Added, "the next request in the slot is not a retry")
}

func TestRestoreKeepsTheSize(t *testing.T) {
	s := New()
	applyOps(t, s, setOp("a", "1"), setOp("b", "").withTTL(5))
	const sizeOfA = len("a") + len("1") + KeyOverhead
	const sizeOfB = len("b") + KeyOverhead + TTLOverhead

	restored := storeFromSnapshot(t, s.Snapshot())

	assert.EqualValues(t, sizeOfA+sizeOfB, restored.Size())
}

func TestSizeCoversTheMemoryOfTinyKeys(t *testing.T) {
	const keys = 30_000
	for name, ttl := range map[string]int{"without a TTL": noTTL, "with a TTL": 1} {
		t.Run(name, func(t *testing.T) {
			heapBefore := liveHeapBytes()
			s := New()
			s.Tick(leaderTerm, nil) // A leader also needs memory for TTL timers.

			// Keys in descending order leave the B-tree's nodes half full, which is the worst case.
			for k := keys; k > 0; k-- {
				applyOps(t, s, setOp(fmt.Sprintf("key/%06d", k), "0123456789").withTTL(ttl))
			}
			s.changes.restart(0) // This empties the change buffer, which Size does not count.

			used := liveHeapBytes() - heapBefore
			assert.LessOrEqual(t, used, s.Size(), "Size must not underestimate the memory")
			// Size is the same on every platform, so it overestimates more where pointers have 32 bits.
			if strconv.IntSize == 64 {
				assert.Greater(t, used, s.Size()*2/3, "Size must overestimate the memory by less than half")
			}
		})
	}
}
