package kvstore

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	"dbdb/raft"
	"dbdb/raft/replica"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

var _ replica.StateMachine = (*Store)(nil)

func command(t require.TestingT, op Op, key, value string) []byte {
	data, err := Encode(one(Operation{Op: op, Key: []byte(key), Value: []byte(value)}))
	require.NoError(t, err)
	return data
}

func TestKeyHasValueAndIndexOfLastSet(t *testing.T) {
	s := New()
	assert.Nil(t, s.Apply(2, command(t, Set, "x", "1")))
	assert.Nil(t, s.Apply(5, command(t, Set, "x", "2")))
	value, modIndex, found := s.Get("x")
	assert.Equal(t, "2", value)
	assert.Equal(t, raft.Index(5), modIndex)
	assert.True(t, found)
	assert.Equal(t, raft.Index(5), s.applied)
}

func TestEmptyValueIsNoMissingKey(t *testing.T) {
	s := New()
	s.Apply(1, command(t, Set, "x", ""))
	_, _, found := s.Get("x")
	assert.True(t, found)
	_, _, found = s.Get("y")
	assert.False(t, found)
}

func TestDelRemovesKeyAndMayBeRepeated(t *testing.T) {
	s := New()
	s.Apply(1, command(t, Set, "x", "1"))
	assert.Nil(t, s.Apply(2, command(t, Del, "x", "")))
	assert.Nil(t, s.Apply(3, command(t, Del, "x", "")))
	_, modIndex, found := s.Get("x")
	assert.False(t, found)
	assert.Zero(t, modIndex)
	assert.Zero(t, s.Len())
}

// applied carries out operations and returns what happened.
func applied(t require.TestingT, s *Store, operations ...Operation) Result {
	cmd, err := Encode(Command{Operations: operations})
	require.NoError(t, err)
	i := s.applied + 1
	r, err := DecodeResult(i, s.Apply(i, cmd))
	require.NoError(t, err)
	return r
}

func TestListTakesEffectAtOneIndexOrNotAtAll(t *testing.T) {
	s := New()
	a, b, c := []byte("a"), []byte("b"), []byte("c")
	r := applied(t, s,
		Operation{Op: Set, Key: a, Value: []byte("1"), Conditional: true}, // it must not exist
		Operation{Op: Set, Key: b, Value: []byte("1")})
	assert.Equal(t, Result{Outcome: Done, Index: 1}, r)

	r = applied(t, s,
		Operation{Op: Set, Key: a, Value: []byte("2"), Conditional: true, If: 1},
		Operation{Op: Check, Key: b, Conditional: true, If: 1},
		Operation{Op: Del, Key: c})
	assert.Equal(t, Result{Outcome: Done, Index: 2}, r)

	before := entriesOf(s)
	r = applied(t, s,
		Operation{Op: Del, Key: a},
		Operation{Op: Check, Key: b, Conditional: true, If: 1},
		Operation{Op: Check, Key: c, Conditional: true, If: 1})
	assert.Equal(t, Result{Outcome: ConditionFailed, Index: 0, Operation: 2}, r, "c does not exist")
	r = applied(t, s, Operation{Op: Set, Key: a, Value: []byte("3"), Conditional: true, If: 1})
	assert.Equal(t, Result{Outcome: ConditionFailed, Index: 2}, r)
	assert.Equal(t, before, entriesOf(s))
}

func TestResultDecodesToItself(t *testing.T) {
	for _, r := range []Result{
		{Index: 7}, {Index: 3}, {Index: 7, Replayed: true}, {Outcome: ConditionFailed}, {Outcome: ConditionFailed, Index: 5, Operation: 1 << 16},
		{Outcome: UnknownSession}, {Outcome: Refused}, {Outcome: StalePosition},
	} {
		got, err := DecodeResult(7, r.encode(7))
		require.NoError(t, err)
		assert.Equal(t, r, got)
	}
	for _, data := range []string{"\x01", "refused", "\x09\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"} {
		_, err := DecodeResult(7, []byte(data))
		assert.Error(t, err)
	}
}

// The log has them too, and memory for both would be needed twice.
func TestLargeValuesShareTheMemoryOfTheirCommands(t *testing.T) {
	s := New()
	var log [][]byte
	for i := range 16 {
		log = append(log, command(t, Set, fmt.Sprint(i), strings.Repeat("v", MaxValueBytes)))
	}
	before := heapInUse()
	for i, cmd := range log {
		s.Apply(raft.Index(i+1), cmd)
	}
	assert.Less(t, heapInUse()-before, int64(MaxValueBytes))
	value, _, _ := s.Get("3")
	assert.Equal(t, strings.Repeat("v", MaxValueBytes), value)
	runtime.KeepAlive(log)
}

func TestDifferentStatesHaveDifferentHashes(t *testing.T) {
	hash := func(cmds ...[]byte) uint64 {
		s := New()
		for i, cmd := range cmds {
			s.Apply(raft.Index(i+1), cmd)
		}
		return s.Hash()
	}
	seen := map[uint64]string{}
	for name, h := range map[string]uint64{
		"empty":          hash(),
		"ab=c":           hash(command(t, Set, "ab", "c")),
		"a=bc":           hash(command(t, Set, "a", "bc")),
		"a=bc twice":     hash(command(t, Set, "a", "bc"), command(t, Set, "a", "bc")),
		"deleted again":  hash(command(t, Set, "a", "bc"), command(t, Del, "a", "")),
		"a session":      hash(OpenSession()),
		"only a del":     hash(command(t, Del, "a", "")),
		"two keys":       hash(command(t, Set, "a", "b"), command(t, Set, "b", "a")),
		"two keys later": hash(command(t, Set, "b", "a"), command(t, Set, "a", "b")),
	} {
		assert.Empty(t, seen[h], "same hash as %s", name)
		seen[h] = name
	}
}

func TestHashIsTheSameInEveryProcess(t *testing.T) {
	s := New()
	s.Apply(3, command(t, Set, "x", "23"))
	assert.Equal(t, uint64(0xc866489b46f93d18), s.Hash())
}

func TestStoreBehavesLikeMap(t *testing.T) {
	type pair struct {
		value    string
		modIndex raft.Index
	}
	rapid.Check(t, func(t *rapid.T) {
		s, replay, model := New(), New(), map[string]pair{}
		for i := raft.Index(1); i <= raft.Index(rapid.IntRange(0, 60).Draw(t, "commands")); i++ {
			key := rapid.StringMatching(`[a-d]{1,2}`).Draw(t, "key")
			cmd := command(t, Del, key, "")
			if rapid.Bool().Draw(t, "set") {
				value := rapid.String().Draw(t, "value")
				cmd = command(t, Set, key, value)
				model[key] = pair{value, i}
			} else {
				delete(model, key)
			}
			s.Apply(i, cmd)
			replay.Apply(i, cmd)
		}
		require.Equal(t, len(model), s.Len())
		bytes := 0
		for key, want := range model {
			bytes += len(key) + len(want.value)
			value, modIndex, found := s.Get(key)
			require.True(t, found)
			require.Equal(t, want, pair{value, modIndex})
		}
		require.Equal(t, bytes, s.Bytes())
		require.Equal(t, replay.Hash(), s.Hash())
	})
}

func TestReadersSeeWholeEntriesWhileWriterRuns(t *testing.T) {
	s := New()
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for last := raft.Index(0); last < 500; {
				value, modIndex, found := s.Get("x")
				if found {
					assert.Equal(t, fmt.Sprint(uint64(modIndex)), value, "value and index are of one entry")
				}
				assert.GreaterOrEqual(t, modIndex, last, "a reader never goes back")
				last = max(modIndex, last)
				_ = s.Hash()
			}
		})
	}
	for i := raft.Index(1); i <= 500; i++ {
		s.Apply(i, command(t, Set, "x", fmt.Sprint(uint64(i))))
	}
	readers.Wait()
}

func BenchmarkApply(b *testing.B) {
	b.ReportAllocs()
	s := New()
	cmds := make([][]byte, 1024)
	for i := range cmds {
		cmds[i] = command(b, Set, fmt.Sprintf("key%d", i), "a value of some bytes")
	}
	for i := 0; b.Loop(); i++ {
		s.Apply(raft.Index(i+1), cmds[i%len(cmds)])
	}
}

func BenchmarkApplyInSession(b *testing.B) {
	s := New()
	id := open(b, s)
	c := Command{Session: id, Operations: []Operation{{Op: Set, Key: []byte("key"), Value: []byte("a value of some bytes")}}}
	b.ReportAllocs()
	for i := 1; b.Loop(); i++ {
		c.Slot, c.Seq = i%256, uint64(i)
		cmd, err := Encode(c)
		if err != nil {
			b.Fatal(err)
		}
		s.Apply(raft.Index(i+1), cmd)
	}
}

func BenchmarkGet(b *testing.B) {
	s := New()
	keys := make([]string, 10_000)
	for i := range keys {
		keys[i] = fmt.Sprintf("key%d", i)
		s.Apply(raft.Index(i+1), command(b, Set, keys[i], "a value of some bytes"))
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if _, _, found := s.Get(keys[i*7919%len(keys)]); !found {
			b.Fatal(keys[i*7919%len(keys)])
		}
	}
}
