package partition

import (
	"context"
	"hash/maphash"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/report"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// firstChoices reaches 40 lines of a file, twice. It returns a random number of each site that is to be interrupted.
func firstChoices(o options, file string, firstLine int) (bySite map[int]uint64) {
	i := newInterrupter(o)
	bySite = map[int]uint64{}
	for k := range 80 {
		s := i.siteAt(runtime.Frame{File: i.root + file, Line: firstLine + k%40, Function: "a function of " + file})
		if s != nil {
			bySite[s.number] = s.rand.Uint64()
		}
	}
	return bySite
}

func TestInterruptsSurviveAMoveOfTheirCode(t *testing.T) {
	before := firstChoices(options{seed: 1}, "raft/a.go", 10)
	assert.InDelta(t, 20, len(before), 8, "a seed interrupts half of the sites")
	assert.Equal(t, before, firstChoices(options{seed: 1}, "rpc/b.go", 13))
	assert.NotEqual(t, before, firstChoices(options{seed: 2}, "raft/a.go", 10))
}

func TestNumberOfASiteSelectsItAfterItsLineHasMoved(t *testing.T) {
	byLine := firstChoices(options{only: "line:raft/a.go:12"}, "raft/a.go", 10)
	assert.Len(t, byLine, 1)
	assert.Equal(t, byLine, firstChoices(options{only: "site:3"}, "raft/a.go", 11))
}

func needSeededRuntime(t *testing.T) {
	if seedRuntime == nil {
		t.Skip("needs the seeded runtime: after make partition, run bin/partition.test -test.run SeededRuntime")
	}
}

// timeInterrupted calls a function under several seeds, and returns how much virtual time has passed inside it.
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

func TestTheSeededRuntimeInterruptsOnlyShippedCode(t *testing.T) {
	needSeededRuntime(t)
	assert.Positive(t, timeInterrupted(t, func() { kvstore.New().Applied() }))
	assert.Zero(t, timeInterrupted(t, func() { new(model.History).WritesSoFar() }))
}

func TestTheSeededRuntimeInterruptsWithoutAMutex(t *testing.T) {
	needSeededRuntime(t)
	// The only synchronization in Pause is a select statement.
	assert.Positive(t, timeInterrupted(t, func() { cluster.Pause(context.Background(), 0) }))
}

// Bursts put thousands of contexts and connections into maps.
func TestTheSeededRuntimeOrdersLargeMapsOfPointers(t *testing.T) {
	needSeededRuntime(t)
	order := func() (numbers []int) {
		seedRuntime(1, nil)
		synctest.Test(t, func(*testing.T) {
			set := map[*int]bool{}
			for k := range 5000 {
				set[&k] = true
			}
			for number := range set {
				numbers = append(numbers, *number)
			}
		})
		return numbers
	}
	assert.Equal(t, order(), order())
}

// Package variables are such hashes. One of them decides which entries of a cache collide, and so which sites a run passes.
func TestTheSeededRuntimeFixesHashesFromBeforeARun(t *testing.T) {
	needSeededRuntime(t)
	assert.Equal(t, maphash.MakeSeed(), maphash.MakeSeed())
	order := func() []int {
		set := make(map[int]bool, 100)
		for k := range 100 {
			set[k] = true
		}
		return slices.Collect(maps.Keys(set))
	}
	assert.Equal(t, order(), order())
}

// This is the manual's check of a refactoring. The debug log stands in for print statements.
func TestTheSeededRuntimeGivesTheSameHistoryWithMoreOutput(t *testing.T) {
	needSeededRuntime(t)
	hashOf := func(flags string) string {
		// The output must be short. Once a test has seeded this process, nothing reads a pipe while it waits for a child.
		output, err := exec.Command("sh", "-c", `"$0" -test.run 'TestSeed$' $1 | grep ^History`, os.Args[0], flags).Output()
		require.NoError(t, err)
		return string(output)
	}
	plain := hashOf("-seed=1")
	assert.Equal(t, plain, hashOf("-seed=1 -debug"))
	assert.NotEqual(t, plain, hashOf("-seed=4"))
}

func TestTheSeededRuntimeEndsADeadlockWithItsStacks(t *testing.T) {
	needSeededRuntime(t)
	if isChild() {
		seedRuntime(1, nil)
		synctest.Test(t, lockTwice)
		return
	}
	child := exec.Command(os.Args[0], "-test.run="+t.Name())
	child.Env = append(child.Environ(), resultVariable+"="+os.DevNull)
	output, err := child.CombinedOutput()
	require.Error(t, err)
	crash := describeCrash(string(output), child.ProcessState)
	assert.Contains(t, crash.Summary, "has waited 5 s for a mutex")
	assert.Contains(t, report.ShortStack(crash.Stacks), "lockTwice")
	assert.Contains(t, report.ShortStack(crash.Stacks), "Also waiting for a mutex: interrupts_test.go:")
}

func lockTwice(*testing.T) {
	var mu sync.Mutex
	mu.Lock()
	go func() { mu.Lock() }()
	mu.Lock()
}
