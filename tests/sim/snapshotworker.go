package sim

import (
	"bytes"
	"io"
	"iter"

	"dbdb/raft"
	"dbdb/tests/simdisk"
)

// This file runs the real code that writes, reads and receives snapshot files. It interleaves that
// code with the server's other events, and injects faults into it.

// snapshotWorker implements replica.Snapshots, as package raft/node does. Its three job queues run
// concurrently with each other and with the WAL.
type snapshotWorker struct {
	n        *node
	own      jobQueue // writes the snapshots that the server takes itself
	incoming jobQueue // stores the chunks that a leader sends
	outgoing jobQueue // reads chunks to send to followers

	chunkSource snapshotSource // origin of the latest chunk
	fileSource  snapshotSource // origin of the file that is being received
}

// snapshotSource identifies a snapshot transfer by the leader, its term and the snapshot's last index.
type snapshotSource struct {
	term  raft.Term
	from  raft.NodeID
	index raft.Index
}

// jobQueue runs jobs one at a time, in order. A job is production code that performs a series of
// file operations. It runs in a coroutine that pauses after a few operations, so that other events
// can happen to the server in the middle of the job. The work between two pauses is a step.
type jobQueue struct {
	n              *node
	jobs           []job  // jobs that have not started
	busy           bool   // whether a job has started and not finished
	operationsLeft int    // file operations left in the current step
	blocked        func() // continues a job that waits for a stalled disk, or is nil

	// These functions control the coroutine of the current job.
	pause   func()
	resume  func() (struct{}, bool)
	abandon func()
}

type job struct {
	run  func() // performs the file operations
	done func() // reports the outcome to the replica
}

func newSnapshotWorker(n *node) *snapshotWorker {
	return &snapshotWorker{n: n, own: jobQueue{n: n}, incoming: jobQueue{n: n}, outgoing: jobQueue{n: n}}
}

func (q *jobQueue) put(j job) {
	q.jobs = append(q.jobs, j)
	q.startNext()
}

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
	q.scheduleStep(j)
}

// scheduleStep schedules the next step of j. If the disk is stalled, j waits until resumeDisk is
// called.
func (q *jobQueue) scheduleStep(j job) {
	n := q.n
	stalled := n.snapshotsStalled || (n.ownSnapshotsStalled && q == &n.snapshots.own)
	if stalled {
		q.blocked = func() { q.scheduleStep(j) }
		return
	}
	w := q.n.w
	w.scheduleInGeneration(w.rand.exponential(w.profile.filesMean), q.n, func() { q.step(j) })
}

// step lets j perform a few file operations. Sometimes the power fails, which crashes the server.
// Sometimes an operation fails, which must affect only the snapshot file.
func (q *jobQueue) step(j job) {
	n := q.n
	w, d := n.w, n.disk
	q.operationsLeft = 4
	if !w.isScripted() {
		q.operationsLeft = 1 + w.rand.IntN(8)
	}
	disarm := n.failFileOperation()
	n.cutPowerSoon(w.profile.fileCuts, q.operationsLeft)
	d.Before = func() {
		if q.operationsLeft == 0 {
			q.pause()
		}
		q.operationsLeft--
	}
	_, more := q.resume()
	d.Before = nil
	crashed := n.crashIfPowerFailed(crashInFile)
	if crashed {
		return
	}
	disarm()
	if more {
		q.scheduleStep(j)
		return
	}
	q.busy = false
	up := n.handleInput(j.done)
	if up {
		q.startNext()
	}
}

// stopJobs stops the coroutines of all three queues.
func (f *snapshotWorker) stopJobs() {
	for _, q := range []*jobQueue{&f.own, &f.incoming, &f.outgoing} {
		if q.abandon != nil {
			q.abandon()
		}
	}
}

// failFileOperation sometimes arms a fault that fails the next file operation of a random kind.
// The returned function removes the fault, so that it cannot hit the WAL later.
func (n *node) failFileOperation() (disarm func()) {
	w := n.w
	if w.faultFree || !w.rand.perMille(w.profile.fileFaults) {
		return func() {}
	}
	op := drawFrom(w.rand, simdisk.OpCreate, simdisk.OpWrite, simdisk.OpWrite, simdisk.OpWrite,
		simdisk.OpSync, simdisk.OpSyncDir, simdisk.OpRename)
	if n.disk.IsArmed(op) {
		return func() {} // Leave the fault that failDisk armed for the WAL.
	}
	n.disk.FailNext(op, errDisk)
	return func() { n.disk.FailNext(op, nil) }
}

// cutPowerSoon arms a power cut with probability share/1000. The cut hits one of the next file
// operations, at most the given number of operations from now.
func (n *node) cutPowerSoon(share, operations int) {
	w := n.w
	if !w.faultFree && w.rand.perMille(share) {
		n.disk.CutPower(1 + w.rand.IntN(operations))
	}
}

// crashIfPowerFailed crashes the server and returns true if the power cut armed by cutPowerSoon has
// happened. Otherwise it disarms the power cut.
func (n *node) crashIfPowerFailed(at crashPoint) bool {
	n.disk.CutPower(0)
	if !n.disk.Off {
		return false
	}
	n.crash(at)
	return true
}

// Write implements replica.Snapshots. The file is written later, while more commands are applied.
// Write checks that the file still gets the state from the time of the call.
func (f *snapshotWorker) Write(m raft.Snapshot, state io.WriterTo, done func(error)) {
	n := f.n
	n.w.check.checkStep(n) // The checker may not have seen the server's latest commit yet.
	n.w.check.checkSnapshot(n, m)
	n.w.check.checkState(n, m.Index)
	n.w.check.checkRemovedServerRemembers(n)
	var requested, written bytes.Buffer
	if _, err := state.WriteTo(&requested); err != nil {
		fail(snapshotState, "a state cannot be written to memory: %v", err)
	}
	var err error
	f.own.put(job{
		run: func() { err = n.dir.Snapshots().Write(m, tee{state, &written}) },
		done: func() {
			n.w.traceDetail("has written a snapshot through", n, uint64(m.Index))
			if n.w.isScripted() {
				n.w.stage.report(Saved, n, "has written a snapshot through %s", indexAtTerm(m.Index, m.Term))
			}
			switch {
			case err != nil && !isDiskError(err):
				fail(snapshotState, "%v cannot write a snapshot to a good disk: %v", n, err)
			case err != nil:
				n.w.marks.hit(markSnapshotFailed)
			case !bytes.Equal(requested.Bytes(), written.Bytes()): // See dragonboat commit 7d5dc73.
				fail(snapshotState, "%v writes a snapshot through %d that is not the state at that index", n, m.Index)
			case n.replica.Raft().Snapshot().Index >= m.Index:
				n.w.marks.hit(markOwnSnapshotObsolete)
			}
			done(err)
		},
	})
}

// tee wraps a state machine's snapshot, and keeps a copy of the bytes that the snapshot writes.
type tee struct {
	io.WriterTo
	copy io.Writer
}

// WriteTo implements io.WriterTo.
func (t tee) WriteTo(w io.Writer) (int64, error) {
	return t.WriterTo.WriteTo(io.MultiWriter(w, t.copy))
}

// Read implements replica.Snapshots. It corrupts some chunks, which the receiver must detect.
func (f *snapshotWorker) Read(index raft.Index, term raft.Term, offset uint64, done func([]byte, uint64, error)) {
	var chunk []byte
	var size uint64
	var err error
	w := f.n.w
	f.outgoing.put(job{
		run: func() {
			chunk, size, err = f.n.dir.Snapshots().ReadAt(index, term, offset)
			chunk = chunk[:min(len(chunk), w.profile.chunkBytes)]
		},
		done: func() {
			if err == nil && len(chunk) > 0 && !w.faultFree && w.rand.perMille(w.profile.damage) {
				k := w.rand.IntN(len(chunk))
				chunk[k] ^= byte(1 << w.rand.IntN(8))
			}
			done(chunk, size, err)
		},
	})
}

// Receive implements replica.Snapshots.
func (f *snapshotWorker) Receive(offset uint64, chunk []byte, done func(error)) {
	if offset > 0 {
		f.n.w.marks.hit(markLaterChunk)
	}
	f.checkSource(offset)
	var err error
	f.incoming.put(job{
		run:  func() { err = f.n.dir.Snapshots().Receive(offset, chunk) },
		done: func() { done(err) },
	})
}

// checkSource checks that all chunks of a file, from offset 0 on, come from the same leader
// (Figure 13, rules 2 and 3). Two leaders' files may differ even if they hold the same state.
func (f *snapshotWorker) checkSource(offset uint64) {
	if offset == 0 {
		f.fileSource = f.chunkSource
	}
	if f.chunkSource != f.fileSource {
		fail(installRules23, "%v stores a chunk of %v behind those of %v", f.n, f.chunkSource, f.fileSource)
	}
}

// Received implements replica.Snapshots.
func (f *snapshotWorker) Received(restore func(io.Reader) (func(), error), done func(raft.Snapshot, func(), error)) {
	n := f.n
	var m raft.Snapshot
	var install func()
	var err error
	f.incoming.put(job{
		run: func() {
			m, err = n.dir.Snapshots().Received(func(state io.Reader) (err error) {
				install, err = restore(state)
				return err
			})
		},
		done: func() {
			n.w.traceDetail("has received a snapshot through", n, uint64(m.Index))
			if err != nil {
				n.w.marks.hit(markSnapshotRejected)
			}
			done(m, install, err)
		},
	})
}
