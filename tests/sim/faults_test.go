package sim

import (
	"fmt"
	"slices"
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests that the simulator's faults do what they claim. A fault that did less would let bugs
// pass unnoticed.

// In a ring partition, every server hears a majority, and no two servers hear the same majority.
func TestEachServerOfARingHearsAnotherMajority(t *testing.T) {
	for nodes := 3; nodes <= 7; nodes++ {
		for _, oneWay := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d servers, one way %v", nodes, oneWay), func(t *testing.T) {
				w := stillWorld(nodes, profile{oneWay: oneWay})

				formed := w.formRing()

				require.True(t, formed)
				var majorities [][]*node
				for _, to := range w.nodes {
					heard := w.nodesWhere(func(from *node) bool { return !w.network.cut[from.place][to.place] })
					assert.GreaterOrEqual(t, len(heard), nodes/2+1, "%v hears only %v", to, heard)
					isSame := func(other []*node) bool { return slices.Equal(other, heard) }
					assert.False(t, slices.ContainsFunc(majorities, isSame), "two servers hear %v", heard)
					majorities = append(majorities, heard)
				}
			})
		}
	}
}

// Corruption of the newest frame looks like a torn write, until an idle mark follows the frame. The
// simulator must therefore find both the frame and the mark, to know which bytes it may corrupt.
func TestNewestFrameIsSparedUntilAMarkProvesIt(t *testing.T) {
	n := quietWorld().nodes[0]
	require.NoError(t, n.dir.Log().Save(raft.Save{Seq: 2, Term: 2}))
	beforeMark := n.unprovedFrames()
	require.Len(t, beforeMark, 1)

	require.NoError(t, n.dir.Log().MarkIdle())

	afterMark := n.unprovedFrames()
	require.Len(t, afterMark, 2)
	newestFrame, idleMark := afterMark[0], afterMark[1]
	assert.Equal(t, beforeMark[0], newestFrame)
	assert.Equal(t, newestFrame.to, idleMark.from, "the mark must directly follow the frame")
}

// A replacement server has the address of the wiped server, but must not get that server's calls.
func TestCallsReachOnlyTheServerTheyAreFor(t *testing.T) {
	w := quietWorld()
	caller, original := w.nodes[0], w.nodes[2]
	assert.Same(t, original, w.network.dial(caller, original.id))

	original.crash(crashAnytime)
	w.replaceMachine(original)
	replacement := w.nodes[3]

	assert.Same(t, original, w.network.dial(caller, original.id), "the replacement must refuse the call")
	assert.Same(t, replacement, w.network.dial(caller, replacement.id))
}

func TestNoServerFollowsTheLeaderOfAnotherCluster(t *testing.T) {
	w := quietWorld()
	for range 10 { // Each call goes to a random server.
		w.callFromForeignCluster()
	}
	for _, n := range w.nodes {
		assert.Empty(t, n.view.Leader, "the leader of %v", n)
	}
}
