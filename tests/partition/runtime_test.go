package partition

import (
	"hash/maphash"
	"maps"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"dbdb/tests/partition/report"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check that a seed repeats exactly in the seeded runtime, which is the patched Go runtime of package
// simruntime, and that a deadlock ends such a run. A plain go test lacks that runtime, and skips them.

func needSeededRuntime(t *testing.T) {
	if !hasSeededRuntime() {
		t.Skip("needs the seeded runtime: after make partition, run bin/partition.test -test.run SeededRuntime")
	}
}

// Go hashes a pointer by its address, which differs between runs. A burst of requests puts thousands of contexts and
// connections into such maps.
func TestTheSeededRuntimeOrdersLargeMapsOfPointers(t *testing.T) {
	needSeededRuntime(t)
	orderInNewRun := func() (numbers []int) {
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

	assert.Equal(t, orderInNewRun(), orderInNewRun())
}

// A long run on processes has many contexts with one parent, which keeps them in a map. If all had one hash, that map
// would grow without end, so a child with a time limit fills it.
func TestTheSeededRuntimeHoldsLargeMapsOfPointersInRealTime(t *testing.T) {
	needSeededRuntime(t)
	if isChild() {
		useRealTime()
		set := map[*int]bool{}
		for k := range 5000 {
			set[&k] = true
		}
		assert.Len(t, set, 5000)
		return
	}
	child := exec.Command(os.Args[0], "-test.run="+t.Name(), "-test.timeout=3s")
	child.Env = append(child.Environ(), resultVariable+"="+os.DevNull)

	output, err := child.CombinedOutput()

	assert.NoError(t, err, "%s", output)
}

// Package variables get their hash seeds before a run has its seed, so those hash seeds must be constant. For example,
// a hash seed decides which entries of a cache collide, and so which code a run executes.
func TestTheSeededRuntimeFixesHashesFromBeforeARun(t *testing.T) {
	needSeededRuntime(t)
	orderOfNewMap := func() []int {
		set := make(map[int]bool, 100)
		for k := range 100 {
			set[k] = true
		}
		return slices.Collect(maps.Keys(set))
	}

	assert.Equal(t, maphash.MakeSeed(), maphash.MakeSeed())
	assert.Equal(t, orderOfNewMap(), orderOfNewMap())
}

// tests/README.md promises that print statements do not change a seed's hash. The debug log stands in for them.
func TestTheSeededRuntimeGivesTheSameHistoryWithMoreOutput(t *testing.T) {
	needSeededRuntime(t)

	plain := historyLine(t, "-seed=1")
	withDebugLog := historyLine(t, "-seed=1 -debug")
	otherSeed := historyLine(t, "-seed=4")

	assert.Equal(t, plain, withDebugLog)
	assert.NotEqual(t, plain, otherSeed)
}

// historyLine runs TestSeed in a new process, and returns the line with its hash.
func historyLine(t *testing.T, seedFlags string) string {
	// grep keeps the output from filling the pipe. Once a test has seeded this process, no goroutine reads the pipe
	// while another waits for the child.
	const script = `"$0" -test.run 'TestSeed$' $1 | grep ^History`
	output, err := exec.Command("sh", "-c", script, os.Args[0], seedFlags).Output()
	require.NoError(t, err)
	return string(output)
}

// A deadlock ends the process, so this test starts itself again as a child, and reads the child's output.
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
	stack := report.ShortStack(crash.Stacks)
	assert.Contains(t, stack, "lockTwice")
	assert.Contains(t, stack, "Also waiting for a mutex: runtime_test.go:")
}

// lockTwice leaves two goroutines waiting for a mutex that is never unlocked.
func lockTwice(*testing.T) {
	var mu sync.Mutex
	mu.Lock()
	go func() { mu.Lock() }()
	mu.Lock()
}
