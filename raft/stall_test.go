package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// n4 and n5 are unreachable, so the leader needs n2, which replies only to heartbeats. A large request
// to n2 may merely be slow. But once it has failed, its retry must not excuse n2 again, or the leader
// would never step down.
func TestLeaderWaitsForALargeRequestOnlyUntilItFails(t *testing.T) {
	s := newServer(t, 5, 1)
	s.elect()
	s.answer("n2")
	s.answer("n3")
	_, _, err := s.Propose(make([]byte, 2*smallBatchBytes))
	require.NoError(t, err)
	s.settle()
	large := withEntries("n2", s.sent)[0]
	for range 2 * stallTimeouts * s.cfg.ElectionTicks {
		s.Tick()
		s.settle()
		s.answer("n3")
		for _, a := range appendsTo("n2", s.takeSent()) {
			if len(a.Entries) == 0 {
				s.HandleAppendEntriesReply("n2", a, AppendEntriesReply{Term: a.Term, Success: true})
			}
		}
	}
	require.Equal(t, Leader, s.state)
	require.False(t, s.isStalled())

	s.HandleAppendEntriesFailed("n2", large)
	s.HeartbeatTimeout()
	s.settle()
	require.NotEmpty(t, withEntries("n2", s.sent), "the retry is in flight")
	require.True(t, s.isStalled())
}
