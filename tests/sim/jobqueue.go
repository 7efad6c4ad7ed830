package sim

import (
	"iter"

	"dbdb/tests/simdisk"
)

// This file lets the real code for snapshot files run "in the background" of a simulated server,
// although a run executes only one event at a time. It also injects disk faults into that code.

// jobQueue runs jobs one at a time, in order. A job is production code that performs a series of
// file operations. It runs in a coroutine that pauses after a few operations, so that other events
// can happen to the server in the middle of the job. The work between two pauses is a turn.
type jobQueue struct {
	n              *node
	jobs           []job  // jobs that have not started
	busy           bool   // whether a job has started and not finished
	operationsLeft int    // file operations left in the current turn
	blocked        func() // continues a job that waits for a stalled disk, or is nil

	// These functions control the coroutine of the current job.
	pause   func()                  // is called by the job, and ends the current turn
	resume  func() (struct{}, bool) // runs the next turn, and returns false if the job has finished
	abandon func()                  // lets the job run to its end without further pauses
}

// job is one call of the replica to its snapshot files, such as a write of a whole snapshot.
type job struct {
	run  func() // performs the file operations
	done func() // reports the outcome to the replica
}

// put queues j, which starts once all earlier jobs have finished.
func (q *jobQueue) put(j job) {
	q.jobs = append(q.jobs, j)
	q.startNext()
}

// unfinished returns the number of jobs that are waiting or in progress.
func (q *jobQueue) unfinished() int {
	if q.busy {
		return len(q.jobs) + 1
	}
	return len(q.jobs)
}

// startNext starts the next job, unless a job is in progress.
func (q *jobQueue) startNext() {
	if q.busy || len(q.jobs) == 0 {
		return
	}
	j := q.jobs[0]
	q.jobs = q.jobs[1:]
	q.busy = true
	q.resume, q.abandon = iter.Pull(func(yield func(struct{}) bool) {
		q.pause = func() { yield(struct{}{}) }
		j.run()
	})
	q.scheduleTurn(j)
}

// scheduleTurn schedules the next turn of j. If the disk is stalled, j waits until resumeDisk is
// called.
func (q *jobQueue) scheduleTurn(j job) {
	n := q.n
	writesOwnSnapshots := q == &n.snapshots.own
	stalled := n.snapshotsStalled || (writesOwnSnapshots && n.ownSnapshotsStalled)
	if stalled {
		q.blocked = func() { q.scheduleTurn(j) }
		return
	}
	delay := n.w.rand.exponential(n.w.profile.jobPauseMean)
	n.w.scheduleInGeneration(delay, n, func() { q.runTurn(j) })
}

// runTurn lets j perform a few file operations. Sometimes the power fails, which crashes the server.
// Sometimes an operation fails, which must affect only the snapshot file. Once j has finished, runTurn
// reports that to the replica, and starts the next job.
func (q *jobQueue) runTurn(j job) {
	const operationsInScript, maxOperations = 4, 8
	n, w := q.n, q.n.w
	q.operationsLeft = operationsInScript
	if !w.isScripted() {
		q.operationsLeft = 1 + w.rand.IntN(maxOperations)
	}
	disarm := n.failFileOperation()
	n.mayCutPowerWithin(q.operationsLeft, w.profile.powerCutShare)

	// The disk calls this hook before a file operation, from inside the job's coroutine.
	n.disk.Before = func() {
		if q.operationsLeft == 0 {
			q.pause()
		}
		q.operationsLeft--
	}
	_, paused := q.resume()
	n.disk.Before = nil

	crashed := n.crashIfPowerFailed(crashInFile)
	if crashed {
		return
	}
	disarm()
	if paused {
		q.scheduleTurn(j)
		return
	}
	q.busy = false
	up := n.handleInput(j.done)
	if up {
		q.startNext()
	}
}

// failFileOperation sometimes arms a fault that fails the next file operation of a random kind.
// The returned function removes the fault, so that it cannot hit the WAL later.
func (n *node) failFileOperation() (disarm func()) {
	w := n.w
	if w.faultsEnded || !w.rand.perMille(w.profile.fileErrorShare) {
		return func() {}
	}
	// OpWrite is listed three times, to make it the most likely.
	op := w.rand.drawFrom(simdisk.OpCreate, simdisk.OpWrite, simdisk.OpWrite, simdisk.OpWrite,
		simdisk.OpSync, simdisk.OpSyncDir, simdisk.OpRename)
	if n.disk.IsArmed(op) {
		return func() {} // Leave the fault that failDisk armed for the WAL.
	}
	n.disk.FailNext(op, errDisk)
	return func() { n.disk.FailNext(op, nil) }
}
