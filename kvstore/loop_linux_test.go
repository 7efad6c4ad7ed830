package kvstore

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"dbdb/raft"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// These benchmarks measure the longest steps that the store makes the Raft loop take. The loop sends
// no heartbeat during a step, so a step should be shorter than the heartbeat interval of 50 ms.

const (
	// mostOperations is how many operations with keys of three bytes fit into a transaction.
	mostOperations = MaxListBytes / (OperationBytes + 3)
	largeStoreKeys = 500_000
)

// shortKey returns keys of three bytes, in ascending order.
func shortKey(k int) []byte { return []byte{byte(k >> 16), byte(k >> 8), byte(k)} }

// largest returns the command with the most operations.
func largest(b *testing.B, op Op, ttl int) []byte {
	operations := make([]Operation, mostOperations)
	for k := range operations {
		operations[k] = Operation{Op: op, Key: shortKey(k), TTL: ttl}
	}
	cmd, err := Encode(Command{Operations: operations})
	require.NoError(b, err)
	return cmd
}

// afterTransaction names the keys of a large store so that they follow those of the largest transaction.
func afterTransaction(k int) []byte { return fmt.Appendf(nil, "key/%06d", k) }

// interleaved is the worst case: the largest transaction then changes every node of both trees.
func interleaved(k int) []byte {
	const perOperation = largeStoreKeys / mostOperations
	return fmt.Appendf(shortKey(k/perOperation), "%06d", k)
}

// fill makes the store large. Its keys have a TTL of an hour.
func (l *leading) fill(key func(k int) []byte) {
	for k := range largeStoreKeys {
		cmd, _ := Encode(Command{Operations: []Operation{{Op: Set, Key: key(k), TTL: 3600}}})
		l.Apply(l.applied+1, cmd)
	}
}

// stepTimer finds the longest step of each iteration of a benchmark. It counts the CPU time of its
// thread, which other processes on the machine hardly affect.
type stepTimer struct {
	longest time.Duration
}

func (s *stepTimer) measure(step func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	begin := threadTime()
	step()
	s.longest = max(s.longest, threadTime()-begin)
}

func threadTime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now) // Every Linux has this clock.
	return time.Duration(now.Nano())
}

// benchmarkSteps reports the mean of each iteration's longest step. It omits ns/op, which would
// mostly measure how long an iteration takes to prepare its store.
func benchmarkSteps(b *testing.B, name string, iteration func(b *testing.B, timer *stepTimer)) {
	b.Run(name, func(b *testing.B) {
		var total time.Duration
		for b.Loop() {
			var timer stepTimer
			iteration(b, &timer)
			total += timer.longest
		}
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(total.Seconds()*1000/float64(b.N), "cpu-ms/step")
	})
}

func BenchmarkLargestTransaction(b *testing.B) {
	set, setTTL, del := largest(b, Set, 0), largest(b, Set, 60), largest(b, Del, 0)
	for _, store := range []struct {
		name     string
		key      func(k int) []byte
		snapshot bool
	}{
		{"empty", nil, false},
		{"large", afterTransaction, false},
		{"largeSnapshot", afterTransaction, true},
		{"interleaved", interleaved, false},
		{"interleavedSnapshot", interleaved, true},
	} {
		for term, role := range []string{"follower", "leader"} {
			for _, tc := range []struct {
				name        string
				before, cmd []byte
			}{{"create", nil, set}, {"createTTL", nil, setTTL}, {"overwriteTTL", setTTL, setTTL}, {"deleteTTL", setTTL, del}} {
				benchmarkSteps(b, store.name+"/"+role+"/"+tc.name, func(b *testing.B, timer *stepTimer) {
					l := &leading{Store: New(), term: raft.Term(term)}
					l.pass(1)
					if store.key != nil {
						l.fill(store.key)
					}
					l.Apply(l.applied+1, tc.before)
					l.pass(1)
					if store.snapshot {
						l.Snapshot()
					}
					l.SharedChanges(l.applied) // A watch waits for the next change.
					runtime.GC()
					timer.measure(func() { l.Apply(l.applied+1, tc.cmd) })
					l.tickFor(timer, 1)
				})
			}
		}
	}
}

// tickFor lets time pass, and applies the deletions that each tick proposes.
func (l *leading) tickFor(timer *stepTimer, seconds int) {
	for range seconds * ticksPerSecond {
		timer.measure(func() {
			l.pass(1.0 / ticksPerSecond)
			l.commit()
		})
	}
}

func BenchmarkExpiryOfLargestTransaction(b *testing.B) {
	benchmarkSteps(b, "interleaved", func(b *testing.B, timer *stepTimer) {
		l := &leading{Store: New(), term: 1}
		l.pass(1)
		l.fill(interleaved)
		l.Apply(l.applied+1, largest(b, Set, 1))
		l.tickFor(timer, 5)
		require.Equal(b, largeStoreKeys, l.Len())
	})
}

func BenchmarkInheritedTimers(b *testing.B) {
	benchmarkSteps(b, "interleaved", func(b *testing.B, timer *stepTimer) {
		l := &leading{Store: New()}
		l.fill(interleaved)
		l.term = 1
		l.tickFor(timer, 2)
		require.Len(b, l.timers.running, largeStoreKeys)
	})
}

func BenchmarkSweepOfFullLockQueues(b *testing.B) {
	benchmarkSteps(b, "interleaved", func(b *testing.B, timer *stepTimer) {
		l := &leading{Store: New(), term: 1}
		l.pass(1)
		l.fill(interleaved)
		var err error
		for k := 0; err == nil; k++ {
			_, _, err = l.AwaitTurn(b.Context(), string(shortKey(k)), "waiter", 0)
		}
		l.tickFor(timer, 3)
		require.Empty(b, l.queues.byKey)
	})
}
