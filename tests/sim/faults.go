package sim

import (
	"errors"

	"dbdb/raft"
	"dbdb/tests/simdisk"
)

// This file schedules all faults, and injects those that hit a process or a disk. Read beginFaults
// for an overview. The profile says how often each fault strikes. The odds and durations that are
// written here are just choices.

// beginFaults schedules every fault that the profile enables.
func (w *world) beginFaults() {
	p := &w.profile
	if p.growth != allFounders || p.changeEvery > 0 {
		w.beginReconciling()
	}
	const timeToGrow = 2 * second
	delay := int64(0)
	if p.growth == growsBeforeFaults {
		delay = timeToGrow
	}
	w.schedule(delay, func() {
		w.repeat(p.partitionEvery, w.partition)
		w.repeat(p.holdBackEvery, w.holdBackMessages)
		w.repeat(p.swizzleEvery, w.swizzle)
		w.repeat(p.crashEvery, w.crashOne)
		w.repeat(p.allCrashEvery, w.crashAll)
		w.repeat(p.falseHintEvery, w.sendFalseHints)
		w.repeat(p.pauseEvery, w.pause)
		w.repeat(p.diskFailEvery, w.failDisk)
		w.repeat(p.corruptEvery, w.corrupt)
		w.repeat(p.diskFullEvery, w.fillDisk)
		w.repeat(p.slowDiskEvery, w.slowDownDisk)
		w.repeat(p.changeEvery, w.changeMembers)
		w.repeat(p.raiseEvery, w.raiseVersion)
		w.repeat(second, w.callFromForeignCluster)
		w.beginScenario()
	})
}

// repeat calls happen at random intervals with the given mean, until the fault phase ends. A mean
// of 0 means never.
func (w *world) repeat(mean int64, happen func()) {
	if mean == 0 {
		return
	}
	w.schedule(w.rand.exponential(mean), func() {
		if !w.faultsEnded {
			happen()
			w.repeat(mean, happen)
		}
	})
}

// scheduleFaultEnd schedules the end of a fault. If the fault phase is over by then, end is not
// called, because endFaults has decided which faults remain.
func (w *world) scheduleFaultEnd(delay int64, end func()) {
	w.schedule(delay, func() {
		if !w.faultsEnded {
			end()
		}
	})
}

// crashOne crashes a random server, or stops it in an orderly way.
func (w *world) crashOne() {
	n := w.anyNodeOrLeader()
	if !n.up {
		return
	}
	if w.rand.perMille(w.profile.stopShare) {
		n.stop()
	} else {
		n.crash(crashAnytime)
	}
}

func (w *world) crashAll() {
	w.marks.hit(markAllCrashed)
	for _, n := range w.nodes {
		if n.up {
			n.crash(crashAnytime)
		}
	}
}

// sendHints gives a share (per mille) of the other servers the hint that a server's process has ended.
// A follower with that hint need not wait for its election timeout. The server may be running again
// by the time that a hint arrives, which makes the hint false.
func (w *world) sendHints(about *node, share int) {
	for _, n := range w.nodes {
		getsHint := n != about && n.up && w.rand.perMille(share)
		if !getsHint {
			continue
		}
		delay := w.network.delay(requestVote) // A hint travels as long as any request.
		w.scheduleInGeneration(delay, n, func() {
			// A false hint is a fault, so no false hint may arrive in the recovery phase.
			isTrue := !about.up
			if isTrue || !w.faultsEnded {
				n.suspect(about)
			}
		})
	}
}

// sendFalseHints reports a running server as down, because safety must not depend on the hint.
func (w *world) sendFalseHints() {
	n := w.anyNodeOrLeader()
	if !n.up {
		return
	}
	w.marks.hit(markFalseHint)
	w.traceEvent("FAULT: it is reported as down", n)
	const half, all = 500, 1000
	w.sendHints(n, w.rand.drawFrom(half, all))
}

// pause freezes a server for a while, as a hypervisor or a garbage collector can.
func (w *world) pause() {
	n := w.anyNodeOrLeader()
	w.marks.hit(markPaused)
	duration := w.rand.exponential(w.profile.pauseMean)
	n.pausedUntil = min(w.now+duration, w.profile.faultsEndAt)
	w.traceEvent("FAULT: paused for µs", n, uint64(n.pausedUntil-w.now))
}

// errDisk is the injected I/O error. A full disk and a power cut have errors of their own.
var errDisk = errors.New("input/output error")

// failDisk picks a server and a kind of disk operation, and makes the next such operation fail.
func (w *world) failDisk() {
	n := w.anyNode()
	if !n.up {
		return
	}
	n.process.diskFaultArmed = true
	op := w.rand.drawFrom(
		simdisk.OpSync, simdisk.OpSync, // twice as likely as each of the others
		simdisk.OpWrite,
		simdisk.OpAllocate, // the creation of the next WAL segment
		simdisk.OpRename,   // the rename of a snapshot or a segment
		simdisk.OpRemove,   // the removal of an obsolete file
	)
	if op == simdisk.OpWrite {
		writtenBytes := w.rand.IntN(600) // A write may store some bytes before it fails.
		n.disk.ShortWrite(writtenBytes, errDisk)
		return
	}
	n.disk.FailNext(op, errDisk)
}

// fillDisk makes a random server's disk full for a while.
func (w *world) fillDisk() {
	n := w.anyNode()
	if n.wiped || n.disk.Full != simdisk.HasRoom {
		return
	}
	w.marks.hit(markDiskFull)
	n.disk.Full = w.rand.drawFrom(simdisk.NoGrowth, simdisk.NoWrites)
	w.traceEvent("FAULT: its disk is full", n)
	w.schedule(w.rand.exponential(w.profile.diskFullMean), func() { n.disk.Full = simdisk.HasRoom })
}

// slowDownDisk makes a random server's disk slow, or makes it hang, for a while.
func (w *world) slowDownDisk() {
	n := w.anyNodeOrLeader()
	hangs := w.rand.oneIn(3)
	if hangs {
		w.marks.hit(markDiskHung)
		w.traceEvent("FAULT: its disk hangs", n)
		n.logStalled, n.snapshotsStalled = true, true
		w.scheduleFaultEnd(w.rand.between(100, 6000)*millisecond, n.resumeDisk)
		return
	}
	w.marks.hit(markDiskSlow)
	n.slowUntil = w.now + w.rand.between(100, 3000)*millisecond
	w.traceEvent("FAULT: its disk is slow", n)
}

// maybeBeginLargeBatch sometimes postpones the next Flush of a candidate that has requested votes. A
// replica acts on its inputs only in a Flush, so the inputs that arrive until then form a large batch.
//
// A server that is held up, by a slow call or by the garbage collector, handles everything that
// arrived meanwhile in one batch. A candidate's batch is the most eventful: the candidate may win
// the election, receive commands and see a newer term, all before its next Flush. To provide the
// commands, clients send a few writes to the candidate during the batch.
func (n *node) maybeBeginLargeBatch() {
	w := n.w
	if n.inLargeBatch() || w.now >= w.profile.faultsEndAt {
		return
	}
	// A candidate sends its RequestVotes once its new term is durable.
	requestedVotes := n.view.State == raft.Candidate && n.diskModel.durable.term == n.view.Term
	if !requestedVotes || !w.rand.perMille(w.profile.largeBatchShare) {
		return
	}
	w.marks.hit(markLargeBatch)
	ticks := w.rand.between(10, 6*electionTicks)
	n.batchUntil = min(w.now+ticks*tickPeriod, w.profile.faultsEndAt)
	duration := n.batchUntil - w.now
	w.traceEvent("FAULT: it does not Flush for µs", n, uint64(duration))
	const writes = 4
	for range writes {
		w.scheduleInGeneration(w.rand.between(0, duration), n, func() { w.sendOneOperation(opSet, n) })
	}
}

func (n *node) inLargeBatch() bool { return n.w.now < n.batchUntil }

// anyNodeOrLeader returns a random server, with a bias toward the leader.
func (w *world) anyNodeOrLeader() *node {
	const leaderOneIn = 3
	leader := w.leader()
	if leader != nil && w.rand.oneIn(leaderOneIn) {
		return leader
	}
	return w.anyNode()
}
