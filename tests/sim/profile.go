package sim

import (
	"fmt"
	"regexp"

	"dbdb/raft"
)

// profile is what one run is like. Each kind of fault is on in some runs only, with a strength
// of its own: runs without a fault find other bugs than runs with all of them (swarm testing,
// Groce et al. 2012). Shares are per mille, times are in µs.
type profile struct {
	nodes     int
	founders  int // servers in the first configuration
	growth    growth
	scenario  scenario
	faultTime int64 // when the faults end

	raft             raft.Config
	segmentBytes     int64
	markIdle         bool // mark the log as idle after a pause
	readTimeoutTicks int
	batching         int // share of inputs that wait for others before the Flush
	batchDelay       int64
	largeBatches     int // share of candidates' inputs after which the Flush waits for long

	delayMin, delayMean int64
	loss, duplicate     int
	maxRepeatDelay      int64 // of a repeated packet
	slowReplies         bool
	clog                int
	clogMean            int64
	linkCapacity        int   // packets in flight on a link; 0 is no bound
	uplink              int64 // large packets of a server leave one after the other, so many bytes a second; 0 is no bound
	callDeadline        int64
	refuseConnections   bool // of a server that is down
	parkEvery           int64
	partitionEvery      int64
	partitionMean       int64
	oneWay              bool // links are cut and clogged in one direction
	rings               bool // some partitions let each server hear another majority
	swizzleEvery        int64

	crashEvery      int64 // of any server
	downMean        int64
	stops           int // share of crashes that are orderly stops instead
	crashAtEdge     int
	crashInRecovery int
	allCrashEvery   int64
	clockSkew       bool
	fastestClock    int64 // the shortest time between two ticks
	pauseEvery      int64
	pauseMean       int64
	rare            rareEvents

	writeDelay        int64 // of the log, for other Saves to join
	diskMin, diskMean int64 // of a sync
	slowDisk          int   // number of a server with a disk ten times slower
	slowEvery         int64 // a disk becomes slow for a while
	slowMean          int64
	diskFailEvery     int64
	fullEvery         int64
	fullMean          int64
	corruptEvery      int64
	maxCorrupted      int // disks, each a server to replace
	readErrors        int // share of starts in which a read fails

	snapshotBytes int
	chunkBytes    int   // of a snapshot in one message
	filesMean     int64 // between some operations on a snapshot's file
	fileFaults    int   // share of those in which one fails
	fileCuts      int   // share of those in which the power fails
	damage        int   // share of chunks with a flipped bit

	changeEvery int64 // the operator changes the members
	spares      int   // servers that can be replaced
	raiseEvery  int64 // a leader raises the version of the cluster, if there is no earlier one
	quorumOnly  bool  // in the end only a quorum comes back

	clients, keys          int
	think, clientTimeout   int64
	readShare, removeShare int
	expiring               int // share of operations on keys with a ttl
	repeats                int // of a write whose outcome its client does not know
	repeatDelay            int64
	accepted               int   // share of writes that a node accepts and repeats
	newSessions            int   // share of writes before which a client opens a session; 0: there are none
	keyed                  int   // share of writes with an idempotency key
	window                 int   // how many of their results the store remembers
	copyDelay              int64 // mean delay of a late copy of one
	idleOn                 int   // share of operations that begin a pause of all clients
	idleOff                int   // and that end one
}

// growth is how the servers of a run become a cluster.
type growth uint8

const (
	allFounders       growth = iota // all are in the first configuration
	growsBeforeFaults               // the founders are; the others are added before the faults
	growsDuringFaults               // and here during the faults
)

// electionTicks is the smallest election timeout of all runs; the longest is twice that.
const electionTicks = 15

// noSnapshots is more than the log of any run.
const noSnapshots = 1 << 30

// drawProfile draws what a run is like.
func drawProfile(r chance) profile {
	p := profile{faultTime: r.between(4, 15) * second}
	p.nodes = [...]int{1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 5, 5, 7}[r.IntN(13)]
	p.growth = [...]growth{allFounders, allFounders, growsBeforeFaults, growsDuringFaults}[r.IntN(4)]
	p.drawServer(r)
	p.drawNetwork(r)
	p.drawLinks(r)
	p.drawCrashes(r)
	p.drawDisk(r)
	p.drawCorruption(r)
	p.drawSnapshots(r)
	p.drawClients(r)
	if r.IntN(3) == 0 {
		p.changeEvery, p.spares = r.between(200, 3000)*millisecond, r.IntN(3)
	}
	p.quorumOnly = r.IntN(2) == 0
	if r.IntN(3) == 0 {
		p.drawScenario(r)
	}
	if r.IntN(6) == 0 {
		p.raiseEvery = r.between(200, 3000) * millisecond
	}
	if p.fastestClock = tickPeriod / 2; p.raiseEvery == 0 && r.IntN(3) == 0 {
		p.expiring = int(r.between(50, 800))
		// A leader counts a quarter longer than a ttl. This is what clocks may differ.
		p.fastestClock, p.rare.doubleTick = tickPeriod*9/10, 0
	}
	switch {
	case p.growth == allFounders:
		p.founders = p.nodes
	case p.founders == 0 && r.IntN(3) == 0: // two leaders can be about to make different changes
		p.founders = 1 + r.IntN(p.nodes)
	case p.founders == 0:
		p.founders = 1
	}
	if r.IntN(3) == 0 {
		p.keyed, p.window = int(r.between(100, 1000)), int(r.between(1, 8))
		p.copyDelay = [...]int64{20, 200, 2000}[r.IntN(3)] * millisecond
	}
	return p
}

func (p *profile) drawServer(r chance) {
	p.raft = raft.Config{ElectionTicks: electionTicks, HeartbeatTicks: 5}
	p.raft.MaxInflight = [...]int{1, 2, 4, 16}[r.IntN(4)]
	p.raft.MaxBatchBytes = [...]int{1, 64, 512, 1 << 20}[r.IntN(4)]
	p.raft.MaxUncommittedBytes = [...]int{256, 1 << 20, 1 << 20}[r.IntN(3)]
	p.raft.NoPreVote = r.IntN(5) == 0
	p.raft.NoCheckQuorum = r.IntN(8) == 0
	p.readTimeoutTicks = [...]int{20, 200}[r.IntN(2)]
	p.segmentBytes = [...]int64{1 << 10, 2 << 10, 8 << 10, 64 << 10}[r.IntN(4)]
	p.markIdle = r.IntN(2) == 0
	if r.IntN(2) == 0 {
		p.batching, p.batchDelay = int(r.between(100, 900)), r.between(1, 10)*millisecond
	}
	if r.IntN(8) == 0 {
		p.largeBatches = int(r.between(20, 300))
	}
}

func (p *profile) drawNetwork(r chance) {
	p.delayMin, p.delayMean = 200, 500
	if r.IntN(2) == 0 {
		p.delayMin, p.delayMean = r.between(0, 15)*millisecond, r.between(1, 40)*millisecond
	}
	if r.IntN(8) == 0 { // another continent
		p.delayMin = r.between(0, 200) * millisecond
	}
	if r.IntN(2) == 0 {
		p.loss = int(r.between(1, 300))
	}
	if r.IntN(2) == 0 {
		p.duplicate = int(r.between(1, 300))
		p.maxRepeatDelay = [...]int64{20, 300, 20 * electionTicks * 10}[r.IntN(3)] * millisecond
	}
	p.slowReplies = r.IntN(8) == 0
	p.callDeadline = [...]int64{60, 200, 1000, 3000}[r.IntN(4)] * millisecond
	p.refuseConnections = r.IntN(2) == 0
}

func (p *profile) drawLinks(r chance) {
	if r.IntN(4) == 0 {
		p.uplink = [...]int64{10_000, 40_000, 200_000}[r.IntN(3)]
	}
	if r.IntN(4) == 0 {
		p.clog, p.clogMean = int(r.between(1, 10)), r.between(10, 2000)*millisecond
	}
	if r.IntN(4) == 0 {
		p.linkCapacity = int(r.between(2, 20))
	}
	if r.IntN(4) == 0 {
		p.parkEvery = r.between(300, 3000) * millisecond
	}
	if r.IntN(2) == 0 {
		p.partitionEvery, p.partitionMean = r.between(300, 4000)*millisecond, r.between(100, 2000)*millisecond
	}
	p.oneWay = r.IntN(2) == 0
	p.rings = r.IntN(2) == 0
	if r.IntN(4) == 0 {
		p.swizzleEvery = r.between(500, 4000) * millisecond
	}
}

func (p *profile) drawCrashes(r chance) {
	p.downMean = r.between(1, 1500) * millisecond
	if r.IntN(2) == 0 {
		p.crashEvery = r.between(300, 5000) * millisecond
		p.stops = int(r.between(0, 300))
	}
	if r.IntN(4) == 0 {
		p.crashAtEdge = int(r.between(1, 6))
	}
	if r.IntN(2) == 0 {
		p.crashInRecovery = int(r.between(50, 500))
	}
	if r.IntN(4) == 0 {
		p.allCrashEvery = r.between(1, 8) * second
	}
	p.clockSkew = r.IntN(2) == 0
	if r.IntN(4) == 0 {
		p.pauseEvery, p.pauseMean = r.between(500, 5000)*millisecond, r.between(20, 600)*millisecond
	}
	p.rare.draw(r)
}

func (p *profile) drawDisk(r chance) {
	p.writeDelay = [...]int64{0, 50, 5000}[r.IntN(3)]
	p.diskMin, p.diskMean = 100, 300
	if r.IntN(2) == 0 {
		p.diskMin, p.diskMean = r.between(0, 10)*millisecond, r.between(1, 60)*millisecond
	}
	if r.IntN(5) == 0 {
		p.slowDisk = 1 + r.IntN(p.nodes)
	}
	if r.IntN(5) == 0 {
		p.slowEvery, p.slowMean = r.between(500, 6000)*millisecond, r.between(20, 1000)*millisecond
	}
	if r.IntN(4) == 0 {
		p.diskFailEvery = r.between(1, 6) * second
	}
	if r.IntN(5) == 0 {
		p.fullEvery, p.fullMean = r.between(500, 6000)*millisecond, r.between(50, 2000)*millisecond
	}
}

func (p *profile) drawCorruption(r chance) {
	if r.IntN(4) == 0 && p.nodes >= 3 {
		p.corruptEvery, p.maxCorrupted = r.between(300, 3000)*millisecond, int(r.between(1, 4))
	}
	if r.IntN(4) == 0 {
		p.readErrors = int(r.between(20, 400))
	}
}

// drawSnapshots has snapshots all the time, now and then or never.
func (p *profile) drawSnapshots(r chance) {
	p.snapshotBytes = [...]int{1, 1, 200, 1000, noSnapshots}[r.IntN(5)]
	p.raft.TrailingBytes = [...]int{-1, -1, 100, 500, 4 << 20}[r.IntN(5)]
	p.chunkBytes = [...]int{64, 256, raft.MaxChunkBytes}[r.IntN(3)]
	p.filesMean = [...]int64{100, 1000, 30 * millisecond}[r.IntN(3)]
	if r.IntN(4) == 0 {
		p.fileFaults = int(r.between(10, 200))
	}
	if r.IntN(4) == 0 {
		p.fileCuts = int(r.between(10, 150))
	}
	if r.IntN(6) == 0 {
		p.damage = int(r.between(5, 100))
	}
}

func (p *profile) drawClients(r chance) {
	p.clients = int(r.between(1, 12))
	p.keys = int(r.between(1, 5))
	// At most 10 to 200 operations in a second of virtual time, all clients together.
	p.think = int64(p.clients) * r.between(5, 100) * millisecond
	p.clientTimeout = [...]int64{200, 1000, 5000}[r.IntN(3)] * millisecond
	p.readShare = int(r.between(100, 800))
	p.removeShare = int(r.between(0, 80))
	if r.IntN(2) == 0 {
		p.repeats, p.repeatDelay = int(r.between(1, 4)), r.between(0, 300)*millisecond
	}
	p.newSessions = [...]int{0, 20, 20, 800}[r.IntN(4)]
	p.accepted = [...]int{0, 300, 1000}[r.IntN(3)]
	if r.IntN(2) == 0 {
		p.idleOn, p.idleOff = int(r.between(1, 200)), int(r.between(100, 200))
	}
}

// endFaults switches off what the profile still does when the faults end.
func (p *profile) endFaults() {
	p.batching = 0
	p.writeDelay, p.diskMin, p.diskMean, p.slowDisk = 50, 100, 200, 0
	p.crashAtEdge, p.crashInRecovery = 0, 0
	p.rare = rareEvents{}
	p.filesMean = 200
	p.callDeadline = second
	p.refuseConnections = true
}

// maxNodes is how many servers a run may come to have.
func (p *profile) maxNodes() int { return p.nodes + p.spares + p.maxCorrupted }

var unset = regexp.MustCompile(`\w+:(0|false|<nil>)? `)

// String names the fields that are set.
func (p *profile) String() string { return unset.ReplaceAllString(fmt.Sprintf("%+v", *p), "") }
