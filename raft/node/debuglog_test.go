package node

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/testkit"
)

func logDebugTo(logs *testkit.Buffer) func(*Config) {
	return func(c *Config) {
		c.Logger = slog.New(slog.NewTextHandler(logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
}

func TestLongCatchUpIsLoggedInOneLinePerStep(t *testing.T) {
	var logs testkit.Buffer
	start(t, 3, logDebugTo(&logs), func(t *testing.T, c *cluster) {
		leader, follower := c.leader(), c.follower()
		c.network.Disconnect(follower)
		var writers sync.WaitGroup
		for range 3 * maxLinesPerStep {
			writers.Go(func() {
				_, err := leader.Apply(t.Context(), []byte("x"))
				assert.NoError(t, err)
			})
		}
		writers.Wait()
		c.network.Connect(follower)
		testkit.Eventually(t, "all is applied", func() bool { return follower.Status().LastApplied == leader.Status().CommitIndex })

		name := follower.Status().ID.Name()
		require.Contains(t, logs.String(), name+" applies entries ")
		require.Less(t, strings.Count(logs.String(), name+" applies "), maxLinesPerStep)
	})
}

func TestEntryThatReplacesAnotherIsLoggedToo(t *testing.T) {
	var logs testkit.Buffer
	start(t, 3, logDebugTo(&logs), func(t *testing.T, c *cluster) {
		old := c.leader()
		c.network.Disconnect(old)
		_, err := old.Apply(t.Context(), []byte("lost"))
		require.ErrorIs(t, err, raft.ErrOutcomeUnknown)
		replaced := old.Status().LastIndex
		next := c.leader()
		c.network.Connect(old)
		time.Sleep(time.Second)

		require.Contains(t, logs.String(), fmt.Sprintf("%s appends entry %d from %s", old.Status().ID, replaced, next.Status().ID))
	})
}

func TestEntriesOfASnapshotAreNotLoggedAsApplied(t *testing.T) {
	var logs testkit.Buffer
	configure := func(c *Config) {
		smallLogs(c)
		logDebugTo(&logs)(c)
	}
	start(t, 3, configure, func(t *testing.T, c *cluster) {
		leader, follower := c.leader(), c.follower()
		c.network.Disconnect(follower)
		write(t, leader, 100)
		c.network.Connect(follower)
		write(t, leader, 1)
		last := leader.Status().CommitIndex
		testkit.Eventually(t, "all is applied", func() bool { return follower.Status().LastApplied == last })

		require.NotContains(t, logs.String(), follower.Status().ID.Name()+" applies entry 50")
	})
}

func TestSnapshotIsNotLoggedAsAVote(t *testing.T) {
	var logs testkit.Buffer
	start(t, 1, logDebugTo(&logs), func(t *testing.T, c *cluster) {
		leader := c.leader()
		write(t, leader, 1)
		leader.TakeSnapshot()
		time.Sleep(time.Second)

		require.NotZero(t, leader.Status().SnapshotIndex)
		require.Equal(t, 1, strings.Count(logs.String(), "and its vote"), "only the election has saved a vote")
	})
}

func TestLeaderLogsTheAppendOfAConfiguration(t *testing.T) {
	var logs testkit.Buffer
	start(t, 1, logDebugTo(&logs), func(t *testing.T, c *cluster) {
		leader := c.leader()
		require.NoError(t, leader.AddLearner(t.Context(), raft.Member{ID: "n2"}))
		time.Sleep(time.Second)

		require.Contains(t, logs.String(), fmt.Sprintf("n1 appends entry %d", leader.Status().ConfigurationIndex))
	})
}

func TestDisabledDebugLogAllocatesNothing(t *testing.T) {
	d := debugLog{logger: new(testkit.Buffer).Logger()}
	request := raft.AppendEntriesArgs{Entries: []raft.Entry{{Index: 1000}}}
	saves := []raft.Save{{Entries: request.Entries}}
	require.Zero(t, testing.AllocsPerRun(10, func() {
		d.logSend("n2", request)
		d.withAcknowledgment(request, nil)
		d.logSync(saves, time.Time{})
		d.newRuleLog(&Status{})
	}))
}
