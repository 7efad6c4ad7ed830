package sim

import "dbdb/raft"

// This file gives some runs slow links and disks, up to the limits within which DESIGN.md promises
// progress. Slow hardware is not a fault: it stays slow in the recovery phase, and the time limits of
// the liveness checks grow with it.

// drawSlowHardware draws the speeds of links and disks from the whole supported range. It often picks
// the limits of that range, and sometimes leaves the first few disks fast.
func (p *profile) drawSlowHardware(r randomStream) {
	maxRoundTrip, maxSyncTime := hardwareLimits()
	p.roundTrip = r.drawFrom(millisecond, r.between(millisecond, maxRoundTrip), maxRoundTrip)
	p.syncTime = r.drawFrom(r.between(0, maxSyncTime/10), r.between(0, maxSyncTime), maxSyncTime)
	p.fastDisks = r.drawFrom(0, r.IntN(p.nodes))

	// With tiny batches or chunks, the number of slow rounds would grow with the log.
	const mebibyte = 1 << 20
	p.raft.MaxBatchBytes, p.raft.MaxUncommittedBytes = mebibyte, mebibyte
	p.chunkBytes = raft.MaxChunkBytes

	// The promise holds for the default election timeout, whatever timeout the other runs use.
	p.raft.ElectionTicks = DefaultElectionTicks()
	p.readTimeoutTicks = int(2 * second / tickPeriod)
	const roundsPerRead = 6 // A follower's read may wait for several RPCs in a row.
	p.clientTimeout += roundsPerRead * p.slowRound()

	// Spread out the faults and the clients, so that elections can finish in between.
	stretch := 1 + p.slowRound()/second
	p.faultsEndAt *= stretch
	p.thinkTime *= stretch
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
	const timeoutsPerRoundTrip, timeoutsPerSync = 3, 10
	timeout := int64(DefaultElectionTicks()) * tickPeriod
	maxRoundTrip = min(timeoutsPerRoundTrip*timeout, 600*millisecond)
	maxSyncTime = min(timeoutsPerSync*timeout, 2*second)
	return maxRoundTrip, maxSyncTime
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
