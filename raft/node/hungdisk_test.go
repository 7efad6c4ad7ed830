package node

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// This file tests a rule beyond the paper: a leader whose disk has hung for ten election timeouts transfers its
// leadership, provided that a majority of the voters is responsive without it.

// The leader's disk hangs just as a follower returns that needs a snapshot. The two followers are a majority with
// working disks, but they start no election, because heartbeats keep arriving. The cluster must still accept writes.
func TestMajorityServesAlthoughLeadersDiskHangs(t *testing.T) {
	const (
		missedCommands = 100
		writes         = 12
		writeTimeout   = 5 * time.Second
		pause          = 5*time.Second - time.Nanosecond
	)
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3, frequentSnapshots)
		leader, follower := c.awaitLeaderAndFollower()
		c.network.Disconnect(follower)
		mustApplyMany(t, leader, missedCommands)
		diskOf(leader).setSaveTime(time.Hour)
		c.network.Connect(follower)

		var failures []error
		for range writes {
			err := c.writeToCurrentLeader(writeTimeout)
			if err != nil {
				failures = append(failures, err)
			}
			time.Sleep(pause)
		}

		require.LessOrEqual(t, len(failures), 1, "only one write may fail while the cluster recovers: %v", failures)
	})
}

// writeToCurrentLeader sends one command to the first node that claims to lead. It does not wait for an election.
func (c *cluster) writeToCurrentLeader(timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	for _, n := range c.nodes {
		if n.Status().State == raft.Leader {
			_, err := n.Apply(ctx, []byte("x"))
			return err
		}
	}
	return raft.ErrNoLeader
}
