package sim

import (
	"errors"
	"io"
	"slices"
	"syscall"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/replica"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file starts a server's process. The process recovers its state from the disk with the real
// WAL, and then creates a replica. A start may fail, but only if an injected fault explains why.

// start starts the server's process: it recovers the state from the disk and creates a replica.
// If recovery fails, the server stays down.
func (n *node) start() {
	w := n.w
	n.generation++
	n.store = kvstore.New()
	restored, ok := n.recover()
	if !ok {
		return
	}
	if w.stage != nil && restored.Snapshot.Index == 0 {
		// A script's logs may lack the first configuration (see StageOptions.BareLogs).
		restored.Snapshot.Configuration = w.stage.founders
	}
	n.chooseVersion(restored)
	n.resetProcess(restored)
	n.replica = replica.New(replica.Config{
		Raft:             n.raftConfig(),
		Disk:             n.logWriter,
		Snapshots:        n.snapshots,
		SnapshotBytes:    n.snapshotBytes,
		Transport:        &transport{n: n},
		StateMachine:     &stateMachine{n: n},
		ReadTimeoutTicks: w.profile.readTimeoutTicks,
		Failed:           func(err error) { n.process.diskError = err },
	}, restored)
	w.checker.trackStart(n)
	w.recorder.write("start %v", n)
	w.traceEvent("STARTS", n)
	if w.isScripted() {
		durable := &n.diskModel.durable
		w.stage.report(Started, n, "STARTS with term %d and the log up to %d", durable.term, durable.last())
		return
	}
	n.scheduleTick(w.rand.between(1, n.tickPeriod))
}

// resetProcess clears what the previous process left in n, and marks the server as running.
func (n *node) resetProcess(restored raft.Restored) {
	n.up = true
	n.pausedUntil = 0
	n.batchUntil = 0
	n.logWriter = &logWriter{n: n}
	n.snapshots = newSnapshotWorker(n)
	n.process = processState{loadedIndex: restored.Snapshot.Index}
}

// raftConfig returns the core's configuration. Each start of each server gets its own random stream.
func (n *node) raftConfig() raft.Config {
	cfg := n.w.profile.raft
	cfg.ID = n.id
	stream := serverStreams + uint64(n.place)<<32 + n.generation // The shift keeps the servers apart.
	cfg.Rand = timeoutSource{n.w, newRandomStream(n.w.options.Seed, stream)}
	cfg.Tracer = n.onTransition
	return cfg
}

// timeoutSource is the random source from which the core draws its election timeouts. Under a script,
// the core gets the longest timeout, unless the script asks for random timeouts.
type timeoutSource struct {
	w *world
	randomStream
}

// IntN returns a number in [0, n).
func (t timeoutSource) IntN(n int) int {
	if t.w.isScripted() && !t.w.stage.randomTimeouts {
		return n - 1
	}
	return t.randomStream.IntN(n)
}

// recover opens the WAL and loads the snapshot, as a starting process does. It sometimes injects a
// power cut or a read error. It returns false if the server crashes or fails to start. A server that
// crashes here does so even if recovery ends before the power cut is due.
func (n *node) recover() (restored raft.Restored, ok bool) {
	// A power cut hits one of the first few writes, and a read error hits one of the first few reads.
	const earlyWrites, earlyReads = 6, 12
	w := n.w
	crashes := !w.faultsEnded && w.rand.perMille(w.profile.recoveryCrashShare)
	if crashes {
		n.disk.CutPower(1 + w.rand.IntN(earlyWrites))
	}
	filesBefore := n.fingerprint()
	if !w.faultsEnded && w.rand.perMille(w.profile.readErrorShare) {
		n.disk.FailLater(simdisk.OpRead, w.rand.IntN(earlyReads), errDisk)
	}

	dir, err := n.openWAL()
	if err == nil {
		filesBefore = n.fingerprint() // Opening the WAL may have repaired a torn frame.
		restored = dir.Log().Restored()
		w.checker.trackRestored(n, restored)
		err = n.loadSnapshot(dir, restored)
		if dir.Repaired() != nil {
			w.marks.hit(markTornFrame)
		}
	}
	n.disk.FailNext(simdisk.OpRead, nil) // A read error that has not struck must not strike later.

	switch {
	case crashes:
		w.marks.hit(markCrashInRecovery)
		w.traceEvent("CRASHES DURING RECOVERY", n)
		n.crashDisk()
		w.scheduleInGeneration(w.rand.between(1, 50)*millisecond, n, n.start)
		return restored, false
	case err != nil:
		n.onStartError(err, filesBefore)
		return restored, false
	}
	n.onRecovered()
	n.dir = dir
	return restored, true
}

// loadSnapshot restores the state machine from the snapshot, if there is a snapshot.
func (n *node) loadSnapshot(dir *wal.Dir, restored raft.Restored) error {
	if restored.Snapshot.Index == 0 {
		return nil
	}
	n.w.marks.hit(markRestartFromSnapshot)
	return dir.Snapshots().Load(restored.Snapshot, func(state io.Reader) error {
		install, err := n.store.Restore(state)
		if err == nil {
			install()
		}
		return err
	})
}

// onStartError handles an error during recovery, and fails the run unless an injected fault explains
// the error. filesBefore is the fingerprint of the files before the call that failed.
func (n *node) onStartError(err error, filesBefore uint64) {
	var found *wal.CorruptError
	w := n.w
	switch {
	case errors.As(err, &found) && n.corruptedFiles != nil:
		n.onCorruptionFound(found, filesBefore)
	case errors.Is(err, errDisk):
		w.marks.hit(markReadError)
		n.startLater()
	case errors.Is(err, syscall.ENOSPC) && n.disk.Full != simdisk.HasRoom:
		w.marks.hit(markNoRoomToStart)
		n.startLater()
	default:
		fail(restoresDurableState, "%v does not start from what its disk holds: %v", n, err)
	}
}

// startLater ends a process that failed to start, and schedules another attempt.
func (n *node) startLater() {
	n.disk.Crash(simdisk.KillProcess)
	n.scheduleRestart()
}

// onCorruptionFound handles a server that has detected corruption. It checks that the server reports
// an offset in a corrupted file, and that the server has not modified any file.
func (n *node) onCorruptionFound(found *wal.CorruptError, filesBefore uint64) {
	data, err := n.disk.ReadFile(found.File)
	rightFile := err == nil && slices.Contains(n.corruptedFiles, found.File)
	offsetInFile := found.Offset >= 0 && found.Offset <= int64(len(data))
	if !rightFile || !offsetInFile {
		fail(corruptionReported, "%v reports %v; the damage is in %v", n, found, n.corruptedFiles)
	}
	if filesBefore != n.fingerprint() {
		fail(corruptionReported, "%v reports %v, and has changed its files", n, found)
	}
	n.w.marks.hit(markCorruptionDetected)
	n.w.hashEvent("REFUSES TO START", n, uint64(found.Offset))
	n.w.printf("%v REFUSES TO START: corruption at offset %d", n, found.Offset)
	n.disk.Crash(simdisk.KillProcess)
	n.setUnrecoverable()
}

// fingerprint hashes all files of a corrupted disk, so that onCorruptionFound can tell whether a
// failed start has changed them. It returns 0 for a healthy disk.
func (n *node) fingerprint() uint64 {
	if n.corruptedFiles == nil {
		return 0
	}
	var all []byte
	for _, name := range n.disk.Files() {
		data, _ := n.readUsed(name)
		all = append(all, name...)
		all = append(all, data...)
	}
	return checksum(all)
}

// onRecovered records that recovery succeeded, which means that any corruption was harmless.
func (n *node) onRecovered() {
	if n.corruptedFiles != nil {
		n.w.marks.hit(markHarmlessCorruption)
	}
	n.corruptedFiles = nil
}

func (n *node) openWAL() (*wal.Dir, error) {
	options := wal.Options{Node: n.name, SegmentBytes: n.w.profile.segmentBytes, Random: n.w.rand}
	return wal.Open(n.disk, dataDir, options)
}

// format writes a Save to the disk of a server that has not started yet. It ends with a power cut,
// so the first start finds only what the WAL has synced.
func (n *node) format(first raft.Save) {
	dir, err := n.openWAL()
	if err == nil {
		err = dir.Log().Save(first)
	}
	if err != nil {
		fail(restoresDurableState, "%v cannot begin on an empty disk: %v", n, err)
	}
	n.w.checker.trackDurableSave(n, first)
	n.disk.Crash(simdisk.LoseUnsynced)
}

// dataDir is the directory in which a server keeps its WAL and its snapshots.
const dataDir = "data"
