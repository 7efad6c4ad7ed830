package sim

import (
	"slices"

	"dbdb/raft"
	"dbdb/tests/simdisk"
)

// This file takes a run from its fault phase to its recovery phase. It repairs what the faults have
// broken, so that a cluster that then fails to recover (liveness.go) must have a bug.

// endFaults repairs the network, the clocks and the disks, and starts the servers that are down. If
// only some servers are to recover (survivors.go), every other server gets a permanent fault instead.
func (w *world) endFaults() {
	w.faultsEnded = true
	w.traceEvent("ALL FAULTS END", nil)
	w.profile.endFaults()
	w.network.heal()
	if w.stage != nil {
		w.stage.runUnscripted() // A script has driven the run until now.
	}
	if w.survivors != nil {
		w.marks.hit(markSurvivors)
		// Drop all messages in flight, because they may carry a configuration that no survivor has.
		w.network.purges++
	}
	needsPreVote := w.needsPreVote()
	if needsPreVote {
		w.profile.raft.NoPreVote = false
	}
	for _, n := range w.nodes {
		n.clearTemporaryFaults()
		if n.up && (needsPreVote || n.runsOldVersion) {
			n.stop() // A restart switches pre-votes on, and upgrades an old server.
		}
		if n.wiped || n.unrecoverable {
			continue
		}
		switch {
		case w.staysFaulty(n):
			w.injectPermanentFault(n)
		case !n.up:
			n.start()
		default:
			n.resumeDisk()
		}
	}
	w.makeLeaderDependOnHungFollowers()
}

// clearTemporaryFaults ends the server's pause, and repairs its clock and its disk. Corrupted files
// stay corrupted.
func (n *node) clearTemporaryFaults() {
	n.pausedUntil, n.slowUntil, n.batchUntil = 0, 0, 0
	n.tickPeriod = tickPeriod
	n.disk.Full = simdisk.HasRoom
	n.disk.Disarm()
	n.logStalled, n.snapshotsStalled = false, false
}

// needsPreVote reports whether a cluster without pre-votes might never elect a leader. An operator
// would then switch pre-votes on, which is the default anyway.
//
// The problem arises when some servers stay faulty, and a working server disagrees with the others
// about who the voters are. It may lack the newest committed configuration, or hold an uncommitted
// promotion. Such a server requests votes from only some of the members, again and again. Each
// attempt raises its term, and the only server that could win may never catch up with that term
// (thesis §9.6).
func (w *world) needsPreVote() bool {
	confs := w.checker.configurations
	doesNotRecover := func(n *node) bool { return n.corruptedFiles != nil || w.staysFaulty(n) }
	if !w.profile.raft.NoPreVote || len(confs) == 0 || !slices.ContainsFunc(w.nodes, doesNotRecover) {
		return false
	}
	newest := newestConfiguration(confs)
	lacksNewest := func(n *node) bool {
		isInEntry := newest.index > 0 // Otherwise a script has given the configuration to every server.
		if !isInEntry || !newest.IsVoter(n.id) {
			return false
		}
		return n.diskModel.durable.at(newest.index) != w.checker.committed[newest.index-1].entryID
	}
	isNewVoter := func(m raft.Member) bool { return m.Role == raft.Voter && !newest.IsVoter(m.ID) }
	hasNewVoter := func(conf raft.Configuration) bool { return slices.ContainsFunc(conf.Members, isNewVoter) }
	for _, n := range w.nodes {
		if n.wiped || doesNotRecover(n) {
			continue
		}
		if lacksNewest(n) || w.mayHaveUncommitted(n, hasNewVoter) {
			return true
		}
	}
	return false
}

// endFaults changes the profile for the recovery phase: disks become as fast as their hardware
// allows, and the faults that strike during a server's own work are disabled. A call to a server that
// is down fails without waiting for its deadline.
func (p *profile) endFaults() {
	// These are the times of a fast disk, in µs.
	p.writeDelay = 50
	p.diskMin, p.diskMean = 100, 200
	p.jobPauseMean = 200
	p.slowDiskServer = 0

	p.delayedFlushShare = 0
	p.clockSkew = false
	p.crashPointShare, p.recoveryCrashShare = 0, 0
	p.rare = rareEvents{}
	p.callDeadline = second
	p.refuseConnections = true
}
