package sim

import (
	"errors"
	"syscall"

	"dbdb/tests/simdisk"
)

// This file ends a server's process, by a crash or by an orderly stop, and schedules its restart.

// crash ends the process abruptly, so pending requests get no result. It also schedules a restart.
func (n *node) crash(at crashPoint) {
	w, durable := n.w, &n.diskModel.durable
	w.hashEvent("CRASHES", n, uint64(at))
	w.printf("%v CRASHES; durable are term %d and the log up to %d", n, durable.term, durable.last())
	if w.isScripted() {
		w.stage.report(Crashed, n, "CRASHES; durable are term %d and the log up to %d", durable.term, durable.last())
	}
	n.endProcess()
	n.crashDisk()
	n.scheduleRestart()
}

// stop shuts the process down as SIGTERM does, so every pending request must get a result. It also
// schedules a restart.
func (n *node) stop() {
	n.w.traceEvent("STOPS", n)
	n.replica.Close()
	n.w.clients.checkAllAnswered(n)
	if n.process.operatorRequests > 0 {
		failProgress(resultsAtStop, "%v stops and does not answer the operator", n)
	}
	n.stopJobs()
	n.disk.Off = false // stopJobs has turned the disk off, but closing the WAL needs the disk.
	err := n.dir.Close()
	isInjectedFault := n.process.diskFaultArmed || errors.Is(err, syscall.ENOSPC)
	if err != nil && !isInjectedFault {
		fail(restoresDurableState, "%v cannot close its log: %v", n, err)
	}
	n.endProcess()
	n.w.recorder.recordCrash(n, simdisk.KillProcess)
	n.disk.Crash(simdisk.KillProcess)
	n.scheduleRestart()
}

// endProcess discards the process after a crash or a stop, and cancels its scheduled events. Some of
// the other servers may get a hint that the process has ended, and so need not wait for a timeout.
func (n *node) endProcess() {
	n.w.checker.trackProcessEnd(n)
	n.w.clients.disconnect(n)
	n.stopJobs()
	n.up = false
	n.replica, n.store, n.dir = nil, nil, nil
	n.generation++
	n.w.sendHints(n, n.w.profile.hintShare)
}

// stopJobs stops the server's snapshot jobs. It turns the disk off first, so that a job that runs
// to its end cannot change any file.
func (n *node) stopJobs() {
	n.disk.Off = true
	n.snapshots.stopJobs()
}

// crashDisk crashes the disk. The script or a random draw decides which unsynced writes survive.
func (n *node) crashDisk() {
	if n.w.isScripted() {
		n.disk.Crash(n.w.stage.crashPolicy)
		return
	}
	policy := drawDiskCrashPolicy(n.w.rand)
	n.w.marks.hit(markLoseAll + mark(policy)) // The marks are in the order of the policies.
	n.w.recorder.recordCrash(n, policy)
	n.disk.Crash(policy)
}

// drawDiskCrashPolicy draws what a crash does to unsynced writes. Losing all of them is the most
// likely result. The exact percentages are just a choice.
func drawDiskCrashPolicy(r randomStream) simdisk.CrashPolicy {
	percentile := r.IntN(100)
	switch {
	case percentile < 45:
		return simdisk.LoseUnsynced
	case percentile < 65:
		return simdisk.KeepPrefix
	case percentile < 80:
		return simdisk.KeepSectors
	case percentile < 88:
		return simdisk.KeepAll
	default:
		return simdisk.KillProcess
	}
}

// scheduleRestart schedules the next start of the server, which follows at once in the recovery
// phase. In a scripted run, the server stays down until the script starts it.
func (n *node) scheduleRestart() {
	if n.w.isScripted() {
		return
	}
	downtime := n.w.rand.exponential(n.w.profile.downMean)
	if n.w.faultsEnded {
		downtime = 0
	}
	n.w.scheduleInGeneration(millisecond+downtime, n, n.start)
}

// crashPoint says at which moment a server crashes. Most of these moments lie between two related
// effects, because crashes there find the most bugs.
type crashPoint uint8

const (
	noCrash           crashPoint = iota
	crashAnytime                 // between two steps of the server
	crashAfterWrite              // after a WAL write, before its sync
	crashAfterSync               // after a sync, before the replica learns of it
	crashAfterReply              // after the server has sent a reply
	crashAfterRequest            // after the server has sent a request
	crashOnDiskError             // when the process exits because its disk failed
	crashAfterAck                // after a client's write is acknowledged
	crashInFile                  // between two operations on a snapshot file
	crashInSwitch                // while a new snapshot is being made the current snapshot
)

// mayCrash sometimes makes the server crash once it has handled its current input (see finishStep).
// The crash must wait until then, because the caller runs inside the replica.
func (n *node) mayCrash(at crashPoint) {
	if !n.w.faultsEnded && n.w.rand.perMille(n.w.profile.crashPointShare) {
		n.process.crashAt = at
	}
}

// mayCutPowerWithin arms a power cut with probability share/1000. The cut hits one of the next file
// operations, at most the given number of operations from now. The caller performs its operations,
// and then calls crashIfPowerFailed.
func (n *node) mayCutPowerWithin(operations, share int) {
	w := n.w
	if !w.faultsEnded && w.rand.perMille(share) {
		n.disk.CutPower(1 + w.rand.IntN(operations))
	}
}

// crashIfPowerFailed crashes the server and returns true if the power cut armed by mayCutPowerWithin
// has happened. Otherwise it disarms the power cut.
func (n *node) crashIfPowerFailed(at crashPoint) bool {
	const never = 0
	n.disk.CutPower(never)
	if !n.disk.Off {
		return false
	}
	n.crash(at)
	return true
}
