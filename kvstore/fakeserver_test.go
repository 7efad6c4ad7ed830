package kvstore

import (
	"testing"
	"time"

	"dbdb/raft"

	"github.com/stretchr/testify/require"
)

// This file has the stand-in for Raft with which tests drive TTL timers and lock queues.

// These are values for the argument of Store.Tick that says in which term the server leads.
const (
	notLeading raft.Term = 0
	leaderTerm raft.Term = 2 // Any term above 0 would do.
)

// fakeServer drives a store as the Raft loop does, but the test decides when time passes, and when
// the store's proposals commit.
type fakeServer struct {
	*Store
	t          testing.TB
	term       raft.Term // the term in which the server leads, or notLeading
	proposals  [][]byte  // the commands that the store has proposed, and that have not committed yet
	proposeErr error     // If proposeErr is set, the server rejects every proposal with it.
}

// newLeader returns a leader with an empty store. The store learns of the leadership at the first tick.
func newLeader(t testing.TB) *fakeServer {
	return &fakeServer{Store: New(), t: t, term: leaderTerm}
}

// tick delivers one tick to the store.
func (s *fakeServer) tick() { s.Tick(s.term, s.propose) }

// advance delivers the ticks of the duration d, at the default tick interval. No real time passes.
func (s *fakeServer) advance(d time.Duration) {
	for range d / defaultTick {
		s.tick()
	}
}

func (s *fakeServer) propose(cmd []byte) error {
	if s.proposeErr != nil {
		return s.proposeErr
	}
	s.proposals = append(s.proposals, cmd)
	return nil
}

// commitProposals applies the pending proposals in order.
func (s *fakeServer) commitProposals() {
	for _, cmd := range s.proposals {
		s.Apply(s.applied+1, cmd)
	}
	s.proposals = nil
}

// setWithTTL sets a key to the empty value, ahead of any pending proposal. It returns the key's new index.
func (s *fakeServer) setWithTTL(key string, seconds int) raft.Index {
	s.t.Helper()
	result := applyOps(s.t, s.Store, setOp(key, "").withTTL(seconds))
	require.Equal(s.t, Done, result.Outcome)
	return result.Index
}

func (s *fakeServer) hasKey(key string) bool {
	_, _, found := s.Get(key)
	return found
}
