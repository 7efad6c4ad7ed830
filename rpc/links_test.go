package rpc

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"dbdb/raft/node"
)

// Each connection has a window, which limits the bytes of entries in flight, so that heartbeats do not wait behind
// them (flow.go). These tests measure how much the window slows writes down. They compare whole nodes in virtual time
// with an ideal queue: an uplink that sends the same writes in order, to all followers, and needs no window.
//
// A node's uplink is the outgoing bandwidth that its connections share. A link is one test case: a cluster's size,
// its network's speed and round trip, and a load of writes.

var (
	linkCount = flag.Int("links", 0, "how many links TestRandomLinks tries")
	firstLink = flag.Uint64("first-link", 0, "the seed of the first link (default: a random seed)")
)

const (
	// maxSlowdown bounds the 99th percentile of the writes, as a multiple of the ideal queue's.
	maxSlowdown = 1.5

	// Writes arrive for loadTime. The writes of the first warmUpTime are not timed, because the windows are
	// still opening.
	loadTime   = time.Minute
	warmUpTime = 20 * time.Second
)

// A loadedLink is a steady link, on which writes arrive at random.
type loadedLink struct {
	nodes      int
	roundTrip  time.Duration
	megabits   float64 // per second, on each node's uplink
	valueBytes int
	load       float64 // the share of the leader's uplink that the values need
	seed       uint64  // determines when the writes arrive
}

func (l loadedLink) String() string {
	return fmt.Sprintf("%d nodes, %v, %.0f%% of %.1f Mbit/s, %d bytes",
		l.nodes, l.roundTrip, 100*l.load, l.megabits, l.valueBytes)
}

func (l loadedLink) bytesPerSecond() int { return int(l.megabits * megabit) }

// randomLink draws a cluster of 3 or 5 nodes, with a round trip of 5 to 250 ms and a load of 2% to 80%.
func randomLink(seed uint64) loadedLink {
	random := rand.New(rand.NewPCG(seed, 0))
	// logUniform makes every order of magnitude between low and high equally likely.
	logUniform := func(low, high float64) float64 { return low * math.Pow(high/low, random.Float64()) }
	l := loadedLink{
		nodes:      3 + 2*random.IntN(2),                                 // 3 or 5
		roundTrip:  time.Duration(5+random.IntN(246)) * time.Millisecond, // 5 to 250 ms
		megabits:   logUniform(3, 25),
		valueBytes: int(logUniform(4000, 100_000)),
		load:       0.02 + 0.78*random.Float64(),
		seed:       seed,
	}
	// Every third link has large values on a slow uplink, because such links are the most likely to delay heartbeats.
	if seed%3 == 0 {
		l.nodes = 5
		l.megabits = logUniform(2, 6)
		l.valueBytes = int(logUniform(40_000, 100_000))
	}
	return l
}

// A plannedWrite arrives at a given time after the load has begun.
type plannedWrite struct {
	arrival time.Duration
	ideal   time.Duration // how long the write takes with an ideal queue
}

// plan draws the writes, and passes them through the ideal queue. It continues beyond loadTime
// if a nearly idle link would otherwise get too few writes.
func (l loadedLink) plan() (writes []plannedWrite) {
	const minWrites = 30
	random := rand.New(rand.NewPCG(l.seed, 1))
	followers := l.nodes - 1
	sendTime := timeToSend(followers*l.valueBytes, l.bytesPerSecond())
	meanPause := float64(sendTime) / l.load

	// Exponential pauses make the arrivals a Poisson process. idleAt is when the uplink has sent all writes so far.
	// A write waits for the earlier writes, takes sendTime to leave, and is committed one round trip later.
	var arrival, idleAt time.Duration
	for arrival < loadTime || len(writes) < minWrites {
		arrival += time.Duration(random.ExpFloat64() * meanPause)
		idleAt = max(idleAt, arrival) + sendTime
		writes = append(writes, plannedWrite{arrival: arrival, ideal: idleAt - arrival + l.roundTrip})
	}
	return writes
}

// A linkResult compares a cluster with the ideal queue.
type linkResult struct {
	p99, idealP99 time.Duration
	failedWrites  int
	hasNewTerm    bool
}

// isFast reports whether all writes succeeded, and their 99th percentile is within maxSlowdown of the ideal.
func (r linkResult) isFast() bool {
	return r.failedWrites == 0 && r.p99.Seconds() <= maxSlowdown*r.idealP99.Seconds()
}

func (r linkResult) String() string {
	return fmt.Sprintf("p99 %.3f s, ideally %.3f s, %d failed writes, new term: %t",
		r.p99.Seconds(), r.idealP99.Seconds(), r.failedWrites, r.hasNewTerm)
}

// measure sends the planned writes to the leader of a new cluster, and compares their times with the ideal.
func (l loadedLink) measure(t *testing.T) (result linkResult) {
	writes := l.plan()
	took := make([]time.Duration, len(writes))
	errs := make([]error, len(writes))
	synctest.Test(t, func(t *testing.T) {
		config := clusterConfig{nodes: l.nodes, roundTrip: l.roundTrip, uplinkSpeed: l.bytesPerSecond()}
		cluster := startCluster(t, config)
		time.Sleep(longElectionWait)
		leader := cluster.leader()
		term := cluster.status(leader).Term

		began := time.Now()
		var writers sync.WaitGroup
		for i, write := range writes {
			time.Sleep(write.arrival - time.Since(began))
			writers.Go(func() {
				errs[i] = cluster.write(leader, l.valueBytes, time.Minute)
				took[i] = time.Since(began) - write.arrival
			})
		}
		writers.Wait()

		isInNewTerm := func(n *node.Node) bool { return n.Status().Term > term }
		result.hasNewTerm = slices.ContainsFunc(cluster.nodes, isInNewTerm)
	})

	var measured, ideal []time.Duration
	for i, write := range writes {
		if errs[i] != nil {
			result.failedWrites++
		}
		if write.arrival > warmUpTime {
			measured = append(measured, took[i])
			ideal = append(ideal, write.ideal)
		}
	}
	result.p99 = p99(measured)
	result.idealP99 = p99(ideal)
	return result
}

// p99 sorts times, and returns their 99th percentile.
func p99(times []time.Duration) time.Duration {
	slices.Sort(times)
	return times[len(times)*99/100]
}

// The results vary with the order of goroutines, so this test uses links that stay well within the bounds.
func TestWritesKeepUpWithAnIdealQueue(t *testing.T) {
	links := map[string]loadedLink{
		"a long link that is mostly used": {nodes: 3, roundTrip: 150 * ms, megabits: 10, valueBytes: 12_000, load: 0.8},
		"a long link that is nearly idle": {nodes: 3, roundTrip: 70 * ms, megabits: 25, valueBytes: 12_000, load: 0.02},
		"five nodes on slow uplinks":      {nodes: 5, roundTrip: 150 * ms, megabits: 3, valueBytes: 80_000, load: 0.5},
	}
	for name, link := range links {
		t.Run(name, func(t *testing.T) {
			result := link.measure(t)

			t.Log(result)
			assert.True(t, result.isFast(), "the writes must be within %v times the ideal", maxSlowdown)
			assert.False(t, result.hasNewTerm, "the load must cause no election")
		})
	}
}

// A window can pass every fixed case, and fail between them. A seed fixes the link and the writes, but not
// the order of goroutines, so a rare failure may need several runs to recur.
func TestRandomLinks(t *testing.T) {
	if *linkCount == 0 {
		t.Skip("its bounds are statistical, and need hundreds of links: run it with -links 300")
	}
	firstSeed := *firstLink
	if firstSeed == 0 {
		firstSeed = rand.Uint64N(1e9)
	}

	var fast, newTerms int
	for i := range uint64(*linkCount) {
		link := randomLink(firstSeed + i)
		result := link.measure(t)
		t.Logf("seed %d: %v: %v", link.seed, link, result)
		if result.isFast() {
			fast++
		}
		if result.hasNewTerm {
			newTerms++
		}
		if !result.isFast() || result.hasNewTerm {
			t.Logf("repeat it with: go test ./rpc -run RandomLinks -first-link %d -links 1 -v", link.seed)
		}
	}

	t.Logf("%d of %d links are within %v times the ideal, and %d had a new term",
		fast, *linkCount, maxSlowdown, newTerms)
	// doc.go promises both bounds. A new term means that the load has caused an election.
	percentFast := 100 * fast / *linkCount
	assert.GreaterOrEqual(t, percentFast, 95, "95% of the links must be fast")
	assert.LessOrEqual(t, newTerms, *linkCount/60, "at most one link in 60 may have a new term")
}
