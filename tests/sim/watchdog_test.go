package sim

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/tests/verdict"

	"github.com/stretchr/testify/assert"
)

// This file finds an endless loop in a campaign. Virtual time stands still during such a loop, so no check would fail.

const (
	// maxEventTime is how long one event may run. An event takes microseconds, so even a slow machine stays far below it.
	maxEventTime = 20 * time.Second
	nap          = 100 * time.Millisecond
)

// watchdog watches the runs of one worker.
type watchdog struct {
	seed   atomic.Uint64
	events atomic.Uint64 // how many events have begun, in all runs
}

// awaitStall reports whether an event has run for maxEventTime. It returns false once done is closed.
func (w *watchdog) awaitStall(done <-chan struct{}) bool {
	var stalled time.Duration
	for stalled < maxEventTime {
		events, began := w.events.Load(), time.Now()
		select {
		case <-done:
			return false
		case <-time.After(nap):
		}
		wasPaused := time.Since(began) > 2*nap // A debugger or Ctrl-Z stops the watchdog too.
		if w.events.Load() != events {
			stalled = 0
		} else if !wasPaused {
			stalled += nap
		}
	}
	return true
}

// watch ends the process if a worker of the campaign is stuck in Raft or in the store.
func (c *campaign) watch(w *watchdog, done <-chan struct{}) {
	for w.awaitStall(done) {
		// The other workers wait for the lock after their seeds, so that only stuck workers remain in that code.
		c.mu.Lock()
		time.Sleep(time.Second)
		stacks := make([]byte, 1<<20)
		n := runtime.Stack(stacks, true)
		if calls := runningCalls(string(stacks[:n])); calls != "" {
			// Only a panic can end a test whose goroutine does not return. make partition reads the panic's first words.
			panic(fmt.Sprintf("%v: seed %d seems to be in an endless loop, because one event has run for %v:\n%s"+
				"To debug it: go test ./tests/sim -run 'TestSim$' -seed=%[2]d", verdict.NoProgress, w.seed.Load(), maxEventTime, calls))
		}
		c.mu.Unlock() // The checks at the end of a run have no events, and may be slow.
	}
}

// productFrame matches a call in a stack trace, if the function belongs to Raft or to the store.
var productFrame = regexp.MustCompile(`(?m)^dbdb/((?:raft|kvstore)\S*)\(.*\n\t.*?((?:raft|kvstore)/[\w/]+\.go:\d+)`)

// runningCalls lists the calls of the first goroutine that computes in Raft or in the store, beginning with the innermost.
func runningCalls(stacks string) (calls string) {
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		header, _, _ := strings.Cut(stack, "\n")
		if !strings.Contains(header, "[runn") { // That is "running" or "runnable".
			continue
		}
		for _, frame := range productFrame.FindAllStringSubmatch(stack, 5) {
			calls += fmt.Sprintf("    %s at %s\n", frame[1], frame[2])
		}
		if calls != "" {
			break
		}
	}
	return calls
}

func TestWatchdogFindsOnlyAnEventThatDoesNotEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slowEvents, slowEventTime = 10, maxEventTime - time.Second
		var w watchdog
		go func() {
			for range slowEvents {
				time.Sleep(slowEventTime)
				w.events.Add(1)
			}
		}()
		began := time.Now()

		assert.True(t, w.awaitStall(nil))

		assert.InDelta(t, slowEvents*slowEventTime+maxEventTime, time.Since(began), float64(2*nap))
	})
}

func TestWatchdogNamesTheRunningFunctions(t *testing.T) {
	const stacks = `goroutine 7 [coroutine]:
dbdb/kvstore.(*Store).Restore(0xc0)
	dbdb/kvstore/snapshot.go:80 +0x1

goroutine 8 [runnable]:
dbdb/raft.(*Raft).observeTerm(...)
	dbdb/raft/exercises.go:4
dbdb/raft/replica.(*Replica).RequestVote(0xc0, {0x1, 0x2})
	dbdb/raft/replica/handlers.go:12 +0x2
dbdb/tests/sim.(*world).run(0xc0)
	dbdb/tests/sim/run.go:110 +0x3
`
	const want = "    raft.(*Raft).observeTerm at raft/exercises.go:4\n" +
		"    raft/replica.(*Replica).RequestVote at raft/replica/handlers.go:12\n"

	assert.Equal(t, want, runningCalls(stacks))
}
