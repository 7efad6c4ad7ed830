package kvstore

import (
	"fmt"
	"sync"
	"testing"

	"dbdb/raft"
	"dbdb/raft/replica"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// This file tests sets, deletions, transactions and reads, and the hash that compares replicas.

var _ replica.StateMachine = (*Store)(nil)

func TestGetReturnsTheValueAndIndexOfTheLastSet(t *testing.T) {
	s := New()

	first := s.Apply(2, encodeOps(t, setOp("x", "1")))
	second := s.Apply(5, encodeOps(t, setOp("x", "2")))
	value, modIndex, found := s.Get("x")

	assert.Nil(t, first, "Apply encodes success as nil")
	assert.Nil(t, second, "Apply encodes success as nil")
	assert.True(t, found)
	assert.Equal(t, "2", value)
	assert.Equal(t, raft.Index(5), modIndex)
	assert.Equal(t, raft.Index(5), s.applied)
}

func TestGetTellsAnEmptyValueFromAMissingKey(t *testing.T) {
	s := New()
	applyOps(t, s, setOp("empty", ""))

	_, _, foundEmpty := s.Get("empty")
	_, _, foundMissing := s.Get("missing")

	assert.True(t, foundEmpty)
	assert.False(t, foundMissing)
}

func TestDelRemovesTheKeyAndMayBeRepeated(t *testing.T) {
	s := New()
	s.Apply(1, encodeOps(t, setOp("x", "1")))

	first := s.Apply(2, encodeOps(t, delOp("x")))
	second := s.Apply(3, encodeOps(t, delOp("x")))

	assert.Nil(t, first, "Apply encodes success as nil")
	assert.Nil(t, second, "deleting a missing key succeeds too")
	_, modIndex, found := s.Get("x")
	assert.False(t, found)
	assert.Zero(t, modIndex)
	assert.Zero(t, s.Len())
}

func TestTransactionTakesEffectAtOneIndexIfAllConditionsHold(t *testing.T) {
	s := New()

	created := applyOps(t, s, setOp("a", "1").ifAbsent(), setOp("b", "1"))
	updated := applyOps(t, s, setOp("a", "2").ifIndex(1), checkOp("b").ifIndex(1), delOp("c"))

	assert.Equal(t, Result{Outcome: Done, Index: 1}, created)
	assert.Equal(t, Result{Outcome: Done, Index: 2}, updated)
	want := map[string]entry{"a": {value: "2", modIndex: 2}, "b": {value: "1", modIndex: 1}}
	assert.Equal(t, want, entriesOf(s))
}

// The result names the operation whose condition failed, and the index that its key actually has.
func TestCommandChangesNothingIfAConditionFails(t *testing.T) {
	for name, tc := range map[string]struct {
		operations []Operation
		want       Result
	}{
		"key is missing": {
			operations: []Operation{delOp("a"), checkOp("b").ifIndex(1), checkOp("c").ifIndex(1)},
			want:       Result{Outcome: ConditionFailed, Operation: 2, Index: 0},
		},
		"key was overwritten": {
			operations: []Operation{setOp("a", "3").ifIndex(1)},
			want:       Result{Outcome: ConditionFailed, Operation: 0, Index: 2},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := New()
			s.Apply(1, encodeOps(t, setOp("a", "1"), setOp("b", "1")))
			s.Apply(2, encodeOps(t, setOp("a", "2")))
			before := entriesOf(s)

			result := applyOps(t, s, tc.operations...)

			assert.Equal(t, tc.want, result)
			assert.Equal(t, before, entriesOf(s))
		})
	}
}

func TestStoreBehavesLikeAMap(t *testing.T) {
	keys := rapid.StringMatching(`[a-d]{1,2}`)
	rapid.Check(t, func(t *rapid.T) {
		s, otherReplica := New(), New()
		model := map[string]entry{}

		lastIndex := raft.Index(rapid.IntRange(0, 60).Draw(t, "commands"))
		for index := raft.Index(1); index <= lastIndex; index++ {
			key := keys.Draw(t, "key")
			var cmd []byte
			if rapid.Bool().Draw(t, "set") {
				value := rapid.String().Draw(t, "value")
				cmd = encodeOps(t, setOp(key, value))
				model[key] = entry{value: value, modIndex: index}
			} else {
				cmd = encodeOps(t, delOp(key))
				delete(model, key)
			}
			s.Apply(index, cmd)
			otherReplica.Apply(index, cmd)
		}

		wantBytes := 0
		for key, want := range model {
			value, modIndex, found := s.Get(key)
			require.True(t, found, "key %q", key)
			require.Equal(t, want, entry{value: value, modIndex: modIndex}, "key %q", key)
			wantBytes += len(key) + len(want.value)
		}
		require.Equal(t, len(model), s.Len())
		require.Equal(t, wantBytes, s.Bytes())
		require.Equal(t, otherReplica.Hash(), s.Hash())
	})
}

func TestConcurrentReadersSeeWholeWritesInOrder(t *testing.T) {
	const readerCount, lastIndex = 4, 500
	valueAt := func(index raft.Index) string { return fmt.Sprintf("%d", index) }
	s := New()
	readUntilLastWrite := func() {
		var newestSeen raft.Index
		for newestSeen < lastIndex {
			value, modIndex, found := s.Get("x")
			if found {
				assert.Equal(t, valueAt(modIndex), value, "the value and the index must come from the same write")
			}
			assert.GreaterOrEqual(t, modIndex, newestSeen, "a reader must not see an older write after a newer write")
			newestSeen = max(modIndex, newestSeen)
			s.Hash() // The race detector checks that Hash may run during Apply.
		}
	}

	var readers sync.WaitGroup
	for range readerCount {
		readers.Go(readUntilLastWrite)
	}
	for index := raft.Index(1); index <= lastIndex; index++ {
		s.Apply(index, encodeOps(t, setOp("x", valueAt(index))))
	}
	readers.Wait()
}

func TestDifferentStatesHaveDifferentHashes(t *testing.T) {
	set := func(key, value string) []byte { return encodeOps(t, setOp(key, value)) }
	del := func(key string) []byte { return encodeOps(t, delOp(key)) }
	// The state includes the applied index, so even the logs that leave no keys lead to different states.
	logs := map[string][][]byte{
		"empty":          {},
		"ab=c":           {set("ab", "c")},
		"a=bc":           {set("a", "bc")},
		"a=bc twice":     {set("a", "bc"), set("a", "bc")},
		"set, then del":  {set("a", "bc"), del("a")},
		"only a session": {OpenSession()},
		"only a del":     {del("a")},
		"a, then b":      {set("a", "b"), set("b", "a")},
		"b, then a":      {set("b", "a"), set("a", "b")},
		"TTL of 30 s":    {encodeOps(t, setOp("y", "1").withTTL(30))},
		"TTL of 31 s":    {encodeOps(t, setOp("y", "1").withTTL(31))},
	}

	nameByHash := map[uint64]string{}
	for name, log := range logs {
		s := New()
		for _, cmd := range log {
			applyEncoded(t, s, cmd)
		}

		hash := s.Hash()

		other, collides := nameByHash[hash]
		assert.False(t, collides, "the logs %q and %q lead to the same hash", name, other)
		nameByHash[hash] = name
	}
}

func TestHashIsTheSameInEveryProcess(t *testing.T) {
	const recordedHash uint64 = 0xc866489b46f93d18
	s := New()
	s.Apply(3, encodeOps(t, setOp("x", "23")))

	hash := s.Hash()

	assert.Equal(t, recordedHash, hash)
}

const benchmarkValue = "a value of some bytes"

func BenchmarkApply(b *testing.B) {
	s := New()
	cmds := make([][]byte, 1024)
	for k := range cmds {
		cmds[k] = encodeOps(b, setOp(fmt.Sprintf("key%d", k), benchmarkValue))
	}

	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		s.Apply(raft.Index(i+1), cmds[i%len(cmds)])
	}
}

func BenchmarkApplyInSession(b *testing.B) {
	const slotsInUse = 256
	s := New()
	command := commandOf(setOp("key", benchmarkValue))
	command.Session = openSession(b, s)

	b.ReportAllocs()
	for i := 1; b.Loop(); i++ {
		command.Slot, command.Seq = i%slotsInUse, uint64(i)
		cmd, err := Encode(command)
		if err != nil {
			b.Fatal(err)
		}
		s.Apply(raft.Index(i+1), cmd)
	}
}

func BenchmarkGet(b *testing.B) {
	s := New()
	keys := make([]string, 10_000)
	for k := range keys {
		keys[k] = fmt.Sprintf("key%d", k)
		applyOps(b, s, setOp(keys[k], benchmarkValue))
	}

	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		key := keys[scatter(i, len(keys))]
		if _, _, found := s.Get(key); !found {
			b.Fatalf("key %q is missing", key)
		}
	}
}
