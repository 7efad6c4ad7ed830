package timing

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/rpc"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/simcluster"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests what causes an election, and how long the clients then wait.

var fast = speed{2 * ms, ms}

func TestLintElectionTimeoutIsTheDocumentedOne(t *testing.T) {
	testkit.Lint(t, "Update DESIGN.md's table of timeouts, and its other multiples of E.")
	design := testkit.ReadFile(t, "../../DESIGN.md")
	shortest := electionTimeout().Milliseconds()
	row := fmt.Sprintf("| Election timeout | %d to %d ms", shortest, 2*shortest)
	if !strings.Contains(design, row) {
		t.Errorf("To match ElectionTicks in raft/settings.go, DESIGN.md's table of timeouts must say %q.", row)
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
		c.Kill(5)
		killLeader(c)
	}))
}

// A median hides the split votes, so this test bounds the slow failovers too. With -deaths 300 -v, it
// prints the figures of the benchmark page.
func TestFailoverHasAShortTail(t *testing.T) {
	hasStatisticalBound(t)
	const minDeaths = 40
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
	d := *c.Delays.Load()
	d.HungNode = len(c.Processes)
	c.Delays.Store(&d)
}

// stallDisks makes the fsyncs that begin within the next second take up to 2 s.
func (c *watchedCluster) stallDisks() {
	usual := c.Delays.Load()
	stalled := *usual
	stalled.Fsync = 2 * time.Second
	c.Delays.Store(&stalled)
	time.AfterFunc(time.Second, func() { c.Delays.Store(usual) })
}

func (c *watchedCluster) powerOffFirstCandidateAt(moment raft.Rule) {
	first := 0
	c.observe(func(number int, rule raft.Rule) {
		if rule == raft.RuleCampaign && first == 0 {
			first = number
		}
		if rule == moment {
			c.PowerOff(first)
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
			c.Timed(simcluster.Address(3), simcluster.Write)
		})
	}
}

func TestGracefulStopCausesOneElection(t *testing.T) {
	defer explainLimits(t)
	for _, size := range []int{3, 5} {
		for _, s := range []speed{fast, {100 * ms, 30 * ms}, {maxRoundTrip, 500 * ms}, {2 * ms, maxFsync}} {
			synctest.Test(t, func(t *testing.T) {
				c := newWatchedCluster(t, size, s.exactly())
				afterAWrite(func(c *watchedCluster) { c.Processes[0].Terminate() })(c)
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
		c.Timed(c.Followers[0], simcluster.Write)
		require.Zero(t, c.elections(), "elections, although the leader works")
		c.observe(nil)
	})
}

func TestResetConnectionsCauseNoElection(t *testing.T) {
	requireNoElection(t, func(int, *dbdbtest.ServeConfig) {}, func(c *watchedCluster) {
		for k := range 12 {
			c.Processes[k%3].Reset(100)
			time.Sleep(317 * ms)
		}
	})
}

func TestKeyRotationCausesNoElection(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cluster.key")
	oldKey, newKey := rpc.NewSecret(), rpc.NewSecret()
	testkit.WriteFile(t, file, oldKey)
	withKey := func(_ int, config *dbdbtest.ServeConfig) { config.ClusterKey = file }
	requireNoElection(t, withKey, func(c *watchedCluster) {
		for _, keys := range [][]string{{oldKey, newKey}, {newKey, oldKey}, {newKey}} {
			testkit.WriteFile(c.t, file, strings.Join(keys, "\n"))
			time.Sleep(3 * time.Second)
		}
	})
}

// Idle frames, new segments and snapshots each add syncs to a Save.
func TestHousekeepingOnTheSlowestDiskCausesNoElection(t *testing.T) {
	defer explainLimits(t)
	smallLog := func(_ int, config *dbdbtest.ServeConfig) { config.SnapshotBytes = 16 << 10 }
	requireNoElection(t, smallLog, func(c *watchedCluster) {
		c.Delays.Store(new(speed{2 * ms, maxFsync}.exactly()))
		for range 30 {
			// A write that waits for housekeeping may get a 504.
			_, _ = c.Send(c.Leader, simcluster.Request{Method: "PUT", Path: "/v1/kv/x", Body: strings.Repeat("x", 1500)})
			time.Sleep(150 * ms)
		}
		c.Delays.Store(&simcluster.ExactDelays)
	})
}

func TestIdleNodeRemovesAllObsoleteSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var snapshots atomic.Int64
		var node dbdbtest.ServeConfig
		c := simcluster.New(t, 1, simcluster.ExactDelays, func(_ int, config *dbdbtest.ServeConfig) {
			config.SnapshotBytes = 64 << 10
			config.Tracer = func(e raft.Event) {
				if e.Rule == raft.RuleSnapshotTaken {
					snapshots.Add(1)
				}
			}
			config.FS = slowSnapshots{config.FS}
			node = *config
		})
		segments := func() int {
			names, err := node.FS.ReadDir("/simulated/node1/wal")
			require.NoError(t, err)
			return len(names)
		}
		// Each value fills a segment, and many of them are written during each snapshot.
		for snapshots.Load() < 2 {
			c.Timed(c.Leader, simcluster.Request{Method: "PUT", Path: "/v1/kv/x", Body: strings.Repeat("x", 15<<10)})
			time.Sleep(50 * ms)
		}
		require.Greater(t, segments(), 4)
		time.Sleep(5 * time.Second)
		require.LessOrEqual(t, segments(), 3)
	})
}

// slowSnapshots is a disk on which each snapshot takes half a second.
type slowSnapshots struct{ wal.FS }

func (fs slowSnapshots) Create(name string) (wal.File, error) {
	if strings.Contains(name, "/snap") {
		time.Sleep(500 * ms)
	}
	return fs.FS.Create(name)
}
