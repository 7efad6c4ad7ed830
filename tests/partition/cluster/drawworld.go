package cluster

import (
	"math/rand/v2"
	"slices"
	"time"

	"dbdb/tests/partition/history"
)

// This file draws a seed's world, the configuration of its run. All choices come from one generator, so a draw that is
// added, removed or moved changes the world of every seed.
//
// Unless a comment gives a reason, the odds and the lists of values are simply choices that vary the runs. A value that
// OneOf lists several times is drawn that much more often.

const (
	µs  = time.Microsecond
	ms  = time.Millisecond
	kib = 1 << 10

	useDefault = 0 // leaves a setting of the servers at dbdb's default
)

// DrawWorld returns the world of a seed. With onlyStrikes, every seed is a strike seed.
func DrawWorld(seed uint64, onlyStrikes bool) World {
	rng := Stream(seed, worldStream)
	w := drawOrdinaryWorld(rng)
	p := purposes[seed%WorldsPerRound]
	if onlyStrikes {
		p = strike
	}
	switch p {
	case strike:
		w.prepareForStrikes()
	case runSlowly:
		w.makeSlow(rng)
	case measureLatency:
		w.prepareToMeasureLatency()
	case fillLimits:
		w.prepareToFillLimits()
	case fillSmallLimits:
		w.SmallMachines = true
		w.prepareToFillLimits()
	}
	hasLongElectionTimeouts := oneIn(rng, 8)
	if hasLongElectionTimeouts {
		w.drawElectionTimeouts(rng)
	}
	// To measure latency, the nodes must be as fast as real nodes. To fill limits, the limits must be the real limits.
	needsRealSizes := w.MeasuresLatency || w.FillsLimits
	if !needsRealSizes {
		keepsRealSizes := oneIn(rng, 8)
		w.SmallStructures = !keepsRealSizes
	}
	return w
}

// A purpose fixes some settings of a world, for the checks that need those settings.
type purpose int

const (
	ordinary        purpose = iota // All settings stay as they were drawn.
	runSlowly                      // The links or the disks are nearly as slow as dbdb allows.
	measureLatency                 // Only links and disks delay a request.
	fillLimits                     // Bursts of requests overload the nodes.
	fillSmallLimits                // Bursts overload nodes that have little memory.
	strike                         // All faults are strikes, and the load is light.
)

// WorldsPerRound is the number of consecutive seeds that together have worlds of every purpose.
const WorldsPerRound = 10

// purposes is the order in which seeds get their purposes. The seeds take turns, instead of drawing a purpose, so that
// even a short campaign has every purpose.
var purposes = [WorldsPerRound]purpose{
	runSlowly, ordinary, measureLatency, fillSmallLimits, strike,
	ordinary, ordinary, measureLatency, fillLimits, strike,
}

// drawOrdinaryWorld draws the settings with which every world begins, before its purpose overrides some of them.
func drawOrdinaryWorld(rng *rand.Rand) World {
	w := World{
		Nodes:              OneOf(rng, 2, 3, 3, 3, 3, 3, 3, 3, 4, 5, 5, 5),
		Delay:              OneOf(rng, 50*µs, 250*µs, 2*ms, 20*ms),
		Fsync:              OneOf(rng, 100*µs, 1*ms, 5*ms, 30*ms),
		SmallSocketBuffers: oneIn(rng, 3),
		Tokens:             oneIn(rng, 3),
		TLS:                oneIn(rng, 6),
		SnapshotBytes:      OneOf(rng, 4*kib, 16*kib, 64*kib),
		IdempotencyWindow:  OneOf[uint32](rng, useDefault, 5, 50),
		StormAtStart:       oneIn(rng, 3),
		PauseFactor:        OneOf(rng, 6, 12),
		Impatient:          oneIn(rng, 2),
		OneEndpoint:        oneIn(rng, 3),
		Interrupts:         true,
	}
	if !w.OneEndpoint { // A client with only one endpoint always discovers the other nodes.
		w.FixedEndpoints = oneIn(rng, 2)
	}
	if oneIn(rng, 4) {
		w.Quota = 128 * kib
	}
	w.BehindBalancer = oneIn(rng, 4)
	w.DisabledWorkloads = drawDisabledWorkloads(rng)
	return w
}

// drawDisabledWorkloads returns the guarantees whose workloads a world leaves out.
func drawDisabledWorkloads(rng *rand.Rand) (disabled []string) {
	for _, guarantee := range OptionalWorkloads {
		odds := 2
		switch guarantee {
		case history.Operations:
			continue // A student's own operation must meet every fault, so only shrinking leaves this workload out.
		case history.Atomicity, history.ExactlyOnce, history.Watches:
			odds = 4 // These workloads cover the most code, so they are left out less often.
		}
		if oneIn(rng, odds) {
			disabled = append(disabled, guarantee)
		}
	}
	return disabled
}

// These are the slowest links and disks with which dbdb promises to make progress.
const (
	slowestDelay = 240 * ms                // With jitter, a round trip takes up to 600 ms.
	slowestFsync = 2 * time.Second * 2 / 3 // With jitter, an fsync takes up to 2 s.
)

// makeSlow gives a world slow links, slow disks or both.
func (w *World) makeSlow(rng *rand.Rand) {
	w.Slow = true
	delay := OneOf(rng, slowestDelay/3, slowestDelay, slowestDelay)
	fsync := OneOf(rng, slowestFsync/10, slowestFsync/3, slowestFsync, slowestFsync)
	const onlyLinks, onlyDisks, both = "links", "disks", "both"
	switch OneOf(rng, onlyLinks, onlyDisks, both, both) {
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
	w.Quota = useDefault
}

// prepareForStrikes lightens the load. A strike then costs little CPU time, and few further writes can repair a node
// before its damage shows.
func (w *World) prepareForStrikes() {
	w.OnlyStrikes = true
	w.Interrupts, w.TLS, w.StormAtStart = false, false, false
	w.Quota = useDefault
	// The workload for TTLs stays, because a leader proposes expiries even while no client writes. The workload
	// for operations runs in every world.
	stays := func(guarantee string) bool { return guarantee == history.TTLs || guarantee == history.Operations }
	w.DisabledWorkloads = slices.DeleteFunc(slices.Clone(OptionalWorkloads), stays)
}

// prepareToMeasureLatency removes whatever would delay a request, apart from the links and disks.
func (w *World) prepareToMeasureLatency() {
	w.MeasuresLatency = true
	w.Interrupts = false
	w.SnapshotBytes = useDefault // A new WAL segment costs several fsyncs, so it must be as rare as in production.
	w.removeRestrictions()
}

// prepareToFillLimits adapts a world to bursts of requests.
func (w *World) prepareToFillLimits() {
	w.FillsLimits = true
	w.TLS = false // Thousands of handshakes are slow to simulate.
	hasSlowDisk := w.Fsync > 5*ms
	if w.SmallMachines && hasSlowDisk {
		// With small WAL segments, each large value needs several fsyncs. This disk would then take about as long as
		// ProgressBound for the backlog of a burst, and all other writes would time out.
		w.SnapshotBytes = useDefault
	}
	w.removeRestrictions()
}

// removeRestrictions resets the settings under which even a healthy cluster may reject a request.
func (w *World) removeRestrictions() {
	w.Quota = useDefault
	w.IdempotencyWindow = useDefault
}

// drawElectionTimeouts gives all nodes the same long election timeout, or else draws a timeout for each node.
func (w *World) drawElectionTimeouts(rng *rand.Rand) {
	w.ElectionTimeouts = []time.Duration{OneOf(rng, 500*ms, 1000*ms, 2000*ms)}
	isShared := oneIn(rng, 2)
	if isShared {
		return
	}
	for range w.Nodes - 1 {
		timeout := OneOf(rng, defaultElectionTimeout, 500*ms, 1000*ms, 2000*ms)
		w.ElectionTimeouts = append(w.ElectionTimeouts, timeout)
	}
}
