package sim

import (
	"fmt"
	"regexp"

	"dbdb/raft"
)

// This file draws the parameters of a run from its seed. Skim the profile type to see which faults
// exist.

// profile holds the parameters of one run. Each kind of fault is enabled in only some runs, and
// with varying strength, because runs without a fault find different bugs than runs with all
// faults (swarm testing, Groce et al. 2012).
//
// Times are in µs, and shares are per mille. A field whose name ends in Every is the mean time
// between two occurrences of a fault, where 0 means never.
type profile struct {
	nodes     int // number of servers at the start
	founders  int // number of servers in the first configuration
	growth    growth
	scenario  scenario
	faultTime int64 // when the fault phase ends

	// These fields configure the servers.
	raft             raft.Config
	segmentBytes     int64
	markIdle         bool // whether an idle server appends an idle mark to its WAL
	readTimeoutTicks int
	batching         int   // share of inputs after which the Flush is delayed
	batchDelay       int64 // longest delay of such a Flush
	largeBatches     int   // share of a candidate's inputs that begin a large batch (see faults.go)

	// These fields make the hardware slow. That is no fault, so they also apply in the recovery phase.
	roundTrip int64 // shortest round trip of every link
	syncTime  int64 // shortest duration of a sync
	fastDisks int   // number of servers, from the first on, to which syncTime does not apply

	// These fields configure the network. See network.go and partitions.go.
	delayMin, delayMean int64 // fixed part and mean random part of a packet's delay
	loss, duplicate     int   // shares of packets that are lost and duplicated
	maxRepeatDelay      int64 // longest extra delay of a duplicate
	slowReplies         bool  // whether most replies are delayed by up to 2.2 s
	clog                int   // share of packets that clog their link
	clogMean            int64 // mean duration of a clog
	linkCapacity        int   // limit on the packets in flight on a link, or 0 for no limit
	uplink              int64 // bytes per second for a server's large packets, or 0 for no limit
	callDeadline        int64 // how long a caller waits for a reply
	refuseConnections   bool  // whether a call to a server that is down fails before the deadline
	parkEvery           int64
	partitionEvery      int64
	partitionMean       int64 // mean duration of a partition
	oneWay              bool  // whether partitions and swizzles affect only one direction of a link
	rings               bool  // whether some partitions are rings (see world.ring)
	swizzleEvery        int64

	// These fields configure crashes, pauses and clocks. See faults.go.
	crashEvery      int64
	downMean        int64 // mean time until a server restarts
	stops           int   // share of crashes that are replaced by an orderly stop
	crashAtEdge     int   // share of crash points at which the server crashes (see crashPoint)
	crashInRecovery int   // share of starts that crash during recovery
	allCrashEvery   int64
	hints           int // share of the other servers that are told when a process ends
	falseHintEvery  int64
	clockSkew       bool  // whether the servers' clocks run at different speeds
	fastestClock    int64 // shortest time between two ticks
	pauseEvery      int64
	pauseMean       int64 // mean duration of a pause
	rare            rareEvents

	// These fields configure the disks. See faults.go and corruption.go.
	writeDelay        int64 // longest time that a WAL write waits for more Saves
	diskMin, diskMean int64 // fixed part and mean random part of a sync's duration
	slowDisk          int   // the server (from 1) whose disk is ten times slower, or 0 for none
	slowEvery         int64
	slowMean          int64 // mean duration of a sync while a disk is temporarily slow
	diskFailEvery     int64
	fullEvery         int64
	fullMean          int64 // mean time for which a disk stays full
	corruptEvery      int64
	maxCorrupted      int // limit on the number of corrupted disks
	readErrors        int // share of starts in which a disk read fails

	// These fields configure snapshots. See snapshotworker.go.
	snapshotBytes int   // log size at which a server takes a snapshot
	chunkBytes    int   // largest size of a snapshot chunk
	filesMean     int64 // mean time between two steps of a snapshot job
	fileFaults    int   // share of job steps in which a file operation fails
	fileCuts      int   // share of job steps in which the power fails
	damage        int   // share of snapshot chunks with a flipped bit

	// These fields configure the operator. See operator.go, versions.go and survivors.go.
	changeEvery int64 // mean time between membership changes
	spares      int   // number of extra servers available as replacements
	raiseEvery  int64 // mean time between attempts to raise the cluster's version
	quorumOnly  bool  // whether only a quorum recovers after the fault phase
	// visitingLearner is set if the last server is added and removed again and again (see
	// strandedreaders.go).
	visitingLearner bool

	// These fields configure the clients. See clients.go.
	clients, keys          int
	think                  int64 // mean pause between two operations of a client
	clientTimeout          int64 // how long a client waits for a result
	readShare, removeShare int   // shares of operations that are reads and deletes
	expiring               int   // share of operations on keys with a TTL
	repeats                int   // limit on the retries of a write whose outcome is unknown
	repeatDelay            int64 // mean delay before such a retry
	accepted               int   // share of writes that a node retries itself (see noderetries.go)
	newSessions            int   // share of writes that open a session instead, or 0 for no sessions
	keyed                  int   // share of writes with an idempotency key
	window                 int   // number of keyed writes whose results the store remembers
	copyDelay              int64 // mean delay of a duplicate of a keyed write
	idleOn                 int   // share of operations that begin a pause of all clients
	idleOff                int   // share of attempted operations that end such a pause
}

// growth says how the servers of a run join the cluster.
type growth uint8

const (
	allFounders       growth = iota // All servers are in the first configuration.
	growsBeforeFaults               // The faults wait while the operator adds the other servers.
	growsDuringFaults               // The operator adds the other servers during the faults.
)

// electionTicks is the shortest election timeout, unless the hardware is slow. The longest is twice
// as long. It does not follow the default of raft.Config, because scripts count their ticks.
const electionTicks = 15

// noSnapshots is a value of snapshotBytes that no log ever reaches, so it disables snapshots.
const noSnapshots = 1 << 30

// drawProfile draws the parameters of a run. Adding or reordering a draw changes what every seed
// does.
func drawProfile(r randomStream) profile {
	p := profile{faultTime: r.between(4, 15) * second}
	p.nodes = drawFrom(r, 1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 5, 5, 7)
	p.growth = drawFrom(r, allFounders, allFounders, growsBeforeFaults, growsDuringFaults)
	p.drawServer(r)
	p.drawNetwork(r)
	p.drawLinks(r)
	p.drawCrashes(r)
	p.drawDisk(r)
	p.drawCorruption(r)
	p.drawSnapshots(r)
	p.drawClients(r)
	if r.oneIn(3) {
		p.changeEvery = r.between(200, 3000) * millisecond
		p.spares = r.IntN(3)
	}
	p.quorumOnly = r.oneIn(2)
	if r.oneIn(3) {
		p.drawScenario(r)
	} else if r.oneIn(7) {
		p.drawStrandedReaders(r)
	}
	if r.oneIn(6) {
		p.raiseEvery = r.between(200, 3000) * millisecond
	}
	p.fastestClock = tickPeriod / 2
	if p.raiseEvery == 0 && r.oneIn(3) {
		p.expiring = int(r.between(50, 800))
		// A leader waits a quarter longer than a TTL, to allow for clock drift. A clock that is
		// faster than this margin allows would expire keys early.
		p.fastestClock = tickPeriod * 9 / 10
		p.rare.doubleTick = 0
	}
	switch {
	case p.growth == allFounders:
		p.founders = p.nodes
	case p.founders == 0 && r.oneIn(3):
		// With several founders, two leaders can attempt different membership changes.
		p.founders = 1 + r.IntN(p.nodes)
	case p.founders == 0:
		p.founders = 1
	}
	if r.oneIn(3) {
		p.keyed = int(r.between(100, 1000))
		p.window = int(r.between(1, 8))
		p.copyDelay = drawFrom[int64](r, 20, 200, 2000) * millisecond
	}
	if !p.raft.NoPreVote { // Both the hint and slow elections need the pre-vote.
		p.drawHints(r)
		if p.scenario == noScenario && r.oneIn(4) {
			p.drawSlowHardware(r)
		}
	}
	if p.scenario == noScenario && r.oneIn(6) { // A scenario expects the usual timeouts.
		p.raft.PatienceTicks = drawFrom(r, 1, electionTicks, 200)
	}
	return p
}

func (p *profile) drawHints(r randomStream) {
	p.hints = drawFrom(r, 0, 500, 1000)
	if r.oneIn(4) {
		p.falseHintEvery = r.between(100, 3000) * millisecond
	}
}

// DefaultElectionTicks returns the default of raft.Config.ElectionTicks. It equals the shortest
// heartbeat interval that Validate rejects.
func DefaultElectionTicks() int {
	cfg := raft.Config{ID: "n1", Rand: randomStream{}, HeartbeatTicks: 1}
	for cfg.Validate() == nil {
		cfg.HeartbeatTicks++
	}
	return cfg.HeartbeatTicks
}

// hardwareLimits returns the limits up to which DESIGN.md promises progress. A shorter default
// election timeout lowers them. A longer one does not raise them, because RPCs have fixed timeouts.
func hardwareLimits() (maxRoundTrip, maxSyncTime int64) {
	timeout := int64(DefaultElectionTicks()) * tickPeriod
	return min(3*timeout, 600*millisecond), min(10*timeout, 2*second)
}

// drawSlowHardware draws links and disks from the whole supported range, and often its limits.
func (p *profile) drawSlowHardware(r randomStream) {
	maxRoundTrip, maxSyncTime := hardwareLimits()
	p.roundTrip = drawFrom(r, millisecond, r.between(millisecond, maxRoundTrip), maxRoundTrip)
	p.syncTime = drawFrom(r, r.between(0, maxSyncTime/10), r.between(0, maxSyncTime), maxSyncTime)
	p.fastDisks = drawFrom(r, 0, r.IntN(p.nodes))

	// With tiny batches or chunks, the number of slow rounds would grow with the log.
	p.raft.MaxBatchBytes, p.raft.MaxUncommittedBytes = 1<<20, 1<<20
	p.chunkBytes = raft.MaxChunkBytes
	p.raft.ElectionTicks = DefaultElectionTicks()
	p.readTimeoutTicks = 200
	p.clientTimeout += 6 * p.slowRound() // A follower's read may wait for several rounds.

	// Spread out the faults and the clients, so that elections can finish in between.
	stretch := 1 + p.slowRound()/second
	for _, t := range []*int64{&p.faultTime, &p.think, &p.crashEvery, &p.allCrashEvery, &p.partitionEvery, &p.diskFailEvery} {
		*t *= stretch
	}
}

// slowRound returns how much slow hardware may add to one RPC: a round trip, the sync in progress
// when the request arrives, and the next sync. It is 0 for fast hardware.
func (p *profile) slowRound() int64 { return p.roundTrip + 2*p.syncTime }

// electionTimeout returns the shortest election timeout, in virtual time.
func (p *profile) electionTimeout() int64 { return int64(p.raft.ElectionTicks) * tickPeriod }

func (p *profile) drawServer(r randomStream) {
	p.raft = raft.Config{ElectionTicks: electionTicks, HeartbeatTicks: 5}
	p.raft.MaxInflight = drawFrom(r, 1, 2, 4, 64)
	p.raft.MaxBatchBytes = drawFrom(r, 1, 64, 512, 1<<20)
	p.raft.MaxUncommittedBytes = drawFrom(r, 256, 1<<20, 1<<20)
	p.raft.NoPreVote = r.oneIn(5)
	p.raft.NoCheckQuorum = r.oneIn(8)
	p.readTimeoutTicks = drawFrom(r, 20, 200)
	p.segmentBytes = drawFrom[int64](r, 1<<10, 2<<10, 8<<10, 64<<10)
	p.markIdle = r.oneIn(2)
	if r.oneIn(2) {
		p.batching = int(r.between(100, 900))
		p.batchDelay = r.between(1, 10) * millisecond
	}
	if r.oneIn(8) {
		p.largeBatches = int(r.between(20, 300))
	}
}

func (p *profile) drawNetwork(r randomStream) {
	p.delayMin, p.delayMean = 200, 500
	if r.oneIn(2) {
		p.delayMin = r.between(0, 15) * millisecond
		p.delayMean = r.between(1, 40) * millisecond
	}
	if r.oneIn(8) { // The servers are on different continents.
		p.delayMin = r.between(0, 200) * millisecond
	}
	if r.oneIn(2) {
		p.loss = int(r.between(1, 300))
	}
	if r.oneIn(2) {
		p.duplicate = int(r.between(1, 300))
		p.maxRepeatDelay = drawFrom[int64](r, 20, 300, 20*electionTicks*10) * millisecond
	}
	p.slowReplies = r.oneIn(8)
	p.callDeadline = drawFrom[int64](r, 60, 200, 1000, 3000) * millisecond
	p.refuseConnections = r.oneIn(2)
}

func (p *profile) drawLinks(r randomStream) {
	if r.oneIn(4) {
		p.uplink = drawFrom[int64](r, 10_000, 40_000, 200_000)
	}
	if r.oneIn(4) {
		p.clog = int(r.between(1, 10))
		p.clogMean = r.between(10, 2000) * millisecond
	}
	if r.oneIn(4) {
		p.linkCapacity = int(r.between(2, 20))
	}
	if r.oneIn(4) {
		p.parkEvery = r.between(300, 3000) * millisecond
	}
	if r.oneIn(2) {
		p.partitionEvery = r.between(300, 4000) * millisecond
		p.partitionMean = r.between(100, 2000) * millisecond
	}
	p.oneWay = r.oneIn(2)
	p.rings = r.oneIn(2)
	if r.oneIn(4) {
		p.swizzleEvery = r.between(500, 4000) * millisecond
	}
}

func (p *profile) drawCrashes(r randomStream) {
	p.downMean = r.between(1, 1500) * millisecond
	if r.oneIn(2) {
		p.crashEvery = r.between(300, 5000) * millisecond
		p.stops = int(r.between(0, 300))
	}
	if r.oneIn(4) {
		p.crashAtEdge = int(r.between(1, 6))
	}
	if r.oneIn(2) {
		p.crashInRecovery = int(r.between(50, 500))
	}
	if r.oneIn(4) {
		p.allCrashEvery = r.between(1, 8) * second
	}
	p.clockSkew = r.oneIn(2)
	if r.oneIn(4) {
		p.pauseEvery = r.between(500, 5000) * millisecond
		p.pauseMean = r.between(20, 600) * millisecond
	}
	p.rare.draw(r)
}

func (p *profile) drawDisk(r randomStream) {
	p.writeDelay = drawFrom[int64](r, 0, 50, 5000)
	p.diskMin, p.diskMean = 100, 300
	if r.oneIn(2) {
		p.diskMin = r.between(0, 10) * millisecond
		p.diskMean = r.between(1, 60) * millisecond
	}
	if r.oneIn(5) {
		p.slowDisk = 1 + r.IntN(p.nodes)
	}
	if r.oneIn(5) {
		p.slowEvery = r.between(500, 6000) * millisecond
		p.slowMean = r.between(20, 1000) * millisecond
	}
	if r.oneIn(4) {
		p.diskFailEvery = r.between(1, 6) * second
	}
	if r.oneIn(5) {
		p.fullEvery = r.between(500, 6000) * millisecond
		p.fullMean = r.between(50, 2000) * millisecond
	}
}

func (p *profile) drawCorruption(r randomStream) {
	if r.oneIn(4) && p.nodes >= 3 {
		p.corruptEvery = r.between(300, 3000) * millisecond
		p.maxCorrupted = int(r.between(1, 4))
	}
	if r.oneIn(4) {
		p.readErrors = int(r.between(20, 400))
	}
}

// drawSnapshots decides whether servers take snapshots constantly, occasionally or never, and
// which faults the snapshot files suffer.
func (p *profile) drawSnapshots(r randomStream) {
	p.snapshotBytes = drawFrom(r, 1, 1, 200, 1000, noSnapshots)
	p.raft.TrailingBytes = drawFrom(r, -1, -1, 100, 500, 4<<20)
	p.chunkBytes = drawFrom(r, 64, 256, raft.MaxChunkBytes)
	p.filesMean = drawFrom[int64](r, 100, 1000, 30*millisecond)
	if r.oneIn(4) {
		p.fileFaults = int(r.between(10, 200))
	}
	if r.oneIn(4) {
		p.fileCuts = int(r.between(10, 150))
	}
	if r.oneIn(6) {
		p.damage = int(r.between(5, 100))
	}
}

func (p *profile) drawClients(r randomStream) {
	p.clients = int(r.between(1, 12))
	p.keys = int(r.between(1, 5))
	// This caps the clients' combined rate at 10 to 200 operations per virtual second.
	p.think = int64(p.clients) * r.between(5, 100) * millisecond
	p.clientTimeout = drawFrom[int64](r, 200, 1000, 5000) * millisecond
	p.readShare = int(r.between(100, 800))
	p.removeShare = int(r.between(0, 80))
	if r.oneIn(2) {
		p.repeats = int(r.between(1, 4))
		p.repeatDelay = r.between(0, 300) * millisecond
	}
	p.newSessions = drawFrom(r, 0, 20, 20, 800)
	p.accepted = drawFrom(r, 0, 300, 1000)
	if r.oneIn(2) {
		p.idleOn = int(r.between(1, 200))
		p.idleOff = int(r.between(100, 200))
	}
}

// endFaults changes the profile for the recovery phase: disks become as fast as their hardware
// allows, and crash points and rare events are disabled.
func (p *profile) endFaults() {
	p.batching = 0
	p.writeDelay = 50
	p.diskMin, p.diskMean = 100, 200
	p.slowDisk = 0
	p.clockSkew = false
	p.crashAtEdge, p.crashInRecovery = 0, 0
	p.rare = rareEvents{}
	p.filesMean = 200
	p.callDeadline = second
	p.refuseConnections = true
}

// maxNodes returns the largest number of servers that a run can have, including replacements.
func (p *profile) maxNodes() int { return p.nodes + p.spares + p.maxCorrupted }

// zeroField matches a field with a zero value in the output of %+v.
var zeroField = regexp.MustCompile(`\w+:(0|false|<nil>)? `)

// String lists the fields that are not zero.
func (p *profile) String() string { return zeroField.ReplaceAllString(fmt.Sprintf("%+v", *p), "") }
