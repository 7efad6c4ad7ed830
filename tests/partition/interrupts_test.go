package partition

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
	"dbdb/tests/partition/model"

	"github.com/stretchr/testify/assert"
)

// These tests check where a run interrupts goroutines. A site is a line of dbdb that synchronizes, and the sites are
// numbered in the order in which a run reaches them.

const sitesPerFile = 40

// pickedSites pretends that a run passes twice through sitesPerFile consecutive lines of a file. It returns the sites
// that the run would interrupt, by number, each with a random number that stands for the site's later choices.
func pickedSites(o options, file string, firstLine int) map[int]uint64 {
	i := newInterrupter(o)
	picked := map[int]uint64{}
	for range 2 {
		for k := range sitesPerFile {
			s := i.siteAt(runtime.Frame{File: i.root + file, Line: firstLine + k, Function: "a function of " + file})
			if s != nil {
				picked[s.number] = s.rand.Uint64()
			}
		}
	}
	return picked
}

func TestInterruptsSurviveAMoveOfTheirCode(t *testing.T) {
	original := pickedSites(options{seed: 1}, "raft/a.go", 10)
	moved := pickedSites(options{seed: 1}, "rpc/b.go", 13)
	otherSeed := pickedSites(options{seed: 2}, "raft/a.go", 10)

	assert.InDelta(t, sitesPerFile/2, len(original), 8, "a seed interrupts about half of the sites")
	assert.Equal(t, original, moved)
	assert.NotEqual(t, original, otherSeed)
}

// The third site is at line 12, until an edit moves the code down by one line.
func TestNumberOfASiteSelectsItAfterItsLineHasMoved(t *testing.T) {
	byLine := pickedSites(options{only: "line:raft/a.go:12"}, "raft/a.go", 10)
	byNumberAfterEdit := pickedSites(options{only: "site:3"}, "raft/a.go", 11)

	assert.Len(t, byLine, 1)
	assert.Equal(t, byLine, byNumberAfterEdit)
}

// timeInterrupted calls a function under many seeds, and returns how much virtual time has passed inside it.
// Computation takes no virtual time, so only interrupts add to the total.
func timeInterrupted(t *testing.T, call func()) (total time.Duration) {
	for seed := range uint64(100) {
		seedRuntime(seed, newInterrupter(options{seed: seed}).atSite)
		synctest.Test(t, func(*testing.T) {
			begin := time.Now()
			call()
			total += time.Since(begin)
		})
	}
	return total
}

// Both calls take a mutex, but the second belongs to the test harness.
func TestTheSeededRuntimeInterruptsOnlyShippedCode(t *testing.T) {
	needSeededRuntime(t)

	inStore := timeInterrupted(t, func() { kvstore.New().Applied() })
	inHarness := timeInterrupted(t, func() { new(model.History).WritesSoFar() })

	assert.Positive(t, inStore)
	assert.Zero(t, inHarness)
}

// The only synchronization in Pause is a select statement.
func TestTheSeededRuntimeInterruptsWithoutAMutex(t *testing.T) {
	needSeededRuntime(t)

	inPause := timeInterrupted(t, func() { cluster.Pause(context.Background(), 0) })

	assert.Positive(t, inPause)
}
