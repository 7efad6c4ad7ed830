package timeline

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/raft"
	"dbdb/rpc"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests what causes an election, and how long the clients then wait.

var fast = speed{2 * ms, ms}

func TestElectionTimeoutIsTheDocumentedOne(t *testing.T) {
	design, err := os.ReadFile("../../../DESIGN.md")
	require.NoError(t, err)
	shortest := electionTimeout().Milliseconds()
	row := fmt.Sprintf("| Election timeout | %d to %d ms", shortest, 2*shortest)
	if !strings.Contains(string(design), row) {
		t.Errorf("To match ElectionTicks in raft/config.go, DESIGN.md's table of timeouts must say %q. Update its other multiples of E too.", row)
	}
}

func TestKilledLeaderIsReplacedWithoutATimeout(t *testing.T) {
	for _, size := range []int{3, 5} {
		f := measureFailovers(t, 3, size, fast.exactly(), killLeader)
		assert.Less(t, f.worst(), 35*ms, "%d nodes", size)
	}
}

func TestThreeNodesNeedOneElectionOnSlowLinksAndDisks(t *testing.T) {
	defer explainLimits(t)
	for _, s := range []speed{{maxRoundTrip, ms}, {2 * ms, maxFsync}, {maxRoundTrip, maxFsync}} {
		f := measureFailovers(t, 3, 3, s.exactly(), afterAWrite(powerOffLeader))
		assert.Equal(t, 3, f.elections, "three failovers at %v and %v", s.roundTrip, s.fsync)
	}
}

// This is harder than the table. Uneven delays split more votes, and the disks turn slow only after the
// last write. A bare majority needs every vote, so any two candidates split it.
func TestClustersRecoverOnUnevenLinksAndDisks(t *testing.T) {
	defer explainLimits(t)
	d := speed{maxRoundTrip, maxFsync}.unevenly()
	for _, size := range []int{3, 5} {
		t.Log(size, "nodes, killed:", measureFailovers(t, *deaths, size, d, killLeader))
		t.Log(size, "nodes, silent:", measureFailovers(t, *deaths, size, d, powerOffLeader))
	}
	t.Log("5 nodes, two killed:", measureFailovers(t, *deaths, 5, d, func(c *watchedCluster) {
		c.kill(5)
		killLeader(c)
	}))
}

// A median hides the split votes, so this test bounds the slow failovers too. With -deaths 300 -v, it
// prints the figures of the benchmark page.
func TestFailoverHasAShortTail(t *testing.T) {
	minDeaths := 40
	if testing.Short() {
		minDeaths = 8
	}
	nearby := speed{2 * ms, 5 * ms}
	for _, s := range []struct {
		name string
		speed
		fault func(*watchedCluster)
		stall time.Duration // is added to the bounds
	}{
		{"round trips take 15 to 30 ms", speed{30 * ms, 5 * ms}, func(*watchedCluster) {}, 0},
		{"a follower's disk hangs", nearby, (*watchedCluster).hangLastDisk, 0},
		{"the first candidate dies too", nearby, func(c *watchedCluster) { c.powerOffFirstCandidateAt(raft.RuleVoteGranted) }, 0},
		{"it dies before it requests votes", nearby, func(c *watchedCluster) { c.powerOffFirstCandidateAt(raft.RuleCampaign) }, 0},
		{"all disks stall once", nearby, (*watchedCluster).stallDisks, 1700 * ms},
	} {
		t.Run(s.name, func(t *testing.T) {
			f := measureFailovers(t, max(*deaths, minDeaths), 5, s.unevenly(), func(c *watchedCluster) {
				s.fault(c)
				powerOffLeader(c)
			})
			t.Logf("median %.2f s, p99 %.2f s, worst %.2f s", f.median().Seconds(), f.p99().Seconds(), f.worst().Seconds())
			// Chance may make any run slow, so the percentile spares two runs more than one in a hundred.
			slowRun := f.pauses[len(f.pauses)*99/100-2]
			assert.Less(t, slowRun, s.stall+9*electionTimeout()/2)
			assert.Less(t, f.worst(), s.stall+10*electionTimeout())
		})
	}
}

func (c *watchedCluster) hangLastDisk() {
	d := *c.delays.Load()
	d.hungNode = len(c.processes)
	c.delays.Store(&d)
}

// stallDisks makes the fsyncs that begin within the next second take up to 2 s.
func (c *watchedCluster) stallDisks() {
	usual := c.delays.Load()
	stalled := *usual
	stalled.fsync = 2 * time.Second
	c.delays.Store(&stalled)
	time.AfterFunc(time.Second, func() { c.delays.Store(usual) })
}

func (c *watchedCluster) powerOffFirstCandidateAt(moment raft.Rule) {
	first := 0
	c.observe(func(number int, rule raft.Rule) {
		if rule == raft.RuleCampaign && first == 0 {
			first = number
		}
		if rule == moment {
			c.powerOff(first)
		}
	})
}

func TestWaitingWriteGoesToTheNewLeaderAtOnce(t *testing.T) {
	for _, endLeader := range []func(*watchedCluster){killLeader, powerOffLeader} {
		synctest.Test(t, func(t *testing.T) {
			c := newWatchedCluster(t, 3, fast.exactly())
			var elected time.Time
			c.observe(func(_ int, rule raft.Rule) {
				switch rule {
				case raft.RuleWonElection:
					elected = time.Now()
				case raft.RulePropose:
					// The leader first commits its no-op and passes the quota's read barrier.
					assert.Less(t, time.Since(elected), 2*fast.roundTrip+fast.fsync+ms)
				}
			})
			endLeader(c)
			c.timed(httpAddress(3), write)
		})
	}
}

func TestGracefulStopCausesOneElection(t *testing.T) {
	defer explainLimits(t)
	for _, size := range []int{3, 5} {
		for _, s := range []speed{fast, {100 * ms, 30 * ms}, {maxRoundTrip, 500 * ms}, {2 * ms, maxFsync}} {
			synctest.Test(t, func(t *testing.T) {
				c := newWatchedCluster(t, size, s.exactly())
				afterAWrite(func(c *watchedCluster) { c.terminate[0]() })(c)
				time.Sleep(15 * time.Second)
				assert.Equal(t, 1, c.elections(), "elections of %d nodes with a round trip of %v and fsyncs of %v", size, s.roundTrip, s.fsync)
			})
		}
	}
}

// requireNoElection disturbs a fast cluster, which must not take its leader for dead.
func requireNoElection(t *testing.T, edit func(int, *dbdbtest.ServeConfig), disturb func(*watchedCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := newWatchedCluster(t, 3, fast.exactly(), edit)
		c.observe(func(_ int, rule raft.Rule) { assert.NotEqual(t, raft.RuleLeaderDown, rule) })
		disturb(c)
		time.Sleep(time.Second)
		c.timed(c.followers[0], write)
		require.Zero(t, c.elections(), "elections, although the leader works")
		c.observe(nil)
	})
}

func TestResetConnectionsCauseNoElection(t *testing.T) {
	requireNoElection(t, func(int, *dbdbtest.ServeConfig) {}, func(c *watchedCluster) {
		for k := range 12 {
			c.processes[k%3].Reset(100)
			time.Sleep(317 * ms)
		}
	})
}

func TestVersionRaiseCausesNoElection(t *testing.T) {
	old := func(_ int, config *dbdbtest.ServeConfig) { config.ClusterVersion = raft.OldestVersion }
	requireNoElection(t, old, func(c *watchedCluster) {
		c.timed(c.leader, request{method: "POST", path: "/v1/upgrade/finalize"})
	})
}

func TestKeyRotationCausesNoElection(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cluster.key")
	oldKey, newKey := rpc.NewSecret(), rpc.NewSecret()
	require.NoError(t, os.WriteFile(file, []byte(oldKey), 0o600))
	withKey := func(_ int, config *dbdbtest.ServeConfig) { config.ClusterKey = file }
	requireNoElection(t, withKey, func(c *watchedCluster) {
		for _, keys := range [][]string{{oldKey, newKey}, {newKey, oldKey}, {newKey}} {
			require.NoError(c.t, os.WriteFile(file, []byte(strings.Join(keys, "\n")), 0o600))
			time.Sleep(3 * time.Second)
		}
	})
}

// Idle markers, new segments and snapshots each add syncs to a Save.
func TestHousekeepingOnTheSlowestDiskCausesNoElection(t *testing.T) {
	defer explainLimits(t)
	smallLog := func(_ int, config *dbdbtest.ServeConfig) { config.SnapshotBytes = 16 << 10 }
	requireNoElection(t, smallLog, func(c *watchedCluster) {
		c.delays.Store(new(speed{2 * ms, maxFsync}.exactly()))
		for range 30 {
			// A write that waits for housekeeping may get a 504.
			_, _ = c.send(c.leader, request{method: "PUT", path: "/v1/kv/x", body: strings.Repeat("x", 1500)})
			time.Sleep(150 * ms)
		}
		c.delays.Store(&exactDelays)
	})
}

func TestIdleNodeRemovesAllObsoleteSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var snapshots atomic.Int64
		var node dbdbtest.ServeConfig
		c := newCluster(t, 1, exactDelays, func(_ int, config *dbdbtest.ServeConfig) {
			config.SnapshotBytes = 64 << 10
			config.Tracer = func(e raft.Event) {
				if e.Rule == raft.RuleSnapshotTaken {
					snapshots.Add(1)
				}
			}
			node = *config
		})
		segments := func() int {
			names, err := node.FS.ReadDir("/simulated/node1/wal")
			require.NoError(t, err)
			return len(names)
		}
		// Each value fills a segment, and each snapshot covers more of them than the one before.
		for k := 0; snapshots.Load() < 12; k++ {
			c.timed(c.leader, request{method: "PUT", path: fmt.Sprint("/v1/kv/", k), body: strings.Repeat("x", 15<<10)})
			time.Sleep(50 * ms)
		}
		require.Greater(t, segments(), 4)
		time.Sleep(5 * time.Second)
		require.LessOrEqual(t, segments(), 3)
	})
}
