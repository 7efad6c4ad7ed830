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
// Times are in µs. A share is a probability in thousandths. A field whose name ends in Every is the
// mean time between two occurrences of a fault, where 0 means never.
type profile struct {
	nodes       int      // number of servers at the start
	founders    int      // number of servers in the first configuration
	growth      growth   // how the servers that are not founders join
	scenario    scenario // a deliberate combination of faults (see scenarios.go)
	faultsEndAt int64    // when the fault phase ends

	// These fields configure the servers.
	raft              raft.Config
	segmentBytes      int64 // size of a WAL segment
	writesIdleMarks   bool  // whether an idle server appends an idle mark to its WAL
	readTimeoutTicks  int   // how long a read may wait at a server
	delayedFlushShare int   // share of inputs after which the Flush is delayed
	maxFlushDelay     int64 // longest delay of such a Flush
	largeBatchShare   int   // share of a candidate's inputs that begin a large batch (see maybeBeginLargeBatch)

	// These fields make the hardware slow in both phases of a run. See slowhardware.go.
	roundTrip int64 // shortest round trip of every link
	syncTime  int64 // shortest duration of a sync
	fastDisks int   // number of servers, from the first on, to which syncTime does not apply

	// These fields configure the network. See network.go and partitions.go.
	delayMin, delayMean       int64 // fixed part and mean random part of a packet's delay
	lossShare, duplicateShare int   // shares of packets that are lost and duplicated
	maxDuplicateDelay         int64 // longest extra delay of a duplicate
	slowReplies               bool  // whether most replies are delayed by up to 2.2 s
	clogShare                 int   // share of packets that clog their link
	clogMean                  int64 // mean duration of a clog
	linkCapacity              int   // limit on the packets in flight on a link, or 0 for no limit
	uplinkRate                int64 // bytes per second for a server's large packets, or 0 for no limit
	callDeadline              int64 // how long a caller waits for a reply
	refuseConnections         bool  // whether a call to a server that is down fails before the deadline
	holdBackEvery             int64 // see world.holdBackMessages
	partitionEvery            int64
	partitionMean             int64 // mean duration of a partition
	oneWay                    bool  // whether partitions and swizzles affect only one direction of a link
	rings                     bool  // whether some partitions are rings (see world.formRing)
	swizzleEvery              int64 // see world.swizzle

	// These fields configure crashes, pauses and clocks. See faults.go and crashes.go.
	crashEvery         int64
	downMean           int64 // mean time until a server restarts
	stopShare          int   // share of crashes that are replaced by an orderly stop
	crashPointShare    int   // share of crash points at which the server crashes (see crashPoint)
	recoveryCrashShare int   // share of starts that crash during recovery
	allCrashEvery      int64
	hintShare          int   // share of the other servers that are told when a process ends
	falseHintEvery     int64 // see world.sendFalseHints
	clockSkew          bool  // whether the servers' clocks run at different speeds
	shortestTickPeriod int64 // shortest time between two ticks
	pauseEvery         int64
	pauseMean          int64 // mean duration of a pause
	rare               rareEvents

	// These fields configure the disks. See faults.go and corruption.go.
	writeDelay        int64 // longest time that a WAL write waits for more Saves
	diskMin, diskMean int64 // fixed part and mean random part of a sync's duration
	slowDiskServer    int   // the server (from 1) whose disk is ten times slower, or 0 for none
	slowDiskEvery     int64
	slowSyncMean      int64 // mean duration of a sync while a disk is temporarily slow
	diskFailEvery     int64
	diskFullEvery     int64
	diskFullMean      int64 // mean time for which a disk stays full
	corruptEvery      int64
	maxCorrupted      int // limit on the number of corrupted disks
	readErrorShare    int // share of starts in which a disk read fails

	// These fields configure snapshots. See snapshotworker.go.
	snapshotBytes  int   // log size at which a server takes a snapshot
	chunkBytes     int   // largest size of a snapshot chunk
	jobPauseMean   int64 // mean time between two turns of a snapshot job (see jobqueue.go)
	fileErrorShare int   // share of job turns in which a file operation fails
	powerCutShare  int   // share of job turns in which the power fails
	badChunkShare  int   // share of snapshot chunks with a flipped bit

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
	thinkTime              int64 // mean pause between two operations of a client
	clientTimeout          int64 // how long a client waits for a result
	readShare, deleteShare int   // shares of operations that are reads and deletes
	expiringShare          int   // share of operations on keys with a TTL
	maxRetries             int   // limit on the retries of a write whose outcome is unknown
	retryDelay             int64 // mean delay before such a retry
	serverRetryShare       int   // share of writes that a server retries for its client (see serverretries.go)
	newSessionShare        int   // share of writes that open a session instead, or 0 for no sessions
	keyedShare             int   // share of writes with an idempotency key
	rememberedKeyed        int   // number of keyed writes whose results the store remembers
	keyedCopyDelay         int64 // mean delay of a duplicate of a keyed write
	idleStartShare         int   // share of operations that instead make all clients idle
	idleEndShare           int   // share of operations that make idle clients active again
}

// growth says how the servers of a run join the cluster.
type growth uint8

const (
	allFounders       growth = iota // All servers are in the first configuration.
	growsBeforeFaults               // The faults wait while the operator adds the other servers.
	growsDuringFaults               // The operator adds the other servers during the faults.
)

// electionTicks is the shortest election timeout, unless the hardware is slow. The longest timeout is
// twice as long. The constant does not follow the default of raft.Config, because scripts count ticks.
const electionTicks = 15

// simHeartbeatTicks is the time between two heartbeats of a leader.
const simHeartbeatTicks = 5

// noSnapshots is a value of snapshotBytes that no log ever reaches, so it disables snapshots.
const noSnapshots = 1 << 30

// noTrailingEntries is a value of raft.Config.TrailingBytes with which a snapshot replaces all the
// entries that it covers.
const noTrailingEntries = -1

// drawProfile draws the parameters of a run. Adding or reordering a draw changes what every seed
// does.
//
// The functions below share a pattern: oneIn decides whether the run has a fault at all, and a second
// draw decides how strong the fault is. The odds and ranges are just choices, unless a comment gives a
// reason. A value that drawFrom lists twice is twice as likely. Later draws may override earlier draws.
//
// Two checks depend on the ranges: recoveryTime allows for the longest callDeadline, and
// checkTransferEnds allows for the longest maxFlushDelay.
func drawProfile(r randomStream) profile {
	p := profile{faultsEndAt: r.between(4, 15) * second}
	p.nodes = r.drawFrom(1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 5, 5, 7)
	p.growth = r.drawFrom(allFounders, allFounders, growsBeforeFaults, growsDuringFaults)
	p.drawServer(r)
	p.drawNetwork(r)
	p.drawLinks(r)
	p.drawCrashes(r)
	p.drawDisk(r)
	p.drawCorruption(r)
	p.drawSnapshots(r)
	p.drawClients(r)
	p.drawMemberChanges(r)
	p.quorumOnly = r.oneIn(2)
	const scenarioOneIn, strandedReadersOneIn = 3, 7
	if r.oneIn(scenarioOneIn) {
		p.drawScenario(r)
	} else if r.oneIn(strandedReadersOneIn) {
		p.drawStrandedReaders(r)
	}
	if r.oneIn(6) {
		p.raiseEvery = r.between(200, 3000) * millisecond
	}
	p.drawExpiry(r)
	p.drawFounders(r)
	p.drawKeyedWrites(r)
	if !p.raft.NoPreVote { // Both hints and elections on slow hardware need pre-votes.
		p.drawHints(r)
		if p.scenario == noScenario && r.oneIn(4) {
			p.drawSlowHardware(r)
		}
	}
	// PatienceTicks makes followers wait longer for their leader, which would upset a scenario.
	if p.scenario == noScenario && r.oneIn(6) {
		p.raft.PatienceTicks = r.drawFrom(1, electionTicks, 200)
	}
	return p
}

func (p *profile) drawMemberChanges(r randomStream) {
	if r.oneIn(3) {
		p.changeEvery = r.between(200, 3000) * millisecond
		p.spares = r.IntN(3)
	}
}

// drawExpiry decides whether keys have TTLs, and therefore how fast a clock may run. Runs with two
// versions of the program have no TTLs.
func (p *profile) drawExpiry(r randomStream) {
	p.shortestTickPeriod = tickPeriod / 2
	if p.raiseEvery == 0 && r.oneIn(3) {
		p.expiringShare = int(r.between(50, 800))
		// A leader waits a quarter longer than a TTL, to allow for clock drift. A clock that is
		// faster than this margin allows would expire keys early.
		p.shortestTickPeriod = tickPeriod * 9 / 10
		p.rare.doubleTick = 0
	}
}

// drawFounders decides how many servers are in the first configuration.
func (p *profile) drawFounders(r randomStream) {
	switch {
	case p.growth == allFounders:
		p.founders = p.nodes
	case p.founders > 0:
		return // The scenario has chosen the number.
	case r.oneIn(3):
		// With several founders, two leaders can attempt different membership changes.
		p.founders = 1 + r.IntN(p.nodes)
	default:
		p.founders = 1
	}
}

func (p *profile) drawKeyedWrites(r randomStream) {
	if r.oneIn(3) {
		p.keyedShare = int(r.between(100, 1000))
		p.rememberedKeyed = int(r.between(1, 8))
		p.keyedCopyDelay = r.drawFrom[int64](20, 200, 2000) * millisecond
	}
}

// drawHints decides how often servers are told that a peer's process has ended, rightly or wrongly.
func (p *profile) drawHints(r randomStream) {
	p.hintShare = r.drawFrom(0, 500, 1000)
	if r.oneIn(4) {
		p.falseHintEvery = r.between(100, 3000) * millisecond
	}
}

// drawServer draws the servers' settings. Tiny limits make a short run reach the code that handles
// full batches, full pipelines and full WAL segments.
func (p *profile) drawServer(r randomStream) {
	p.raft = raft.Config{ElectionTicks: electionTicks, HeartbeatTicks: simHeartbeatTicks}
	p.raft.MaxInflight = r.drawFrom(1, 2, 4, 64)
	p.raft.MaxBatchBytes = r.drawFrom(1, 64, 512, 1<<20)
	p.raft.MaxUncommittedBytes = r.drawFrom(256, 1<<20, 1<<20)
	p.raft.NoPreVote = r.oneIn(5)
	p.raft.NoCheckQuorum = r.oneIn(8)
	p.readTimeoutTicks = r.drawFrom(20, 200)
	p.segmentBytes = r.drawFrom[int64](1<<10, 2<<10, 8<<10, 64<<10)
	p.writesIdleMarks = r.oneIn(2)
	if r.oneIn(2) {
		p.delayedFlushShare = int(r.between(100, 900))
		p.maxFlushDelay = r.between(1, 10) * millisecond
	}
	if r.oneIn(8) {
		p.largeBatchShare = int(r.between(20, 300))
	}
}

func (p *profile) drawNetwork(r randomStream) {
	p.delayMin, p.delayMean = 200, 500 // These are the delays of a local network.
	if r.oneIn(2) {
		p.delayMin = r.between(0, 15) * millisecond
		p.delayMean = r.between(1, 40) * millisecond
	}
	if r.oneIn(8) { // The servers are on different continents.
		p.delayMin = r.between(0, 200) * millisecond
	}
	if r.oneIn(2) {
		p.lossShare = int(r.between(1, 300))
	}
	if r.oneIn(2) {
		p.duplicateShare = int(r.between(1, 300))
		p.maxDuplicateDelay = r.drawFrom(20*millisecond, 300*millisecond, 20*electionTicks*tickPeriod)
	}
	p.slowReplies = r.oneIn(8)
	p.callDeadline = r.drawFrom[int64](60, 200, 1000, 3000) * millisecond
	p.refuseConnections = r.oneIn(2)
}

func (p *profile) drawLinks(r randomStream) {
	if r.oneIn(4) {
		p.uplinkRate = r.drawFrom[int64](10_000, 40_000, 200_000)
	}
	if r.oneIn(4) {
		p.clogShare = int(r.between(1, 10))
		p.clogMean = r.between(10, 2000) * millisecond
	}
	if r.oneIn(4) {
		p.linkCapacity = int(r.between(2, 20))
	}
	if r.oneIn(4) {
		p.holdBackEvery = r.between(300, 3000) * millisecond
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
		p.stopShare = int(r.between(0, 300))
	}
	if r.oneIn(4) {
		p.crashPointShare = int(r.between(1, 6))
	}
	if r.oneIn(2) {
		p.recoveryCrashShare = int(r.between(50, 500))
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
	p.writeDelay = r.drawFrom[int64](0, 50, 5000)
	p.diskMin, p.diskMean = 100, 300 // These are the times of a fast disk.
	if r.oneIn(2) {
		p.diskMin = r.between(0, 10) * millisecond
		p.diskMean = r.between(1, 60) * millisecond
	}
	if r.oneIn(5) {
		p.slowDiskServer = 1 + r.IntN(p.nodes)
	}
	if r.oneIn(5) {
		p.slowDiskEvery = r.between(500, 6000) * millisecond
		p.slowSyncMean = r.between(20, 1000) * millisecond
	}
	if r.oneIn(4) {
		p.diskFailEvery = r.between(1, 6) * second
	}
	if r.oneIn(5) {
		p.diskFullEvery = r.between(500, 6000) * millisecond
		p.diskFullMean = r.between(50, 2000) * millisecond
	}
}

func (p *profile) drawCorruption(r randomStream) {
	if r.oneIn(4) && p.nodes >= 3 { // A smaller cluster cannot afford to lose a disk.
		p.corruptEvery = r.between(300, 3000) * millisecond
		p.maxCorrupted = int(r.between(1, 4))
	}
	if r.oneIn(4) {
		p.readErrorShare = int(r.between(20, 400))
	}
}

// drawSnapshots decides whether servers take snapshots constantly, occasionally or never, and
// which faults the snapshot files suffer.
func (p *profile) drawSnapshots(r randomStream) {
	p.snapshotBytes = r.drawFrom(1, 1, 200, 1000, noSnapshots)
	p.raft.TrailingBytes = r.drawFrom(noTrailingEntries, noTrailingEntries, 100, 500, 4<<20)
	p.chunkBytes = r.drawFrom(64, 256, raft.MaxChunkBytes)
	p.jobPauseMean = r.drawFrom[int64](100, 1000, 30*millisecond)
	if r.oneIn(4) {
		p.fileErrorShare = int(r.between(10, 200))
	}
	if r.oneIn(4) {
		p.powerCutShare = int(r.between(10, 150))
	}
	if r.oneIn(6) {
		p.badChunkShare = int(r.between(5, 100))
	}
}

func (p *profile) drawClients(r randomStream) {
	p.clients = int(r.between(1, 12))
	p.keys = int(r.between(1, 5))
	// This caps the clients' combined rate at 10 to 200 operations per virtual second.
	p.thinkTime = int64(p.clients) * r.between(5, 100) * millisecond
	p.clientTimeout = r.drawFrom[int64](200, 1000, 5000) * millisecond
	p.readShare = int(r.between(100, 800))
	p.deleteShare = int(r.between(0, 80))
	if r.oneIn(2) {
		p.maxRetries = int(r.between(1, 4))
		p.retryDelay = r.between(0, 300) * millisecond
	}
	p.newSessionShare = r.drawFrom(0, 20, 20, 800)
	p.serverRetryShare = r.drawFrom(0, 300, 1000)
	if r.oneIn(2) {
		p.idleStartShare = int(r.between(1, 200))
		p.idleEndShare = int(r.between(100, 200))
	}
}

// electionTimeout returns the shortest election timeout, in virtual time.
func (p *profile) electionTimeout() int64 { return int64(p.raft.ElectionTicks) * tickPeriod }

// hasMixedVersions reports whether servers may run the old version until the cluster's version is raised.
func (p *profile) hasMixedVersions() bool { return p.raiseEvery > 0 }

// maxNodes returns the largest number of servers that a run can have, including replacements.
func (p *profile) maxNodes() int { return p.nodes + p.spares + p.maxCorrupted }

// zeroField matches a field with a zero value in the output of %+v.
var zeroField = regexp.MustCompile(`\w+:(0|false|<nil>)? `)

// String lists the fields that are not zero.
func (p *profile) String() string { return zeroField.ReplaceAllString(fmt.Sprintf("%+v", *p), "") }
