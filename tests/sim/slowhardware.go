package sim

import "dbdb/raft"

// This file gives some runs slow links and disks, up to the limits within which DESIGN.md promises
// progress. Slow hardware is not a fault: it stays slow in the recovery phase, and the time limits of
// the liveness checks grow with it.

// drawSlowHardware draws links and disks from the whole supported range, and often its limits.
func (p *profile) drawSlowHardware(r randomStream) {
	maxRoundTrip, maxSyncTime := hardwareLimits()
	p.roundTrip = drawFrom(r, millisecond, r.between(millisecond, maxRoundTrip), maxRoundTrip)
	p.syncTime = drawFrom(r, r.between(0, maxSyncTime/10), r.between(0, maxSyncTime), maxSyncTime)
	p.fastDisks = drawFrom(r, 0, r.IntN(p.nodes))

	// With tiny batches or chunks, the number of slow rounds would grow with the log.
	const mebibyte = 1 << 20
	p.raft.MaxBatchBytes, p.raft.MaxUncommittedBytes = mebibyte, mebibyte
	p.chunkBytes = raft.MaxChunkBytes

	// The promise holds for the default election timeout, whatever timeout the other runs use.
	p.raft.ElectionTicks = DefaultElectionTicks()
	p.readTimeoutTicks = int(2 * second / tickPeriod)
	p.clientTimeout += 6 * p.slowRound() // A follower's read may wait for several rounds.

	// Spread out the faults and the clients, so that elections can finish in between.
	stretch := 1 + p.slowRound()/second
	p.faultTime *= stretch
	p.think *= stretch
	p.crashEvery *= stretch
	p.allCrashEvery *= stretch
	p.partitionEvery *= stretch
	p.diskFailEvery *= stretch
}

// slowRound returns how much slow hardware may add to one RPC, which the time limits call a round. It
// consists of a round trip, the sync in progress when the request arrives, and the next sync. It is 0
// for fast hardware.
func (p *profile) slowRound() int64 { return p.roundTrip + 2*p.syncTime }

// hardwareLimits returns the limits up to which DESIGN.md promises progress. A shorter default
// election timeout lowers the limits. A longer timeout does not raise them, because RPCs have fixed
// timeouts.
func hardwareLimits() (maxRoundTrip, maxSyncTime int64) {
	timeout := int64(DefaultElectionTicks()) * tickPeriod
	return min(3*timeout, 600*millisecond), min(10*timeout, 2*second)
}

// DefaultElectionTicks returns the default of raft.Config.ElectionTicks, which package raft does not
// export. Validate requires that HeartbeatTicks is less than ElectionTicks, so the default is the
// smallest HeartbeatTicks that Validate rejects.
func DefaultElectionTicks() int {
	cfg := raft.Config{ID: "n1", Rand: randomStream{}, HeartbeatTicks: 1}
	for cfg.Validate() == nil {
		cfg.HeartbeatTicks++
	}
	return cfg.HeartbeatTicks
}
