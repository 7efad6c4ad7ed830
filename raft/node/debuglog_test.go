package node

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/testkit"
)

// This file tests the debug log, which has a line for each step of an entry's replication, such as appending or
// applying the entry. All nodes of a cluster log to one buffer, and run in virtual time.

func logDebugTo(logs *testkit.Buffer) option {
	return func(cfg *Config) {
		cfg.Logger = slog.New(slog.NewTextHandler(logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
}

// A follower that logged every entry of a long backlog would be busy for so long that it would miss heartbeats.
func TestLongCatchUpIsLoggedInOneLinePerStep(t *testing.T) {
	const backlog = 3 * maxLinesPerStep
	synctest.Test(t, func(t *testing.T) {
		var logs testkit.Buffer
		c := startNodes(t, 3, logDebugTo(&logs))
		leader, follower := c.awaitLeaderAndFollower()
		c.network.Disconnect(follower)
		var writers sync.WaitGroup
		for range backlog {
			writers.Go(func() {
				_, err := leader.Apply(t.Context(), []byte("x"))
				assert.NoError(t, err)
			})
		}
		writers.Wait()

		c.network.Connect(follower)
		awaitCatchUp(t, follower, leader)

		require.Contains(t, logs.String(), nameOf(follower)+" applies entries ")
		applyLines := strings.Count(logs.String(), nameOf(follower)+" applies ")
		require.Less(t, applyLines, maxLinesPerStep)
	})
}

// The old leader appends twice at the same index: first its own entry, and then the entry of the new leader.
func TestEntryThatReplacesAnotherIsLoggedToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logs testkit.Buffer
		c := startNodes(t, 3, logDebugTo(&logs))
		oldLeader := c.awaitLeader()
		c.network.Disconnect(oldLeader)
		_, err := oldLeader.Apply(t.Context(), []byte("lost"))
		require.ErrorIs(t, err, raft.ErrOutcomeUnknown)
		lostIndex := oldLeader.Status().LastIndex
		newLeader := c.awaitLeader()

		c.network.Connect(oldLeader)
		time.Sleep(time.Second)

		want := fmt.Sprintf("%s appends entry %d from %s", nameOf(oldLeader), lostIndex, nameOf(newLeader))
		require.Contains(t, logs.String(), want)
	})
}

func TestEntriesOfASnapshotAreNotLoggedAsApplied(t *testing.T) {
	const (
		missedCommands  = 100
		indexInSnapshot = missedCommands / 2
	)
	synctest.Test(t, func(t *testing.T) {
		var logs testkit.Buffer
		c := startNodes(t, 3, frequentSnapshots, logDebugTo(&logs))
		leader, follower := c.awaitLeaderAndFollower()
		c.network.Disconnect(follower)
		mustApplyMany(t, leader, missedCommands)

		c.network.Connect(follower)
		mustApply(t, leader, "x")
		awaitCatchUp(t, follower, leader)

		unwanted := fmt.Sprintf("%s applies entry %d", nameOf(follower), indexInSnapshot)
		require.NotContains(t, logs.String(), unwanted)
	})
}

// Neither the Save of a snapshot nor the Save of a vote has entries, and the log must still tell them apart.
func TestSnapshotIsNotLoggedAsAVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logs testkit.Buffer
		leader := startNodes(t, 1, logDebugTo(&logs)).awaitLeader()
		mustApply(t, leader, "x")

		leader.TakeSnapshot()
		time.Sleep(time.Second)

		require.NotZero(t, leader.Status().SnapshotIndex)
		voteLines := strings.Count(logs.String(), "and its vote")
		require.Equal(t, 1, voteLines, "only the election has saved a vote")
	})
}

func TestLeaderLogsTheAppendOfAConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logs testkit.Buffer
		leader := startNodes(t, 1, logDebugTo(&logs)).awaitLeader()

		err := leader.AddLearner(t.Context(), raft.Member{ID: "n2"})
		require.NoError(t, err)
		time.Sleep(time.Second)

		want := fmt.Sprintf("n1 appends entry %d", leader.Status().ConfigurationIndex)
		require.Contains(t, logs.String(), want)
	})
}

func TestDisabledDebugLogAllocatesNothing(t *testing.T) {
	const runs = 10
	infoLogger := new(testkit.Buffer).Logger()
	disabled := debugLog{logger: infoLogger}
	// The index is large, because Go puts a small integer into an interface without allocating.
	request := raft.AppendEntriesArgs{Entries: []raft.Entry{{Index: 1000}}}
	saves := []raft.Save{{Entries: request.Entries}}

	allocations := testing.AllocsPerRun(runs, func() {
		disabled.logSend("n2", request)
		disabled.withAcknowledgment(request, nil)
		disabled.logSync(saves, time.Time{})
		disabled.newRuleLog(&Status{})
	})

	require.Zero(t, allocations)
}
