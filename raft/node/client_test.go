package node

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/testkit"
)

// This file tests what a node promises to those who give it commands. The clusters run in virtual time.

// The follower gets the entries only after the client has overwritten its buffer, so the log must hold copies.
func TestBufferMayBeReusedAfterApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3)
		leader, follower := c.awaitLeaderAndFollower()
		c.network.Disconnect(follower)
		commands := []string{"0", "1", "2"}

		var buffer []byte
		for _, command := range commands {
			buffer = append(buffer[:0], command...)
			_, err := leader.Apply(t.Context(), buffer)
			require.NoError(t, err)
		}
		c.network.Connect(follower)
		err := follower.Read(t.Context()) // Read waits until the follower has caught up.

		require.NoError(t, err)
		require.Equal(t, commands, appliedCommands(follower))
	})
}

// reusingTimekeeper is a state machine that proposes "tick" at each tick, and then overwrites its buffer.
type reusingTimekeeper struct{ fakeMachine }

func (*reusingTimekeeper) Tick(_ raft.Term, propose func([]byte) error) {
	buffer := []byte("tick")
	_ = propose(buffer) // Proposals fail until the node leads.
	clear(buffer)
}

func TestTimekeeperMayReuseItsBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var machine reusingTimekeeper
		c := startNodes(t, 1, func(cfg *Config) { cfg.StateMachine = &machine })
		leader := c.awaitLeader()

		time.Sleep(time.Second)
		require.NoError(t, leader.Close())

		distinctCommands := slices.Compact(machine.commands)
		require.Equal(t, []string{"tick"}, distinctCommands)
	})
}

func TestClientsShareFsyncs(t *testing.T) {
	testkit.SkipIfExercise(t, "buildAppendEntries")
	const (
		clients                 = 64
		commandsPerClient       = 10
		fsyncLimit        int64 = 100 // Without batching, each of the 640 commands would need its own fsync.
	)
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3)
		leader := c.awaitLeader()

		var running sync.WaitGroup
		for range clients {
			running.Go(func() { mustApplyMany(t, leader, commandsPerClient) })
		}
		running.Wait()

		for _, n := range c.nodes {
			require.Less(t, diskOf(n).saveCalls.Load(), fsyncLimit, "%s needed too many fsyncs", nameOf(n))
		}
	})
}

// Only a transport can limit the size of a command, and the in-memory transport sets no limit.
func TestTransportWithoutALimitCarriesLargeCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		noSnapshots := func(cfg *Config) { cfg.SnapshotBytes = 1 << 30 }
		leader := startNodes(t, 2, noSnapshots).awaitLeader()
		largeCommand := make([]byte, 17<<20)

		_, err := leader.Apply(t.Context(), largeCommand)

		require.NoError(t, err)
	})
}

func TestIsolatedLeaderReportsAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3)
		isolated := c.awaitLeader()
		c.network.Disconnect(isolated)

		_, applyErr := isolated.Apply(t.Context(), []byte("x"))
		readErr := isolated.Read(t.Context())

		require.ErrorIs(t, applyErr, raft.ErrOutcomeUnknown)
		require.ErrorIs(t, readErr, raft.ErrNoLeader)

		// The other two nodes keep serving clients.
		newLeader := c.awaitLeader()
		mustApply(t, newLeader, "y")
	})
}

func TestCommandThatTimesOutHasAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startNodes(t, 3).awaitLeader()
		ctx, cancel := context.WithTimeout(t.Context(), time.Microsecond) // A Save takes a millisecond.
		defer cancel()

		_, err := leader.Apply(ctx, []byte("x"))
		require.ErrorIs(t, err, raft.ErrOutcomeUnknown)

		mustApply(t, leader, "y")
		require.Equal(t, []string{"x", "y"}, appliedCommands(leader), "x must be applied although its client gave up")
	})
}

// This node has no loop, so the test handles its events. The node has no replica either, so an event that tried
// to propose the command would panic.
func TestCanceledRequestDoesNothing(t *testing.T) {
	n := &Node{cfg: Config{}.withDefaults(), inbox: newMailbox[event]()}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	_, err := n.Apply(ctx, []byte("x"))

	require.ErrorIs(t, err, context.Canceled)
	for _, queued := range n.inbox.take(nil) {
		require.NotPanics(t, func() { queued.handle(n) })
	}
}

func TestTooManyRequestsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startNodes(t, 1).awaitLeader()
		pendingRequests := &leader.requests

		pendingRequests.Store(int64(leader.cfg.MaxRequests))
		_, err := leader.Apply(t.Context(), []byte("x"))
		require.ErrorIs(t, err, raft.ErrBusy)

		pendingRequests.Store(0)
		_, err = leader.Apply(t.Context(), []byte("x"))
		require.NoError(t, err)
	})
}
