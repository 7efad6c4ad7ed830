package kvstore

import (
	"fmt"
	"strings"
	"testing"
	"unsafe"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestChangesAreInTheOrderOfTheLog(t *testing.T) {
	s := New()
	applied(t, s, Operation{Op: Set, Key: []byte("a"), Value: []byte("1")})
	applied(t, s, Operation{Op: Del, Key: []byte("a")}, Operation{Op: Set, Key: []byte("b"), Value: []byte("2"), TTL: 30})
	applied(t, s, Operation{Op: Del, Key: []byte("never there")})
	want := []Change{{Entry{"a", "1", 1, 0}, false}, {Entry{"a", "", 2, 0}, true}, {Entry{"b", "2", 2, 30}, false}}
	for after := range raft.Index(5) {
		list, at, _, complete := s.Changes(after)
		require.True(t, complete)
		assert.Equal(t, raft.Index(3), at)
		assert.Equal(t, want[[]int{0, 1, 3, 3, 3}[after]:], append([]Change{}, list...))
	}
}

// allChanges reads until there are no more.
func allChanges(t *testing.T, s *Store, after raft.Index) (all []Change) {
	for {
		list, at, next, complete := s.Changes(after)
		require.True(t, complete)
		if all = append(all, list...); next != nil {
			assert.Equal(t, s.applied, at)
			return all
		}
		require.Greater(t, at, after)
		after = at
	}
}

func TestReaderGetsFewChangesAtATime(t *testing.T) {
	s := New()
	for range 100 {
		applied(t, s, Operation{Op: Set, Key: []byte("large"), Value: make([]byte, blockBytes/4)})
	}
	list, at, _, _ := s.Changes(0)
	assert.Len(t, list, 4)
	assert.Equal(t, raft.Index(4), at)
	assert.Len(t, allChanges(t, s, 0), 100)

	var many []Operation
	for k := range blockChanges - 1 {
		many = append(many, Operation{Op: Set, Key: fmt.Append(nil, k)})
	}
	for range 3 {
		applied(t, s, many...)
	}
	list, at, _, _ = s.Changes(100)
	assert.Len(t, list, 2*len(many), "the second command was cut")
	assert.Equal(t, raft.Index(102), at)
	assert.Len(t, allChanges(t, s, 100), 3*len(many))
}

func TestNextChangeWakesThoseWhoWait(t *testing.T) {
	s := New()
	_, _, one, _ := s.Changes(0)
	_, _, two, _ := s.Changes(0)
	s.Apply(1, command(t, Del, "never there", ""))
	select {
	case <-one:
		t.Fatal("nothing has changed")
	default:
	}
	s.Apply(2, command(t, Set, "x", ""))
	<-one
	<-two
	_, _, next, _ := s.Changes(2)
	install, err := s.Restore(strings.NewReader(string(written(t, sample(t).Snapshot()))))
	require.NoError(t, err)
	install()
	<-next
}

func TestOldChangesAreForgotten(t *testing.T) {
	for name, size := range map[string]int{"many": 1, "large": maxHistoryBytes / 100} {
		s := New()
		value := strings.Repeat("v", size)
		for i := range raft.Index(3*maxHistoryCommands + 5) {
			s.Apply(i+1, command(t, Set, fmt.Sprint(uint64(i%7)), value))
			if size > 1 && i > 250 {
				break
			}
		}
		c := &s.history
		list := allChanges(t, s, c.after)
		assert.Equal(t, c.after+1, list[0].Index)
		assert.Equal(t, s.applied, list[len(list)-1].Index)
		assert.LessOrEqual(t, len(list), maxHistoryCommands)
		assert.LessOrEqual(t, len(list)*size, maxHistoryBytes)
		assert.Greater(t, len(list), 90, name)
		_, _, _, complete := s.Changes(c.after - 1)
		assert.False(t, complete)
	}
}

// They may have come in the same message as others, and stay in memory with them.
func TestCommandsWithoutAChangeCountToo(t *testing.T) {
	s := New()
	refused := Operation{Op: Set, Key: []byte("x"), Value: make([]byte, 1<<20), Conditional: true, If: 99}
	for range 2 * maxHistoryBytes >> 20 {
		applied(t, s, refused)
		applied(t, s, Operation{Op: Set, Key: []byte("small")})
	}
	list := allChanges(t, s, s.history.after)
	assert.InDelta(t, maxHistoryBytes>>20, len(list), 1)
}

func TestChangesBeforeASnapshotAreUnknown(t *testing.T) {
	s := restored(t, written(t, sample(t).Snapshot()))
	_, at, _, complete := s.Changes(9)
	assert.False(t, complete)
	assert.Equal(t, raft.Index(10), at)
	assert.False(t, s.Remembers(9))
	_, _, _, complete = s.Changes(10)
	assert.True(t, complete)
	assert.True(t, s.Remembers(10))
}

func TestDeletingAMissingKeyIsNoChange(t *testing.T) {
	s := New()
	applied(t, s, Operation{Op: Del, Key: []byte("never there")}, Operation{Op: Set, Key: []byte("x")})
	assert.Equal(t, []Change{{Entry: Entry{Key: "x", Index: 1}}}, allChanges(t, s, 0))
}

// largestTransaction returns the most operations that fit into one command.
func largestTransaction() (operations []Operation) {
	for k := range MaxListBytes / (OperationBytes + 5) {
		operations = append(operations, Operation{Op: Set, Key: fmt.Appendf(nil, "%05d", k)})
	}
	return operations
}

// Hundreds of watches may read the same transaction at once.
func TestReadersShareTheChanges(t *testing.T) {
	s := New()
	applied(t, s, largestTransaction()...)
	assert.Zero(t, testing.AllocsPerRun(10, func() { s.SharedChanges(0) }))
}

// The changes of a transaction can take several times the memory of its command.
func TestHistoryCountsTheMemoryOfItsChanges(t *testing.T) {
	s := New()
	for range 8 {
		applied(t, s, largestTransaction()...)
	}
	kept := len(allChanges(t, s, s.history.after))
	assert.Positive(t, kept)
	assert.LessOrEqual(t, kept*int(unsafe.Sizeof(Change{})), maxHistoryBytes)
}

func TestHistoryCountsValuesThatAreNotInTheCommand(t *testing.T) {
	var h history
	computed := string(make([]byte, maxHistoryBytes))
	for i := range raft.Index(3) {
		h.add(nil, []Change{{Entry: Entry{Value: computed, Index: i + 1}}})
		assert.Equal(t, i, h.after)
	}
}
