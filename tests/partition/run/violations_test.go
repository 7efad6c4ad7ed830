package run

import (
	"testing"
	"testing/synctest"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check what a run does after a violation. Their workloads report violations on purpose.

const (
	anySeed  = 1
	onlyNode = 0
)

// runWithoutFaults runs workloads on a simulated cluster of one node, and returns the result.
func runWithoutFaults(t *testing.T, workloads map[string]func(*Env)) (result history.Result) {
	synctest.Test(t, func(t *testing.T) {
		world := cluster.World{Nodes: 1, PauseFactor: 1}
		backend := cluster.NewVirtual(anySeed, world, t.TempDir(), cluster.Output{})
		defer backend.Close()
		r := New(t, backend, Config{World: world})
		backend.Start(onlyNode)
		injectNoFaults := func() {}
		r.Exercise(workloads, injectNoFaults)
		r.Stop()
		result = r.Finish()
	})
	return result
}

// A run without progress records each node's state, so that the reader can see which node is stuck.
func TestWaitThatTimesOutShowsTheNodes(t *testing.T) {
	waitForever := func(e *Env) {
		e.Await("the impossible", func() bool { return false })
	}

	result := runWithoutFaults(t, map[string]func(*Env){history.Locks: waitForever})

	assert.Equal(t, verdict.NoProgress, result.Finding().Kind)
	require.Len(t, result.NodeStates, 1)
	const state = `^node1 is leader in term \d+, log to \d+, commit \d+, applied \d+, snapshot \d+; members: node1$`
	assert.Regexp(t, state, result.NodeStates[onlyNode])
}

// A cluster that is only slow keeps running, so a later wrong result is still found.
func TestSlowRunGoesOnToFindAWrongResult(t *testing.T) {
	workload := func(e *Env) {
		e.Violate(verdict.Slower, history.Locks, "first")
		e.Sleep(2 * timeAfterViolation)
		e.Violate(verdict.WrongResult, history.Locks, "second")
	}

	result := runWithoutFaults(t, map[string]func(*Env){history.Locks: workload})

	assert.Equal(t, verdict.WrongResult, result.Finding().Kind)
}

// A lack of progress aborts the run. The abort itself could cause a later wrong result, so that result is ignored.
func TestAbortCausesNoWrongResult(t *testing.T) {
	workload := func(e *Env) {
		e.Violate(verdict.NoProgress, history.Locks, "first")
		e.Sleep(2 * timeAfterViolation)
		e.Violate(verdict.WrongResult, history.Locks, "second")
	}

	result := runWithoutFaults(t, map[string]func(*Env){history.Locks: workload})

	assert.Equal(t, verdict.NoProgress, result.Finding().Kind)
}
