package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests check that timers stop at maxTicks. On a 32-bit machine, they would otherwise overflow after 248 days.

func TestTimerOfASilentFollowerStopsAtMaxTicks(t *testing.T) {
	s := leaderWithVoters(t, 3)
	follower := s.leader.peers["n3"]
	follower.silentTicks = maxTicks

	s.Tick()

	require.Equal(t, maxTicks, follower.silentTicks)
	require.False(t, s.repliedWithin(quorumTimeouts, follower), "the follower must still count as silent")
}

func TestTimeWithoutALeaderStopsAtMaxTicks(t *testing.T) {
	s := setup{voters: 3}.start(t)
	s.ticksSinceLeader = maxTicks

	s.Tick()

	require.Equal(t, maxTicks, s.Status().LeaderHeard)
}
