package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests cover a leader that gets replies to its heartbeats, but cannot commit. Such a leader is stalled, and steps
// down, only if another leader might do better.

// answerHeartbeats replies only to the heartbeats, as a follower with a hung disk would. It discards all other requests.
func (s *server) answerHeartbeats(follower NodeID) {
	for _, request := range appendsTo(follower, s.takeSent()) {
		if request.isHeartbeat() {
			s.HandleAppendEntriesReply(follower, request, AppendEntriesReply{Term: request.Term, Success: true})
		}
	}
}

// n4 and n5 are unreachable, so the leader needs n2, which replies only to heartbeats.
func TestLeaderWaitsForALargeRequestOnlyUntilItFails(t *testing.T) {
	s := setup{voters: 5, logTerms: []Term{1}}.start(t)
	s.elect()
	s.acceptAppendsAs("n2")
	s.acceptAppendsAs("n3")
	_, _, err := s.Propose(make([]byte, 2*smallBatchBytes))
	require.NoError(t, err)
	s.settle()
	largeRequest := appendsWithEntriesTo("n2", s.sent)[0]

	// The large request may merely be slow, so the leader waits well beyond its usual limit.
	for range 2 * stallTimeouts * s.cfg.ElectionTicks {
		s.Tick()
		s.settle()
		s.acceptAppendsAs("n3")
		s.answerHeartbeats("n2")
	}
	require.Equal(t, Leader, s.state)
	require.False(t, s.isStalled())

	// If the leader also waited for each retry, it would never step down.
	s.HandleAppendEntriesFailed("n2", largeRequest)
	s.HeartbeatTimeout()
	s.settle()
	require.NotEmpty(t, appendsWithEntriesTo("n2", s.sent), "the retry must be in flight")
	require.True(t, s.isStalled())
}

// n3 is unreachable. n2 has stored the first of two entries, and is slow with the second. The first entry waits only
// for the leader's own disk, which works, so an election would not help.
func TestLeaderStaysWhileOnlyItsOwnWorkingDiskDelaysTheNextCommit(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.elect()
	s.acceptAppendsAs("n2")
	proposeWithoutSaving := func() Index {
		index, _, err := s.Propose([]byte("x"))
		require.NoError(t, err)
		s.flush()
		return index
	}
	firstIndex := proposeWithoutSaving()
	firstRequest := appendsWithEntriesTo("n2", s.takeSent())[0]
	s.HandleAppendEntriesReply("n2", firstRequest, AppendEntriesReply{Term: firstRequest.Term, Success: true})
	proposeWithoutSaving()

	for range followerStallTimeouts*s.cfg.ElectionTicks + 1 {
		s.Tick()
		s.flush()
		s.answerHeartbeats("n2")
	}
	require.Equal(t, Leader, s.state)

	s.settle() // The leader's disk completes its writes.
	require.Equal(t, firstIndex, s.commitIndex)
}

// n3 is unreachable, and n2's disk hangs while n2 catches up. n2 has an uncommitted entry, but that entry is from an
// earlier term, so the leader cannot commit it (§5.4.2).
func TestLeaderStepsDownIfAHungFollowerHasOnlyOldEntries(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 1, 1}}.start(t)
	s.elect()

	// n2 rejects the no-op, because it lacks entry 2. It then accepts the leader's probe.
	noop := appendsWithEntriesTo("n2", s.takeSent())[0]
	s.HandleAppendEntriesReply("n2", noop, AppendEntriesReply{Term: noop.Term, Success: false, ConflictIndex: 2})
	s.settle()
	probe := appendsWithEntriesTo("n2", s.takeSent())[0]
	s.HandleAppendEntriesReply("n2", probe, AppendEntriesReply{Term: probe.Term, Success: true})
	require.Greater(t, s.leader.peers["n2"].matchIndex, s.commitIndex)

	for range followerStallTimeouts * s.cfg.ElectionTicks {
		s.Tick()
		s.settle()
		s.answerHeartbeats("n2")
	}

	require.Equal(t, Follower, s.state)
}
