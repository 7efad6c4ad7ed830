package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests cover PeerDown, the hint that a peer's process has ended. If that peer is the leader, its followers start
// their pre-votes without waiting for the election timeout.

// followerOfN2 starts one of five voters, which has just heard from n2, the leader of term 2.
func followerOfN2(t *testing.T, cfg Config) *server {
	s := start(t, cfg, diskWithConfiguration(members(5)))
	s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1}.args())
	s.settle()
	return s
}

// ticksUntilTimeout advances a follower's clock until it campaigns, and returns the number of ticks.
func (s *server) ticksUntilTimeout() (count int) {
	for s.state == Follower {
		s.Tick()
		count++
	}
	return count
}

// The first follower campaigns on the next tick. The others follow in the order of their IDs, to avoid a split vote.
func TestFollowersOfALeaderThatIsDownTakeTurns(t *testing.T) {
	for turn, id := range []NodeID{"n1", "n3", "n4", "n5"} {
		s := followerOfN2(t, Config{ID: id})

		s.PeerDown("n2")
		waited := s.ticksUntilTimeout()

		require.Equal(t, 1+turn*turnTicks, waited, "follower %s", id)
	}
}

func TestFollowerOfALeaderThatIsDownGrantsPreVotes(t *testing.T) {
	s := followerOfN2(t, Config{})
	require.False(t, s.grantsPreVote("n3"), "the follower still hears from its leader")

	s.PeerDown("n2")

	require.True(t, s.grantsPreVote("n3"))
}

func TestHeartbeatUndoesAWrongHint(t *testing.T) {
	s := followerOfN2(t, Config{})
	s.PeerDown("n2")

	s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1}.args())
	waited := s.ticksUntilTimeout()

	require.GreaterOrEqual(t, waited, s.cfg.ElectionTicks)
}

func TestHintAboutAFollowerIsIgnored(t *testing.T) {
	s := followerOfN2(t, Config{})

	s.PeerDown("n3")
	waited := s.ticksUntilTimeout()

	require.GreaterOrEqual(t, waited, s.cfg.ElectionTicks)
}

// Without the pre-vote, a single wrong hint would raise the term and depose a healthy leader.
func TestHintIsIgnoredWithoutPreVote(t *testing.T) {
	s := followerOfN2(t, Config{NoPreVote: true})

	s.PeerDown("n2")
	waited := s.ticksUntilTimeout()

	require.GreaterOrEqual(t, waited, s.cfg.ElectionTicks)
}
