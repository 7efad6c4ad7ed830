package sim

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestEachServerOfARingHearsAnotherMajority(t *testing.T) {
	for nodes := 3; nodes <= 7; nodes++ {
		for _, oneWay := range []bool{false, true} {
			w := stillWorld(nodes, profile{oneWay: oneWay})
			require.True(t, w.ring())
			seen := map[string]bool{}
			for to := range nodes {
				heard := ""
				for from := range nodes {
					if !w.network.cut[from][to] {
						heard += fmt.Sprint(from)
					}
				}
				assert.GreaterOrEqual(t, len(heard), nodes/2+1, "of %d, one way: %v", nodes, oneWay)
				assert.False(t, seen[heard], "two of %d hear %s", nodes, heard)
				seen[heard] = true
			}
		}
	}
}

// Corruption of the newest frame looks like a torn write, until an idle mark follows the frame.
func TestNewestFrameIsSparedUntilAMarkProvesIt(t *testing.T) {
	w := quietWorld()
	n := w.nodes[0]
	require.NoError(t, n.dir.Log().Save(raft.Save{Seq: 2, Term: 2}))
	newest := n.unprovedFrames()
	require.Len(t, newest, 1)
	require.NoError(t, n.dir.Log().MarkIdle())
	proved := n.unprovedFrames()
	require.Len(t, proved, 2)
	assert.Equal(t, newest[0], proved[0])
	assert.Equal(t, newest[0].to, proved[1].from)
}

func TestCallsReachOnlyTheServerTheyAreFor(t *testing.T) {
	w := quietWorld()
	wiped := w.nodes[2]
	assert.Same(t, wiped, w.network.dial(w.nodes[0], wiped.id))
	wiped.crash(crashAnytime)
	w.replaceMachine(wiped)
	assert.Same(t, wiped, w.network.dial(w.nodes[0], wiped.id), "the server at its address refuses")
	assert.Same(t, w.nodes[3], w.network.dial(w.nodes[0], w.nodes[3].id))
	for range 10 {
		w.callFromForeignCluster()
	}
	assert.Empty(t, w.nodes[0].view.Leader)
}

// synctest.Test waits for the goroutines that start inside it, and fails if one stays blocked.
func TestRunLeavesNoGoroutine(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		for seed := range uint64(20) {
			Run(Options{Seed: seed})
		}
	})
}

func TestEventsComeInTheOrderOfTimeAndThenOfPlanning(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		times := rapid.SliceOf(rapid.Int64Range(0, 5)).Draw(t, "times")
		var q queue
		var planned []event
		for _, at := range times {
			q.push(event{at: at})
			planned = append(planned, event{at: at, seq: q.seq})
		}
		slices.SortStableFunc(planned, func(a, b event) int { return int(a.at - b.at) })
		for _, want := range planned {
			got := q.pop()
			require.Equal(t, want.at, got.at)
			require.Equal(t, want.seq, got.seq)
		}
	})
}

func TestExponentialDrawsHaveTheirMean(t *testing.T) {
	const draws, mean = 20000, 10000
	r, sum := newRandomStream(1, 1), int64(0)
	for range draws {
		sum += r.exponential(mean)
	}
	assert.InDelta(t, mean, sum/draws, mean/10)
}
