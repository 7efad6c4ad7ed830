package cluster

import (
	"math/rand/v2"
	"time"

	"dbdb/raft"
	"dbdb/tests/partition/history"
)

// This file draws a seed's world, the configuration of its run. All choices come from one generator, so a draw that is
// added, removed or moved changes the world of every seed.

const (
	µs  = time.Microsecond
	ms  = time.Millisecond
	kib = 1 << 10
)

// DrawWorld returns the world of a seed.
func DrawWorld(seed uint64) World {
	r := Stream(seed, worldStream)
	w := drawOrdinaryWorld(r)
	switch purposes[seed%WorldsPerRound] {
	case slow:
		w.makeSlow(r)
	case timed:
		w.makeTimed()
	case crowded:
		w.makeCrowded()
	case crowdedOnSmallMachines:
		w.SmallMachines = true
		w.makeCrowded()
	}
	if oneIn(r, 8) {
		w.drawElectionTimeouts(r)
	}
	// A timed world must be as fast as the real nodes, and the bursts of a crowded world must fill the real limits.
	if !w.MeasuresLatency && !w.FillsLimits {
		w.SmallStructures = !oneIn(r, 8)
	}
	return w
}

// A purpose fixes some settings of a world, for the checks that need those settings.
type purpose int

const (
	ordinary purpose = iota
	slow
	timed
	crowded
	crowdedOnSmallMachines
)

// WorldsPerRound is the number of consecutive seeds that together have worlds of every purpose.
const WorldsPerRound = 8

// purposes is the order in which seeds get their purposes. The seeds take turns, instead of drawing a purpose, so that
// even a short campaign has every purpose.
var purposes = [WorldsPerRound]purpose{slow, ordinary, timed, crowdedOnSmallMachines, ordinary, ordinary, timed, crowded}

func drawOrdinaryWorld(r *rand.Rand) World {
	w := World{
		Nodes:              OneOf(r, 2, 3, 3, 3, 3, 3, 3, 3, 4, 5, 5, 5),
		Delay:              OneOf(r, 50*µs, 250*µs, 2*ms, 20*ms),
		Fsync:              OneOf(r, 100*µs, 1*ms, 5*ms, 30*ms),
		SmallSocketBuffers: oneIn(r, 3),
		Tokens:             oneIn(r, 3),
		TLS:                oneIn(r, 6),
		SnapshotBytes:      OneOf(r, 4*kib, 16*kib, 64*kib),
		IdempotencyWindow:  OneOf[uint32](r, 0, 5, 50),
		StormAtStart:       oneIn(r, 3),
		PauseFactor:        OneOf(r, 6, 12),
		Impatient:          oneIn(r, 2),
		OneEndpoint:        oneIn(r, 3),
		Interrupts:         true,
	}
	if !w.OneEndpoint {
		w.FixedEndpoints = oneIn(r, 2)
	}
	if oneIn(r, 4) {
		w.Quota = 128 * kib
	}
	if oneIn(r, 6) {
		w.ClusterVersion = raft.OldestVersion
	}
	w.DisabledWorkloads = drawDisabledWorkloads(r)
	w.BehindBalancer = oneIn(r, 4)
	return w
}

// drawDisabledWorkloads returns the guarantees whose workloads a world leaves out.
func drawDisabledWorkloads(r *rand.Rand) (idle []string) {
	for _, guarantee := range OptionalWorkloads {
		odds := 2
		switch guarantee {
		case history.Atomicity, history.ExactlyOnce, history.Watches:
			odds = 4 // These workloads cover the most code, so they are left out less often.
		}
		if oneIn(r, odds) {
			idle = append(idle, guarantee)
		}
	}
	return idle
}

// These are the slowest links and disks with which dbdb promises to make progress.
const (
	slowestDelay = 240 * ms                // With jitter, a round trip takes up to 600 ms.
	slowestFsync = 2 * time.Second * 2 / 3 // With jitter, an fsync takes up to 2 s.
)

// makeSlow gives a world slow links, slow disks or both.
func (w *World) makeSlow(r *rand.Rand) {
	w.Slow = true
	delay := OneOf(r, slowestDelay/3, slowestDelay, slowestDelay)
	fsync := OneOf(r, slowestFsync/10, slowestFsync/3, slowestFsync, slowestFsync)
	const onlyLinks, onlyDisks, both = "links", "disks", "both"
	switch OneOf(r, onlyLinks, onlyDisks, both, both) {
	case onlyLinks:
		w.Delay = delay
	case onlyDisks:
		w.Fsync = fsync
	case both:
		w.Delay, w.Fsync = delay, fsync
	}
	// SnapshotBytes also sets the size of a WAL segment, and a new segment costs several fsyncs. With smaller segments,
	// or with the large values that fill a quota, almost every write would need a new segment.
	w.SnapshotBytes = 128 * kib
	w.Quota = 0
}

// makeTimed removes whatever would delay a request, apart from the links and disks.
func (w *World) makeTimed() {
	w.MeasuresLatency = true
	w.Interrupts = false
	w.SnapshotBytes = 0 // A new WAL segment costs several fsyncs, so it must be as rare as in production.
	w.removeRestrictions()
}

// makeCrowded prepares a world for bursts of requests.
func (w *World) makeCrowded() {
	w.FillsLimits = true
	w.TLS = false // Thousands of handshakes are slow to simulate.
	if w.SmallMachines && w.Fsync > 5*ms {
		// With small WAL segments, each large value needs several fsyncs. This disk would then take
		// about as long as ProgressBound for the backlog of a burst, and all other writes would time out.
		w.SnapshotBytes = 0
	}
	w.removeRestrictions()
}

// removeRestrictions resets the settings under which even a healthy cluster may reject a request.
func (w *World) removeRestrictions() {
	w.Quota = 0
	w.IdempotencyWindow = 0
	w.ClusterVersion = 0
}

// drawElectionTimeouts gives all nodes the same long election timeout, or else draws a timeout for each node.
func (w *World) drawElectionTimeouts(r *rand.Rand) {
	w.ElectionTimeouts = []time.Duration{OneOf(r, 500*ms, 1000*ms, 2000*ms)}
	isShared := oneIn(r, 2)
	if isShared {
		return
	}
	for range w.Nodes - 1 {
		timeout := OneOf(r, defaultElectionTimeout, 500*ms, 1000*ms, 2000*ms)
		w.ElectionTimeouts = append(w.ElectionTimeouts, timeout)
	}
}
