package node

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/testkit"
)

// This file tests how a cluster elects and replaces its leader. The clusters run in virtual time.

// A vote is sent only once it is durable, and these Saves take about as long as the default election timeout.
// A candidate must not begin its next term before the votes can arrive.
func TestSlowDisksElectALeader(t *testing.T) {
	const maxRetries = 5
	tests := []struct {
		nodes    int
		saveTime time.Duration
	}{
		{nodes: 1, saveTime: 190 * time.Millisecond},
		{nodes: 1, saveTime: 300 * time.Millisecond},
		{nodes: 3, saveTime: 190 * time.Millisecond},
		{nodes: 3, saveTime: 300 * time.Millisecond},
	}
	for _, tc := range tests {
		t.Run(fmt.Sprintf("%d nodes, fsync of %v", tc.nodes, tc.saveTime), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				slowDisk := func(cfg *Config) { cfg.Log.(*fakeDisk).setSaveTime(tc.saveTime) }
				c := startNodes(t, tc.nodes, slowDisk)

				// A rival whose own vote became durable later may depose the first leader, so the client retries.
				_, err := c.awaitLeader().Apply(t.Context(), []byte("x"))
				for retries := 0; err != nil && retries < maxRetries; retries++ {
					time.Sleep(time.Second)
					_, err = c.awaitLeader().Apply(t.Context(), []byte("x"))
				}

				require.NoError(t, err)
			})
		})
	}
}

func TestLeadershipTransferNeedsNoElectionTimeout(t *testing.T) {
	const halfAnElectionTimeout = 100 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		leader, target := startNodes(t, 3).awaitLeaderAndFollower()
		mustApplyMany(t, leader, 3)
		begin := time.Now()

		err := leader.TransferLeadership(t.Context(), target.Status().ID)

		require.NoError(t, err)
		testkit.Eventually(t, "the target leads", func() bool { return target.Status().State == raft.Leader })
		require.Less(t, time.Since(begin), halfAnElectionTimeout)
		mustApply(t, target, "x")
	})
}

// writerReport tells how the commands of one client ended.
type writerReport struct {
	acknowledged int
	errs         []error
}

// writeUntil sends the same command to the current leader again and again, until stop is set.
func (c *cluster) writeUntil(stop *atomic.Bool, command string) writerReport {
	var report writerReport
	for !stop.Load() {
		_, err := c.awaitLeader().Apply(c.t.Context(), []byte(command))
		if err != nil {
			report.errs = append(report.errs, err)
			time.Sleep(time.Millisecond)
			continue
		}
		report.acknowledged++
	}
	return report
}

func TestRemovingTheLeaderLosesNoWrites(t *testing.T) {
	const clients = 8
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3)
		oldLeader := c.awaitLeader()

		// Each client writes its own digit before, during and after the removal.
		var stop atomic.Bool
		var writers sync.WaitGroup
		reports := make([]writerReport, clients)
		for client := range clients {
			writers.Go(func() { reports[client] = c.writeUntil(&stop, fmt.Sprint(client)) })
		}
		time.Sleep(100 * time.Millisecond)

		err := oldLeader.RemoveServer(t.Context(), oldLeader.Status().ID)

		require.NoError(t, err)
		testkit.Eventually(t, "another node leads", func() bool { return c.awaitLeader() != oldLeader })
		require.NotZero(t, oldLeader.Status().RemovedAt)

		// The clients continue with the new leader for a while, and then the cluster is left idle.
		time.Sleep(100 * time.Millisecond)
		stop.Store(true)
		writers.Wait()
		newLeader := c.awaitLeader()
		term := newLeader.Status().Term
		time.Sleep(10 * time.Second)

		require.Equal(t, term, newLeader.Status().Term, "the removed server must start no election")
		require.Len(t, newLeader.Status().Configuration.Members, 2)
		digits := strings.Join(appliedCommands(newLeader), "")
		for client, report := range reports {
			applied := strings.Count(digits, fmt.Sprint(client))
			assert.Equal(t, report.acknowledged, applied, "the applied writes of client %d", client)
			for _, err := range report.errs {
				assert.ErrorIs(t, err, raft.ErrNotLeader, "no write of client %d may have an unknown outcome", client)
			}
		}
	})
}
