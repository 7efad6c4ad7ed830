package kvstore

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"unsafe"
	"weak"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests that the store frees the data that it no longer needs, and avoids needless copies.

// weakPointerTo returns a pointer that becomes nil once the garbage collector has freed the bytes of s.
func weakPointerTo(s string) weak.Pointer[byte] { return weak.Make(unsafe.StringData(s)) }

// leakDetector writes to a store, and tracks the keys and values that its writes overwrite or delete.
type leakDetector struct {
	store    *Store
	random   *rand.Rand
	replaced []weak.Pointer[byte]
}

// write sets or deletes a key. A set gets one of two TTLs or none, at random.
func (d *leakDetector) write(t *testing.T, op Op, key string) {
	const writesPerSnapshot = 1000
	ttls := []int{noTTL, 1000, 2000}
	o := Operation{Op: op, Key: []byte(key)}
	if op == Set {
		// Go packs tiny objects into one allocation, where a live object would keep its neighbors in memory.
		o.Value = []byte("too long to share a tiny allocation")
		o.TTL = ttls[d.random.IntN(len(ttls))]
	}

	// Unlike Store.Entry, scan yields the store's own copy of the key.
	for old := range scan(&d.store.entries, &d.store.ttls, key, "") {
		d.replaced = append(d.replaced, weakPointerTo(old.Key), weakPointerTo(old.Value))
	}
	applyOps(t, d.store, o)

	if d.random.IntN(writesPerSnapshot) == 0 {
		d.store.Snapshot() // Later writes must copy the tree nodes that they change.
	}
}

// countLeaks returns how many of the keys and values replaced since its last call are still in memory.
func (d *leakDetector) countLeaks() (leaks int) {
	runtime.GC()
	for _, pointer := range d.replaced {
		if pointer.Value() != nil {
			leaks++
		}
	}
	d.replaced = nil
	runtime.KeepAlive(d.store) // Freeing the whole store would hide its leaks.
	return leaks
}

func TestStoreFreesReplacedKeysAndValues(t *testing.T) {
	const keys = 3000
	forEachPairOfKeyOrders(t, func(t *testing.T, seed uint64, createOrder, changeOrder keyOrder) {
		random := rand.New(rand.NewPCG(seed, 1))
		detector := leakDetector{store: New(), random: random}
		detector.store.Tick(leaderTerm, nil) // A leader's TTL timers also refer to keys.
		for _, k := range createOrder(random, keys) {
			detector.write(t, Set, numberedKey(k))
		}

		for _, round := range []struct {
			name         string
			op           Op
			restoreFirst bool
		}{
			{name: "overwriting", op: Set},
			{name: "deleting", op: Del},
			{name: "overwriting in a restored store", op: Set, restoreFirst: true},
			{name: "deleting in a restored store", op: Del},
		} {
			if round.restoreFirst {
				detector.store = storeFromSnapshot(t, detector.store.Snapshot())
			}
			detector.store.Tick(leaderTerm, nil)

			// A quarter of the keys stay unchanged, so that live items remain next to the replaced items.
			for _, k := range changeOrder(random, keys) {
				if random.IntN(4) > 0 {
					detector.write(t, round.op, numberedKey(k))
				}
			}

			leaks := detector.countLeaks()
			require.Zero(t, leaks, "old keys or values are still in memory after %s", round.name)
		}
	})
}

// A restored key shares an allocation with its value, so keeping the key would keep the old value.
func TestRestoredStoreFreesOverwrittenValues(t *testing.T) {
	const keys, valueBytes = 2000, 4 << 10
	setAllKeys := func(s *Store, value string) {
		for k := range keys {
			applyOps(t, s, setOp(fmt.Sprintf("key%04d", k), value))
		}
	}
	original := New()
	setAllKeys(original, strings.Repeat("v", valueBytes))
	snapshot := serialize(t, original.Snapshot())
	restored := storeFromBytes(t, snapshot)
	heapBefore := liveHeapBytes()

	setAllKeys(restored, "")

	freed := heapBefore - liveHeapBytes()
	assert.Greater(t, freed, int64(keys*valueBytes*9/10), "over nine tenths of the old values must be freed")
	runtime.KeepAlive(snapshot) // Only the old values may count as freed.
	runtime.KeepAlive(restored)
}

func TestSingleUseSnapshotFreesWhatItHasWritten(t *testing.T) {
	s := New()
	setAllKeys := func() {
		for k := range keysForThreeLevels {
			applyOps(t, s, setOp(numberedKey(k), strings.Repeat("v", 100)))
		}
	}
	setAllKeys()
	firstValue := weakPointerTo(valueOf(s, numberedKey(0)))
	want := serialize(t, s.Snapshot())
	snapshot := s.SingleUseSnapshot()
	setAllKeys() // Now only the snapshot refers to the old values.

	// The writer looks for the first value once, when it has received a tenth of the snapshot.
	var got bytes.Buffer
	freedEarly := false
	tenth := len(want) / 10
	writer := writerFunc(func(p []byte) (int, error) {
		if got.Len() < tenth && got.Len()+len(p) >= tenth {
			runtime.GC()
			freedEarly = firstValue.Value() == nil
		}
		return got.Write(p)
	})

	_, err := snapshot.WriteTo(writer)

	require.NoError(t, err)
	assert.True(t, freedEarly, "the first value must be freed while the snapshot is being written")
	assert.True(t, bytes.Equal(want, got.Bytes()), "SingleUseSnapshot must write the same bytes as Snapshot")
}

// The Raft log keeps the commands in memory, so copying their values would double the memory.
func TestLargestValuesShareTheMemoryOfTheirCommands(t *testing.T) {
	s := New()
	value := strings.Repeat("v", MaxValueBytes)
	var log [][]byte
	for k := range 16 {
		log = append(log, encodeOps(t, setOp(fmt.Sprint(k), value)))
	}
	heapBefore := liveHeapBytes()

	for _, cmd := range log {
		s.Apply(s.applied+1, cmd)
	}

	used := liveHeapBytes() - heapBefore
	assert.Less(t, used, int64(MaxValueBytes), "the store must not copy even one value")
	assert.Equal(t, value, valueOf(s, "3"))
	runtime.KeepAlive(log)
}

// If a value shared the memory of its transaction, the transaction's other values could not be freed.
func TestLargeValueDoesNotKeepItsTransactionInMemory(t *testing.T) {
	const (
		transactions = 8
		keptBytes    = 600 << 10
		deletedBytes = 400 << 10
	)
	heapBefore := liveHeapBytes()
	s := New()

	for k := range transactions {
		applyOps(t, s,
			setOp(fmt.Sprint(k), strings.Repeat("v", keptBytes)),
			setOp("deleted", strings.Repeat("v", deletedBytes)))
	}
	applyOps(t, s, delOp("deleted"))
	s.changes.restart(0) // This empties the change buffer, which Size does not count.

	used := liveHeapBytes() - heapBefore
	assert.Less(t, used, s.Size()*11/10, "the heap must exceed Size by less than a tenth")
}

// The leader inspects each write before proposing it, so every write in flight would add its allocations.
func TestInspectingATransactionAllocatesNothing(t *testing.T) {
	s := New()
	var operations []Operation
	for k := range 1000 {
		operations = append(operations, setOp(numberedKey(k), ""))
	}
	cmd := encodeOps(t, operations...)

	var err error
	allocations := testing.AllocsPerRun(1, func() {
		err = Validate(cmd)
		MaxGrowth(cmd)
		s.Growth(cmd)
	})

	assert.NoError(t, err)
	assert.Zero(t, allocations)
}
