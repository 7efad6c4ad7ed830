package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// This file tests a rule beyond the paper: an idle leader announces a new commit index with an early heartbeat,
// because clients of a follower may be waiting for that follower to apply the entry.

// A regular heartbeat would also carry the commit index, but is sent only at ticks. This test commits a command
// and checks the follower between two ticks, so only an immediate announcement can arrive in time.
func TestIdleLeaderAnnouncesACommitBeforeTheNextTick(t *testing.T) {
	const (
		tick             = time.Second
		slowElectionTime = 120 * tick
	)
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3, func(cfg *Config) { cfg.TickInterval = tick })
		time.Sleep(slowElectionTime + tick/10) // The sleep ends shortly after a tick.
		leader, follower := c.awaitLeaderAndFollower()

		result, err := leader.Apply(t.Context(), []byte("x"))
		require.NoError(t, err)
		time.Sleep(tick / 10)

		require.Equal(t, result.Index, follower.Status().CommitIndex)
	})
}
