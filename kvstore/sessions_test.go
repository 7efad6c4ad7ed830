package kvstore

import (
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// write carries out a request of a session in the next entry.
func write(t require.TestingT, s *Store, session raft.Index, slot int, seq uint64, operations ...Operation) Result {
	cmd, err := Encode(Command{Session: session, Slot: slot, Seq: seq, Operations: operations})
	require.NoError(t, err)
	i := s.applied + 1
	r, err := DecodeResult(i, s.Apply(i, cmd))
	require.NoError(t, err)
	return r
}

// open opens a session in the next entry.
func open(t require.TestingT, s *Store) (id raft.Index) {
	i := s.applied + 1
	r, err := DecodeResult(i, s.Apply(i, OpenSession()))
	require.NoError(t, err)
	require.Equal(t, Result{Outcome: Done, Index: i}, r)
	return r.Index
}

func setTo(value string) Operation { return Operation{Op: Set, Key: []byte("x"), Value: []byte(value)} }

func TestRepeatedRequestGetsTheFirstResult(t *testing.T) {
	s := New()
	id := open(t, s)
	assert.Equal(t, Result{Outcome: Done, Index: 2}, write(t, s, id, 0, 1, setTo("mine")))
	applied(t, s, setTo("another client's"))
	assert.Equal(t, Result{Outcome: Done, Index: 2}, write(t, s, id, 0, 1, setTo("mine")))
	value, _, _ := s.Get("x")
	assert.Equal(t, "another client's", value)
}

func TestFailedConditionStaysFailed(t *testing.T) {
	s := New()
	id := open(t, s)
	create := setTo("1")
	create.Conditional = true
	applied(t, s, setTo("0"))
	assert.Equal(t, Result{Outcome: ConditionFailed, Index: 2}, write(t, s, id, 0, 1, create))
	applied(t, s, Operation{Op: Del, Key: []byte("x")})
	assert.Equal(t, Result{Outcome: ConditionFailed, Index: 2}, write(t, s, id, 0, 1, create), "the condition holds now")
	assert.Zero(t, s.Len())
}

func TestLateRequestOfASlotChangesNothing(t *testing.T) {
	s := New()
	id := open(t, s)
	write(t, s, id, 0, 2, setTo("new"))
	assert.Equal(t, Result{Outcome: Superseded}, write(t, s, id, 0, 1, setTo("late")))
	assert.Equal(t, Result{Outcome: Done, Index: 4}, write(t, s, id, 1, 1, setTo("of another slot")))
}

func TestSessionsUsedLastStay(t *testing.T) {
	s := New()
	first, second := open(t, s), open(t, s)
	write(t, s, first, 0, 1, setTo("1"))
	for range MaxSessions - 1 {
		open(t, s)
	}
	assert.Equal(t, Result{Outcome: Done, Index: 3}, write(t, s, first, 0, 1, setTo("1")))
	before := entriesOf(s)
	assert.Equal(t, Result{Outcome: UnknownSession}, write(t, s, second, 0, 1, setTo("2")))
	assert.Equal(t, before, entriesOf(s))
}

func TestSnapshotHasTheSessions(t *testing.T) {
	s := New()
	id := open(t, s)
	write(t, s, id, 5, 1, setTo("1"))
	state := s.Snapshot()
	write(t, s, id, 5, 2, setTo("2"))
	r := restored(t, written(t, state))
	assert.Equal(t, Result{Outcome: Done, Index: 2}, write(t, r, id, 5, 1, setTo("1")))
}

// Otherwise no server can read the snapshots of a busy cluster.
func TestSnapshotMayHaveAllSlotsOfASession(t *testing.T) {
	s := New()
	write(t, s, open(t, s), MaxSlots-1, 1, setTo("1"))
	assert.Equal(t, s.Hash(), restored(t, written(t, s.Snapshot())).Hash())
}

// TestSessionsBehaveLikeMaps compares with the rule in its simplest form: the session among the 64
// that the log used last, and a map of all results.
func TestSessionsBehaveLikeMaps(t *testing.T) {
	type request struct {
		session raft.Index
		slot    int
		seq     uint64
	}
	rapid.Check(t, func(t *rapid.T) {
		s, results, newest := New(), map[request]Result{}, map[request]uint64{}
		var uses []raft.Index
		for range rapid.IntRange(1, 200).Draw(t, "entries") {
			if len(uses) == 0 || rapid.IntRange(0, 2).Draw(t, "open") > 0 {
				uses = append(uses, open(t, s))
				continue
			}
			r := request{rapid.SampledFrom(uses).Draw(t, "session"), rapid.IntRange(0, 2).Draw(t, "slot"), rapid.Uint64Range(1, 4).Draw(t, "seq")}
			slot := request{r.session, r.slot, 0}
			want := Result{Outcome: Done, Index: s.applied + 1}
			stored, again := results[r]
			switch {
			case !usedLast(uses, r.session):
				want = Result{Outcome: UnknownSession}
			case r.seq < newest[slot]:
				want = Result{Outcome: Superseded}
			case again:
				want = stored
			}
			require.Equal(t, want, write(t, s, r.session, r.slot, r.seq, setTo("1")))
			if want.Outcome != UnknownSession {
				uses = append(uses, r.session)
			}
			if want.Outcome == Done {
				results[r], newest[slot] = want, r.seq
			}
		}
		require.Equal(t, s.Hash(), restored(t, written(t, s.Snapshot())).Hash())
	})
}

// usedLast reports whether an id is among the last MaxSessions different ones.
func usedLast(uses []raft.Index, id raft.Index) bool {
	later := map[raft.Index]bool{}
	for k := len(uses) - 1; uses[k] != id; k-- {
		later[uses[k]] = true
	}
	return len(later) < MaxSessions
}
