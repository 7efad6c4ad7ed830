package kvstore

import (
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// This file tests that a request in a session takes effect at most once, however often it is in the log.

// requestNumber identifies a request. A retry has the same number as the first attempt.
type requestNumber struct {
	session raft.Index
	slot    int
	seq     uint64
}

// applyInSession applies a numbered request at the store's next index.
func applyInSession(t require.TestingT, s *Store, n requestNumber, operations ...Operation) Result {
	return applyCommand(t, s, Command{Session: n.session, Slot: n.slot, Seq: n.seq, Operations: operations})
}

func TestRetryGetsTheFirstResultAndChangesNothing(t *testing.T) {
	s := New()
	request := requestNumber{session: openSession(t, s), seq: 1}
	first := applyInSession(t, s, request, setOp("x", "mine"))
	require.Equal(t, Result{Outcome: Done, Index: s.applied}, first)
	applyOps(t, s, setOp("x", "another client's"))

	retry := applyInSession(t, s, request, setOp("x", "mine"))

	assert.Equal(t, first, retry)
	assert.Equal(t, "another client's", valueOf(s, "x"))
}

func TestRetryOfAFailedConditionFailsAgain(t *testing.T) {
	s := New()
	request := requestNumber{session: openSession(t, s), seq: 1}
	taken := applyOps(t, s, setOp("x", "0"))
	create := setOp("x", "1").ifAbsent()
	first := applyInSession(t, s, request, create)
	require.Equal(t, Result{Outcome: ConditionFailed, Index: taken.Index}, first)
	applyOps(t, s, delOp("x")) // The condition would hold now.

	retry := applyInSession(t, s, request, create)

	assert.Equal(t, first, retry)
	assert.Zero(t, s.Len())
}

func TestRequestSupersedesEarlierRequestsOnlyInItsSlot(t *testing.T) {
	s := New()
	id := openSession(t, s)
	applyInSession(t, s, requestNumber{session: id, slot: 0, seq: 2}, setOp("x", "new"))

	sameSlot := applyInSession(t, s, requestNumber{session: id, slot: 0, seq: 1}, setOp("x", "late"))
	otherSlot := applyInSession(t, s, requestNumber{session: id, slot: 1, seq: 1}, setOp("x", "other"))

	assert.Equal(t, Result{Outcome: Superseded}, sameSlot)
	assert.Equal(t, Result{Outcome: Done, Index: s.applied}, otherSlot)
}

func TestLeastRecentlyUsedSessionIsEvicted(t *testing.T) {
	s := New()
	active := openSession(t, s)
	idle := openSession(t, s)
	applyInSession(t, s, requestNumber{session: active, seq: 1}, setOp("x", "1"))
	writtenAt := s.applied
	entriesBefore := entriesOf(s)

	// Together with the two sessions above, this loop opens one session more than the store keeps.
	for range MaxSessions - 1 {
		openSession(t, s)
	}

	inActive := applyInSession(t, s, requestNumber{session: active, seq: 1}, setOp("x", "1"))
	inIdle := applyInSession(t, s, requestNumber{session: idle, seq: 1}, setOp("x", "2"))
	assert.Equal(t, Result{Outcome: Done, Index: writtenAt}, inActive)
	assert.Equal(t, Result{Outcome: UnknownSession}, inIdle)
	assert.Equal(t, entriesBefore, entriesOf(s))
}

func TestSnapshotKeepsTheSessionsAsOfItsIndex(t *testing.T) {
	s := New()
	id := openSession(t, s)
	request := requestNumber{session: id, slot: 5, seq: 1}
	nextRequest := requestNumber{session: id, slot: 5, seq: 2}
	applyInSession(t, s, request, setOp("x", "1"))
	writtenAt := s.applied

	snapshot := s.Snapshot()
	applyInSession(t, s, nextRequest, setOp("x", "2"))
	restored := storeFromSnapshot(t, snapshot)

	retry := applyInSession(t, restored, request, setOp("x", "1"))
	assert.Equal(t, Result{Outcome: Done, Index: writtenAt}, retry)
}

// If Restore's limit on slots were off by one, no server could read the snapshots of a busy cluster.
func TestRestoreAcceptsASessionThatUsesItsLastSlot(t *testing.T) {
	s := New()
	id := openSession(t, s)
	applyInSession(t, s, requestNumber{session: id, slot: MaxSlots - 1, seq: 1}, setOp("x", "1"))

	restored := storeFromSnapshot(t, s.Snapshot())

	assert.Equal(t, s.Hash(), restored.Hash())
}

func TestSessionsMatchTheirModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		model := sessionModel{results: map[requestNumber]Result{}}

		entries := rapid.IntRange(1, 200).Draw(t, "entries")
		for range entries {
			// Most entries open a session, so that a long log evicts some sessions.
			opensSession := len(model.uses) == 0 || rapid.IntRange(0, 2).Draw(t, "open") > 0
			if opensSession {
				id := openSession(t, s)
				model.uses = append(model.uses, id)
				continue
			}
			request := requestNumber{
				session: rapid.SampledFrom(model.uses).Draw(t, "session"),
				slot:    rapid.IntRange(0, 2).Draw(t, "slot"),
				seq:     rapid.Uint64Range(1, 4).Draw(t, "seq"),
			}

			want := model.apply(s.applied+1, request)
			got := applyInSession(t, s, request, setOp("x", "1"))

			require.Equal(t, want, got)
		}

		restored := storeFromSnapshot(t, s.Snapshot())
		require.Equal(t, s.Hash(), restored.Hash())
	})
}

// sessionModel states the rules of sessions in their simplest form. Unlike the store, it forgets nothing.
type sessionModel struct {
	uses    []raft.Index             // a session's ID for each time that it was opened or used, in log order
	results map[requestNumber]Result // the results of all executed requests
}

// apply returns the result that an unconditional write must get at the given log index.
func (m *sessionModel) apply(index raft.Index, request requestNumber) Result {
	if m.isEvicted(request.session) {
		return Result{Outcome: UnknownSession}
	}
	m.uses = append(m.uses, request.session)

	for executed := range m.results {
		sameSlot := executed.session == request.session && executed.slot == request.slot
		if sameSlot && executed.seq > request.seq {
			return Result{Outcome: Superseded}
		}
	}
	if _, isRetry := m.results[request]; !isRetry {
		m.results[request] = Result{Outcome: Done, Index: index}
	}
	return m.results[request]
}

// isEvicted reports whether at least MaxSessions other sessions were used since a session's last use.
func (m *sessionModel) isEvicted(id raft.Index) bool {
	usedSince := map[raft.Index]bool{}
	for k := len(m.uses) - 1; m.uses[k] != id; k-- {
		usedSince[m.uses[k]] = true
	}
	return len(usedSince) >= MaxSessions
}
