package partition

import (
	"context"
	"os"
	"os/exec"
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
