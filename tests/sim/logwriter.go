package sim

import (
	"slices"

	"dbdb/raft"
)

// This file writes a server's Saves, the core's requests to make state durable, to the real WAL on its
// simulated disk. A Save is queued, written, synced and then reported to the replica. Time passes
// between these stages, and the server may crash.

// logWriter implements replica.Disk with group commit, as package raft/node does: Saves queue up
// while a write is in progress, and the next write takes all of them. The write and the sync are
// separate events, so that the server can crash between them.
type logWriter struct {
	n       *node
	queue   []pendingSave // Saves that wait for the next write
	batch   []pendingSave // Saves that are written but not yet synced
	durable []pendingSave // Saves that are synced but not yet reported to the replica
	busy    bool          // whether a write or its sync is scheduled or in progress
	syncs   int           // number of syncs so far (see scheduleSync)
}

// pendingSave is a Save, and the callback that tells the replica its outcome.
type pendingSave struct {
	save raft.Save
	done func(error)
}

// Save implements replica.Disk. It only queues the Save, which a later event writes.
func (l *logWriter) Save(save raft.Save, done func(error)) {
	w := l.n.w
	l.printSave(save)
	w.checker.trackSubmittedSave(l.n, save)
	l.queue = append(l.queue, pendingSave{save, done})
	if len(l.batch) > 0 {
		w.marks.hit(markSavesQueued)
	}
	l.scheduleWrite()
}

// printSave shows a Save in a script's transcript, or in a run that prints all its events.
func (l *logWriter) printSave(save raft.Save) {
	w := l.n.w
	switch {
	case w.isScripted() && w.stage.watch != nil:
		w.stage.watch(saveEvent(l.n, save))
	case w.options.All:
		w.printf("%v (Save %d)", saveEvent(l.n, save), save.Seq)
	}
}

// scheduleWrite schedules a write of all queued Saves, unless the disk is busy or stalled.
func (l *logWriter) scheduleWrite() {
	if l.busy || len(l.queue) == 0 || l.n.logStalled {
		return
	}
	l.busy = true
	w := l.n.w
	w.scheduleInGeneration(w.rand.between(0, w.profile.writeDelay), l.n, l.write)
}

// write writes all queued Saves to the WAL as one batch, and schedules their sync. The server may
// crash right after the write, or during the write of a snapshot.
func (l *logWriter) write() {
	w := l.n.w
	saves := l.beginBatch()
	hasSnapshot := slices.ContainsFunc(saves, func(s raft.Save) bool { return s.Snapshot.Index > 0 })
	var err error
	if hasSnapshot {
		err = l.writeWithSnapshot(saves)
	} else {
		err = l.writeToWAL(saves)
	}
	if !l.n.up {
		return // The power has failed in writeWithSnapshot.
	}
	if err != nil {
		l.reportDiskError(err)
		return
	}
	l.scheduleSync()
	if w.rand.perMille(w.profile.crashPointShare) {
		l.n.crash(crashAfterWrite)
	}
}

// beginBatch makes the queued Saves the current batch, traces the batch and returns its Saves.
func (l *logWriter) beginBatch() []raft.Save {
	w := l.n.w
	l.batch, l.queue = l.queue, nil
	if len(l.batch) > 1 {
		w.marks.hit(markGroupCommit)
	}
	saves := make([]raft.Save, len(l.batch))
	for k, p := range l.batch {
		saves[k] = p.save
	}
	w.recorder.write("write %v", l.n)
	w.traceDetail("writes Saves", l.n, saves[0].Seq, saves[len(saves)-1].Seq)
	return saves
}

// writeToWAL writes Saves without syncing them. The replica measures how long its disk completes no
// work, so that a leader with a hung disk can step down. As in package raft/node, a finished write
// counts as work, so the wait for the sync starts here.
func (l *logWriter) writeToWAL(saves []raft.Save) error {
	err := l.n.dir.Log().Write(saves...)
	l.n.replica.DiskProgressed()
	return err
}

// writeWithSnapshot is like writeToWAL, for a batch that has a snapshot. The WAL then switches to the
// new snapshot, which takes several file operations. The power may fail during any of them, which
// crashes the server.
func (l *logWriter) writeWithSnapshot(saves []raft.Save) error {
	const (
		operationsInSwitch = 14 // roughly how many file operations the switch takes
		powerCutFactor     = 3  // how much more likely a power cut is than in other work on snapshot files
	)
	w := l.n.w
	cutsPerMille := powerCutFactor * w.profile.powerCutShare
	l.n.mayCutPowerWithin(operationsInSwitch, cutsPerMille)
	segmentsBefore := len(l.n.logFiles())

	err := l.writeToWAL(saves)

	crashed := l.n.crashIfPowerFailed(crashInSwitch)
	switch {
	case crashed:
		w.marks.hit(markCutInSwitch)
	case err == nil && len(l.n.logFiles()) < segmentsBefore:
		w.marks.hit(markSegmentsRemoved)
	}
	return err
}

// scheduleSync schedules the sync of the current batch. It may be called again for the same batch
// when the disk becomes fast again. Only the earlier of the two events then syncs.
func (l *logWriter) scheduleSync() {
	if l.n.logStalled {
		return
	}
	syncsBefore := l.syncs
	l.n.w.scheduleInGeneration(l.n.diskLatency(), l.n, func() {
		if l.syncs == syncsBefore {
			l.sync()
		}
	})
}

// sync makes the current batch durable, reports it to the replica and schedules the next write.
func (l *logWriter) sync() {
	w := l.n.w
	l.syncs++
	err := l.n.dir.Log().Sync()
	if err != nil {
		l.reportDiskError(err)
		return
	}
	w.recorder.write("sync %v", l.n)
	batch := l.batch
	l.batch = nil
	l.busy = false
	for _, p := range batch {
		w.checker.trackDurableSave(l.n, p.save)
	}
	w.traceDetail("has synced Saves up to", l.n, batch[len(batch)-1].save.Seq)
	if w.rand.perMille(w.profile.crashPointShare) {
		l.n.crash(crashAfterSync)
		return
	}
	up := l.reportMaybeLate(batch)
	if !up {
		return
	}
	l.scheduleWrite()
	if !l.busy && w.profile.writesIdleMarks {
		const idleMarkDelay = 100 * millisecond
		w.scheduleInGeneration(idleMarkDelay, l.n, l.writeIdleMark)
	}
}

// reportMaybeLate reports a durable batch to the replica. It sometimes delays the report while the
// disk continues to write, but it never reorders Saves. It returns false if the server has crashed.
func (l *logWriter) reportMaybeLate(batch []pendingSave) bool {
	w := l.n.w
	alreadyDelayed := len(l.durable) > 0
	l.durable = append(l.durable, batch...)
	if alreadyDelayed {
		return true // The delayed report will include this batch.
	}
	if w.rand.perMille(w.profile.rare.lateSync) {
		w.marks.hit(markLateSyncReport)
		w.scheduleInGeneration(w.rand.between(1, maxLate), l.n, func() { l.report() })
		return true
	}
	return l.report()
}

// report reports each durable Save to the replica. It returns false if the server has crashed.
func (l *logWriter) report() bool {
	for len(l.durable) > 0 {
		p := l.durable[0]
		l.durable = l.durable[1:]
		up := l.n.handleInput(func() { p.done(nil) })
		if !up {
			return false
		}
	}
	return true
}

// writeIdleMark appends an idle mark to the WAL, unless another write has begun. The idle mark tells
// recovery that the frame before it was synced.
func (l *logWriter) writeIdleMark() {
	if l.busy {
		return
	}
	err := l.n.dir.Log().MarkIdle()
	if err != nil {
		// An idle mark belongs to no Save, so no callback can pass the error to the replica, as in
		// reportDiskError. The simulator ends the process itself.
		l.n.w.checker.checkWALError(l.n, err)
		l.n.process.diskError = err
		l.n.finishStep()
	}
}

// reportDiskError passes the error of the current batch to the replica, and checks that the process
// then ends. It must end, because the contents of the disk are unknown after a failed sync.
func (l *logWriter) reportDiskError(err error) {
	l.n.w.checker.checkWALError(l.n, err)
	l.n.w.marks.hit(markDiskFailed)
	oldest := l.batch[0]
	l.n.handleInput(func() { oldest.done(err) })
	if l.n.up {
		fail(diskFailureEndsProcess, "%v goes on after %v", l.n, err)
	}
}

// diskLatency draws how long the next sync takes. A disk can be slow in three ways: throughout the
// fault phase, for a while (see world.slowDownDisk), or because the run has slow hardware.
func (n *node) diskLatency() int64 {
	p := &n.w.profile
	mean := p.diskMean
	const slowDiskFactor = 10
	hasSlowDisk := n.number() == p.slowDiskServer
	if hasSlowDisk {
		mean *= slowDiskFactor
	}
	if n.w.now < n.slowUntil {
		mean = max(mean, p.slowSyncMean)
	}
	latency := p.diskMin + n.w.rand.exponential(mean)
	hasFastHardware := n.place < p.fastDisks // The first fastDisks servers have fast hardware.
	if hasFastHardware {
		return latency
	}
	return max(latency, p.syncTime)
}
