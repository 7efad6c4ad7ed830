package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// followerOfN2 starts one of five voters, which has just heard from its leader n2.
func followerOfN2(t *testing.T, cfg Config) *server {
	s := start(t, cfg, Restored{Term: 1, Entries: logOf(members(5), 1)})
	s.HandleAppendEntries(from(2, 1, 1))
	s.settle()
	return s
}

func (s *server) ticksUntilTimeout() (count int) {
	for s.state == Follower {
		s.Tick()
		count++
	}
	return count
}

func TestFollowersOfALeaderThatIsDownTakeTurns(t *testing.T) {
	for turn, id := range []NodeID{"n1", "n3", "n4", "n5"} {
		s := followerOfN2(t, Config{ID: id})
		s.PeerDown("n2")
		require.Equal(t, 1+turn*turnTicks, s.ticksUntilTimeout(), id)
	}
}

func TestFollowerOfALeaderThatIsDownGrantsPreVotes(t *testing.T) {
	s := followerOfN2(t, Config{})
	require.False(t, s.grantsPreVote("n3"))
	s.PeerDown("n2")
	require.True(t, s.grantsPreVote("n3"))
}

func TestHeartbeatUndoesAWrongHint(t *testing.T) {
	s := followerOfN2(t, Config{})
	s.PeerDown("n2")
	s.HandleAppendEntries(from(2, 1, 1))
	require.GreaterOrEqual(t, s.ticksUntilTimeout(), s.cfg.ElectionTicks)
}

func TestHintAboutAFollowerIsIgnored(t *testing.T) {
	s := followerOfN2(t, Config{})
	s.PeerDown("n3")
	require.GreaterOrEqual(t, s.ticksUntilTimeout(), s.cfg.ElectionTicks)
}

func TestHintIsIgnoredWithoutPreVote(t *testing.T) {
	s := followerOfN2(t, Config{NoPreVote: true})
	s.PeerDown("n2")
	require.GreaterOrEqual(t, s.ticksUntilTimeout(), s.cfg.ElectionTicks)
}
