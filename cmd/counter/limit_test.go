package main

import (
	"testing"
	"testing/synctest"
	"time"

	"dbdb/raft"
	"dbdb/rpc"
	"dbdb/tests/simnet"

	"github.com/stretchr/testify/require"
)

func TestOversizedCommandDoesNotBlockLaterCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		defer network.Close()
		servers := newCluster(t, "ours", 2)
		for _, s := range servers {
			s.start(t, network)
		}
		leader := awaitLeader(t, servers)
		limit := new(rpc.Client).MaxCommandBytes()

		_, err := leader.Apply(t.Context(), make([]byte, limit+1))
		require.ErrorIs(t, err, raft.ErrTooLarge)
		_, err = leader.Apply(t.Context(), make([]byte, limit))
		require.NoError(t, err)
	})
}

func TestOnlyMemberAcceptsAnOversizedCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		defer network.Close()
		founder := newCluster(t, "ours", 1)[0]
		founder.start(t, network)
		leader := awaitLeader(t, []*server{founder})
		_, err := leader.Apply(t.Context(), make([]byte, rpc.MaxFrameBytes))
		require.NoError(t, err)

		// The command triggers a snapshot, from which a later member catches up.
		newcomer := newServer(t, 2, "ours", nil)
		newcomer.start(t, network)
		require.NoError(t, leader.AddLearner(t.Context(), member(2)))
		time.Sleep(10 * time.Second)
		require.EqualValues(t, 1, newcomer.counter.Load())
	})
}
