package node

import (
	"bytes"
	"encoding/gob"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/testkit"
)

// This file tests what Node.Status reports, above all these fields:
//
//   - LeaderContact is the time since the node last heard from a leader, stepped down or started. It is 0 on a
//     leader that has a quorum.
//   - CommitStall is how long entries have been waiting to be committed while the node has made no progress.
//   - SameLeader is a context that ends when the leader or the term changes, so that requests need not poll.
//
// The clusters run in virtual time. A node updates its status only after events such as ticks and heartbeats, so
// the tests compare durations with a tolerance.

func TestStatusOfLeaderAndFollower(t *testing.T) {
	const silence, tolerance = 150 * time.Millisecond, 50 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3)
		time.Sleep(electionTime)
		leader, follower := c.awaitLeaderAndFollower()

		require.Len(t, leader.Status().Peers, 2)
		require.Zero(t, leader.Status().LeaderContact)

		// Disconnecting the leader would not be enough, because the follower might soon hear from a new leader.
		c.network.Disconnect(follower)
		time.Sleep(silence)

		require.Greater(t, follower.Status().LeaderContact, silence-tolerance)
	})
}

// A follower resets its election timer at every timeout, but only a message from a leader may reset LeaderContact.
func TestLeaderContactGrowsAcrossElectionTimeouts(t *testing.T) {
	const (
		tolerance         = 500 * time.Millisecond
		heartbeatInterval = 50 * time.Millisecond
	)
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3)
		_, follower := c.awaitLeaderAndFollower()

		c.network.Disconnect(follower)
		time.Sleep(time.Minute)

		require.InDelta(t, time.Minute, follower.Status().LeaderContact, float64(tolerance))

		c.network.Connect(follower)
		time.Sleep(time.Second)

		require.Less(t, follower.Status().LeaderContact, 2*heartbeatInterval)
	})
}

func TestLeaderContactCountsFromStepDown(t *testing.T) {
	const tolerance = 50 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3)
		oldLeader := c.awaitLeader()
		c.network.Disconnect(oldLeader)
		testkit.Eventually(t, "the leader steps down", func() bool { return oldLeader.Status().State != raft.Leader })

		time.Sleep(time.Minute)

		require.InDelta(t, time.Minute, oldLeader.Status().LeaderContact, float64(tolerance))
	})
}

func TestCommitStallLastsUntilTheCommit(t *testing.T) {
	const (
		saveTime   = 800 * time.Millisecond
		partOfSave = 500 * time.Millisecond
		tolerance  = 50 * time.Millisecond
	)
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3)
		time.Sleep(time.Minute) // This idle time must not count as a stall.
		leader := c.awaitLeader()
		for _, n := range c.nodes {
			diskOf(n).setSaveTime(saveTime)
		}

		go func() { _, _ = leader.Apply(t.Context(), []byte("x")) }()
		time.Sleep(partOfSave)

		for _, n := range c.nodes {
			require.InDelta(t, partOfSave, n.Status().CommitStall, float64(tolerance), "node %s", nameOf(n))
		}

		time.Sleep(time.Second) // The Saves complete, and the command is committed.

		for _, n := range c.nodes {
			require.Zero(t, n.Status().CommitStall, "node %s", nameOf(n))
		}
	})
}

func TestStoppedNodeDoesNotClaimToLead(t *testing.T) {
	waysToStop := map[string]func(*testing.T, *Node){
		"closed": func(t *testing.T, n *Node) { require.NoError(t, n.Close()) },
		"failed disk": func(t *testing.T, n *Node) {
			diskOf(n).failWith(errors.New("broken"))
			_, _ = n.Apply(t.Context(), nil) // The command only serves to cause a Save.
			<-n.Done()
		},
	}
	for name, stop := range waysToStop {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				leader := startNodes(t, 3).awaitLeader()
				before := leader.Status()

				stop(t, leader)

				after := leader.Status()
				assert.True(t, after.Stopped)
				assert.Equal(t, raft.Follower, after.State)
				assert.Empty(t, after.Leader)
				assert.Empty(t, after.Peers)
				assert.Error(t, before.SameLeader.Err(), "requests that wait for a change of leader must wake up")
			})
		})
	}
}

// Status.SameLeader is a context, and gob has no tag that skips a field. A program must still be able to send
// a Status with net/rpc.
func TestGobEncodesStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startNodes(t, 3).awaitLeader()
		sent := leader.Status()
		var encoded bytes.Buffer
		err := gob.NewEncoder(&encoded).Encode(sent)
		require.NoError(t, err)

		var received Status
		err = gob.NewDecoder(bytes.NewReader(encoded.Bytes())).Decode(&received)

		require.NoError(t, err)
		assert.Equal(t, sent.Status, received.Status)
		assert.NoError(t, received.SameLeader.Err())
	})
}
