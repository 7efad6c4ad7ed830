package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFollowerStaysSilentAfter248Days(t *testing.T) {
	s := leaderOf(t, 3)
	p := s.leader.peers["n3"]
	p.silentTicks = maxTicks
	ticks(s, 1)
	require.Equal(t, maxTicks, p.silentTicks)
	require.False(t, s.repliedWithin(quorumTimeouts, p))
}

func TestTimeWithoutALeaderStopsAt248Days(t *testing.T) {
	s := newServer(t, 3)
	s.ticksSinceLeader = maxTicks
	ticks(s, 1)
	require.Equal(t, maxTicks, s.Status().LeaderHeard)
}
