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
	shortKeyBytes = 3
	// maxOperations is how many operations on short keys fit into a transaction.
	maxOperations  = MaxListBytes / (OperationBytes + shortKeyBytes)
	largeStoreKeys = 500_000
)

// transactionScenario describes one case of BenchmarkLargestTransaction.
type transactionScenario struct {
	term        raft.Term          // leaderTerm or notLeading
	existingKey func(k int) []byte // names the keys of a large store, or is nil for an empty store
	snapshot    bool               // If snapshot is set, the transaction must copy each tree node that it changes.
	setup       []byte             // an optional command that precedes the measured command
	measured    []byte
}

func BenchmarkLargestTransaction(b *testing.B) {
	set := encodeLargestTransaction(b, Operation{Op: Set})
	setWithTTL := encodeLargestTransaction(b, Operation{Op: Set, TTL: 60})
	del := encodeLargestTransaction(b, Operation{Op: Del})
	stores := []struct {
		name     string
		key      func(k int) []byte
		snapshot bool
	}{
		{name: "empty"},
		{name: "large", key: trailingKey},
		{name: "largeSnapshot", key: trailingKey, snapshot: true},
		{name: "interleaved", key: interleavedKey},
		{name: "interleavedSnapshot", key: interleavedKey, snapshot: true},
	}
	roles := []struct {
		name string
		term raft.Term
	}{
		{name: "follower", term: notLeading},
		{name: "leader", term: leaderTerm},
	}
	writes := []struct {
		name            string
		setup, measured []byte
	}{
		{name: "create", measured: set},
		{name: "createTTL", measured: setWithTTL},
		{name: "overwriteTTL", setup: setWithTTL, measured: setWithTTL},
		{name: "deleteTTL", setup: setWithTTL, measured: del},
	}

	for _, store := range stores {
		for _, role := range roles {
			for _, write := range writes {
				scenario := transactionScenario{
					term:        role.term,
					existingKey: store.key,
					snapshot:    store.snapshot,
					setup:       write.setup,
					measured:    write.measured,
				}
				benchmarkLongestStep(b, store.name+"/"+role.name+"/"+write.name, scenario.run)
			}
		}
	}
}

// run prepares a store, and then measures the transaction and the ticks of the following second.
func (sc transactionScenario) run(b *testing.B, timer *stepTimer) {
	server := &fakeServer{Store: New(), t: b, term: sc.term}
	server.advance(time.Second)
	if sc.existingKey != nil {
		fillStore(b, server.Store, sc.existingKey)
	}
	if sc.setup != nil {
		server.Apply(server.applied+1, sc.setup)
	}
	server.advance(time.Second)
	if sc.snapshot {
		server.Snapshot()
	}
	server.SharedChanges(server.applied) // A watch waits for the next change.
	runtime.GC()

	timer.measure(func() { server.Apply(server.applied+1, sc.measured) })
	timer.measureTicks(server, time.Second)
}

func BenchmarkExpiryOfLargestTransaction(b *testing.B) {
	benchmarkLongestStep(b, "interleaved", func(b *testing.B, timer *stepTimer) {
		leader := newLeader(b)
		leader.advance(time.Second)
		fillStore(b, leader.Store, interleavedKey)
		leader.Apply(leader.applied+1, encodeLargestTransaction(b, Operation{Op: Set, TTL: 1}))

		timer.measureTicks(leader, 5*time.Second)

		require.Equal(b, largeStoreKeys, leader.Len(), "all keys of the transaction must have expired")
	})
}

// BenchmarkInheritedTimers measures a new leader, which must start a timer for each key with a TTL.
func BenchmarkInheritedTimers(b *testing.B) {
	benchmarkLongestStep(b, "interleaved", func(b *testing.B, timer *stepTimer) {
		server := &fakeServer{Store: New(), t: b, term: notLeading}
		fillStore(b, server.Store, interleavedKey)

		server.term = leaderTerm
		timer.measureTicks(server, 2*time.Second)

		require.Len(b, server.timers.running, largeStoreKeys)
	})
}

func BenchmarkSweepOfFullLockQueues(b *testing.B) {
	benchmarkLongestStep(b, "interleaved", func(b *testing.B, timer *stepTimer) {
		leader := newLeader(b)
		leader.advance(time.Second)
		fillStore(b, leader.Store, interleavedKey)
		// One waiter joins each queue, until the leader has no room for another.
		var err error
		for k := 0; err == nil; k++ {
			_, _, err = leader.AwaitTurn(b.Context(), string(shortKey(k)), "waiter", noWait)
		}

		timer.measureTicks(leader, waiterGrace+time.Second)

		require.Empty(b, leader.queues.byKey, "all waiters must have expired")
	})
}

// encodeLargestTransaction returns a command that repeats an operation for maxOperations short keys.
func encodeLargestTransaction(b *testing.B, template Operation) []byte {
	operations := make([]Operation, maxOperations)
	for k := range operations {
		operations[k] = template
		operations[k].Key = shortKey(k)
	}
	return encodeOps(b, operations...)
}

// shortKey encodes k in three big-endian bytes, so that the keys sort like their numbers.
func shortKey(k int) []byte { return []byte{byte(k >> 16), byte(k >> 8), byte(k)} }

// trailingKey returns a key that sorts after all keys of the largest transaction.
func trailingKey(k int) []byte { return fmt.Appendf(nil, "key/%06d", k) }

// interleavedKey spreads keys evenly between the keys of the largest transaction. This is the worst
// case, because the transaction then changes nodes throughout the trees of entries and TTLs.
func interleavedKey(k int) []byte {
	const keysPerOperation = largeStoreKeys / maxOperations
	return fmt.Appendf(shortKey(k/keysPerOperation), "%06d", k)
}

// fillStore sets largeStoreKeys keys, with a TTL that outlasts the benchmark.
func fillStore(b *testing.B, s *Store, key func(k int) []byte) {
	const oneHour = 3600
	for k := range largeStoreKeys {
		cmd, err := Encode(commandOf(Operation{Op: Set, Key: key(k), TTL: oneHour}))
		if err != nil {
			b.Fatal(err)
		}
		s.Apply(s.applied+1, cmd)
	}
}

// benchmarkLongestStep reports the mean of each iteration's longest step. It omits ns/op, which would
// mostly measure how long an iteration takes to prepare its store.
func benchmarkLongestStep(b *testing.B, name string, iteration func(b *testing.B, timer *stepTimer)) {
	b.Run(name, func(b *testing.B) {
		var total time.Duration
		for b.Loop() {
			var timer stepTimer
			iteration(b, &timer)
			total += timer.longest
		}
		mean := total / time.Duration(b.N)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(float64(mean)/float64(time.Millisecond), "cpu-ms/step")
	})
}

// stepTimer finds the longest step in one iteration of a benchmark. It counts the CPU time of its
// thread, which other processes on the machine hardly affect.
type stepTimer struct {
	longest time.Duration
}

func (s *stepTimer) measure(step func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	start := threadCPUTime()
	step()
	s.longest = max(s.longest, threadCPUTime()-start)
}

// measureTicks advances a server's time by d. A tick and the deletions that it proposes count as one step.
func (s *stepTimer) measureTicks(server *fakeServer, d time.Duration) {
	for range d / defaultTick {
		s.measure(func() {
			server.tick()
			server.commitProposals()
		})
	}
}

func threadCPUTime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now) // Every Linux has this clock.
	return time.Duration(now.Nano())
}
