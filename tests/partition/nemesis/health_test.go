package nemesis

// This file checks that a run counts what has happened to its cluster, and not what the nemesis has tried.

import (
	"testing"
	"testing/synctest"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// survivedAfter lets inject act on a simulated cluster of three nodes, and returns the run's counts.
func survivedAfter(t *testing.T, inject func(*Nemesis)) map[history.Incident]int {
	const seed = 1
	world := cluster.World{Nodes: 3, PauseFactor: 1, Delay: time.Millisecond, Fsync: time.Millisecond}
	dir := t.TempDir()
	var r *run.Run
	synctest.Test(t, func(t *testing.T) {
		backend := cluster.NewVirtual(seed, world, dir, cluster.Output{})
		defer backend.Close()
		r = run.New(t, backend, run.Config{Seed: seed, World: world})
		defer r.Stop()
		n := New(r, func(string) bool { return true })
		require.True(t, n.StartCluster())
		inject(n)
	})
	result := r.Finish()
	require.Empty(t, result.Violations)
	return result.Survived
}

func TestKillOfTheLeaderCountsOnceAndChangesTheLeader(t *testing.T) {
	survived := survivedAfter(t, func(n *Nemesis) {
		n.set(n.leader(), nodeState{down: true})
		n.Sleep(10 * time.Second)
	})

	assert.Equal(t, 1, survived[history.Kill]+survived[history.PowerLoss])
	assert.Equal(t, 1, survived[history.LeaderChange])
}

func TestGracefulStopIsNoKill(t *testing.T) {
	survived := survivedAfter(t, func(n *Nemesis) { n.stopGracefully(firstNode) })

	assert.Zero(t, survived[history.Kill]+survived[history.PowerLoss])
}

func TestFaultThatContinuesCountsOnce(t *testing.T) {
	survived := survivedAfter(t, func(n *Nemesis) {
		n.set(firstNode, nodeState{hung: true})
		n.set(firstNode, nodeState{hung: true, paused: true})
		n.heal()
	})

	assert.Equal(t, 1, survived[history.DiskFault])
	assert.Equal(t, 1, survived[history.Pause])
}

func TestOnlyANewCutIsAPartition(t *testing.T) {
	order := []int{0, 1, 2}
	survived := survivedAfter(t, func(n *Nemesis) {
		n.partition(isolate, order)
		n.partition(cutIncoming, order) // This only repairs half of the cut links.
		n.healLinks()
		n.partition(loseAtRandom, order)
	})

	assert.Equal(t, 1, survived[history.Partition])
}
