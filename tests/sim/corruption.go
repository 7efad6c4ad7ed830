package sim

import (
	"slices"

	"dbdb/tests/simdisk"
)

// This file corrupts the files of servers that are down.
//
// Bits flip, synced writes are lost, writes land in the wrong place, and two copies of a WAL get
// mixed. When the server starts again, it must either recover exactly the right state, or fail to
// start and report the corrupt file and offset. A server cannot do better on its own (Alagappan
// et al., Protocol-Aware Recovery, FAST '18). startup.go checks that outcome, and the operator
// replaces a server that fails to start.
//
// The WAL consists of frames. A frame holds either Saves or an idle mark, which proves that the frame
// before it was synced (see walframes.go).

// corrupt corrupts the disk of a random server. If the server is running, it crashes first.
func (w *world) corrupt() {
	n := w.anyNode()
	if !w.mayCorrupt(n) {
		return
	}
	if n.up {
		n.crash(crashAnytime)
	}
	// Decide first whether the unsynced writes survive. Otherwise a later power cut could remove
	// the frames that prove that the corrupted data had been synced.
	n.disk.Crash(w.rand.drawFrom(simdisk.LoseUnsynced, simdisk.KeepAll))
	files := w.corruptFiles(n)
	if len(files) > 0 {
		w.corruptedDisks++
		n.corruptedFiles = files
	}
}

// mayCorrupt reports whether the cluster can afford to lose n's disk. Fewer than half of the voters
// may lose their disks. Then a majority remains, and every committed entry survives on at least
// one server. To keep that true, the operator removes no healthy server in runs with corruption.
func (w *world) mayCorrupt(n *node) bool {
	confs := w.checker.configurations
	if len(confs) == 0 || w.corruptedDisks >= w.profile.maxCorrupted {
		return false
	}
	newest := newestConfiguration(confs)
	corruptedVoters := 0
	for _, other := range w.nodes {
		if other.corruptedFiles != nil && newest.IsVoter(other.id) {
			corruptedVoters++
		}
	}
	isHealthyVoter := n.corruptedFiles == nil && !n.wiped && n.wanted && newest.IsVoter(n.id)
	largestMinority := (newest.Voters()+1)/2 - 1
	return isHealthyVoter && newest.Voters() >= 3 && corruptedVoters < largestMinority
}

// corruptFiles corrupts some bytes of n's WAL or snapshots. It returns the names of the files that
// it changed, or nil if it found no suitable place.
//
// It spares the end of the WAL, where recovery cannot tell corruption from a torn write that was
// never acknowledged. A bit may flip in the newest frame of Saves only if an idle mark follows that
// frame. Larger corruptions always spare both the frame and the idle mark.
func (w *world) corruptFiles(n *node) []string {
	const mixedCopiesOneIn, onlySnapshotsOneIn = 4, 3
	spared := n.unprovedFrames()
	if len(n.logFiles()) > 0 && w.rand.oneIn(mixedCopiesOneIn) {
		return w.mixCopies(n, spared)
	}
	snapshots := n.snapshotFiles()
	names := append(n.logFiles(), snapshots...)
	if len(snapshots) > 0 && w.rand.oneIn(onlySnapshotsOneIn) {
		names = snapshots
	}
	if len(names) == 0 {
		return nil
	}
	name := w.rand.drawFrom(names...)
	_, used := n.readUsed(name)
	if used == 0 {
		return nil // The file was still being created.
	}
	const bitFlip, lostWrite, misdirectedWrite = 0, 1, 2
	switch w.rand.drawFrom(bitFlip, lostWrite, misdirectedWrite) {
	case bitFlip:
		return w.flipBit(n, name, spared)
	case lostWrite:
		return w.loseSectors(n, name, spared)
	default:
		return w.misdirect(n, name, names, spared)
	}
}

// flipBit flips a random bit in the used part of a file, which ends before its trailing zeros.
func (w *world) flipBit(n *node, name string, spared []extent) []string {
	_, used := n.readUsed(name)
	at := w.rand.Int64N(used)
	flipped := extent{name, at, at + 1}
	// If an idle mark follows the newest frame, both are in spared, and yet a bit may flip in either.
	lacksIdleMark := len(spared) == 1
	if lacksIdleMark && slices.ContainsFunc(spared, flipped.overlaps) {
		return nil
	}
	w.marks.hit(markFlip)
	n.disk.Corrupt(name, at, w.rand.bitMask())
	w.hashEvent("BAD DISK: a bit flips", n, uint64(at))
	w.printf("%v BAD DISK: a bit flips at offset %d", n, at)
	return []string{name}
}

// drawSectors draws one to four consecutive sectors that begin in the used part of a file. It returns
// their extent and their contents, and false if they overlap a spared extent.
func (w *world) drawSectors(n *node, name string, spared []extent) (e extent, data []byte, ok bool) {
	data, used := n.readUsed(name)
	firstSector := w.rand.Int64N(used) / simdisk.SectorBytes
	from := firstSector * simdisk.SectorBytes
	length := simdisk.SectorBytes * w.rand.between(1, 4)
	e = extent{name, from, min(int64(len(data)), from+length)}
	return e, data[e.from:e.to], !slices.ContainsFunc(spared, e.overlaps)
}

// loseSectors zeroes a few sectors, as if a synced write had never reached the disk.
func (w *world) loseSectors(n *node, name string, spared []extent) []string {
	e, _, ok := w.drawSectors(n, name, spared)
	if !ok {
		return nil
	}
	w.marks.hit(markLostWrite)
	n.disk.Overwrite(e.file, e.from, make([]byte, e.to-e.from))
	w.traceEvent("BAD DISK: it loses synced sectors", n, uint64(e.from), uint64(e.to))
	return []string{name}
}

// misdirect copies a few sectors to the wrong place, in the same file or in another file. Half of
// the time it also zeroes the original sectors, as if the write had never reached them.
func (w *world) misdirect(n *node, name string, names []string, spared []extent) []string {
	src, data, ok := w.drawSectors(n, name, spared)
	target := w.rand.drawFrom(names...)
	_, used := n.readUsed(target)
	if used == 0 || !ok {
		return nil
	}
	dst, _, ok := w.drawSectors(n, target, append(spared, src))
	if !ok {
		return nil
	}
	w.marks.hit(markMisdirected)
	dst.to = min(dst.to, dst.from+int64(len(data)))
	n.disk.Overwrite(dst.file, dst.from, data[:dst.to-dst.from])
	w.traceEvent("BAD DISK: it writes sectors to another place", n, uint64(dst.from), uint64(dst.to))
	keepsOriginal := w.rand.oneIn(2)
	if keepsOriginal {
		return []string{dst.file}
	}
	n.disk.Overwrite(src.file, src.from, make([]byte, src.to-src.from))
	return []string{dst.file, name}
}

// mixCopies replaces a frame with a valid frame that holds a different command of the same size.
// A backup or a mirror can do this by mixing two copies of a WAL that have diverged. Only the next
// frame reveals the swap, because it contains the checksum of the original frame's header.
func (w *world) mixCopies(n *node, spared []extent) []string {
	name := w.rand.drawFrom(n.logFiles()...)
	data, _ := n.readUsed(name)
	var frames []extent // The last byte of each of these frames can be changed.
	for _, f := range framesIn(name, data) {
		// A final zero may be an entry count or a length, rather than a byte of an entry's data.
		endsInEntry := frameHoldsSaves(data, f) && data[f.to-1] != 0
		if endsInEntry && !slices.ContainsFunc(spared, f.overlaps) {
			frames = append(frames, f)
		}
	}
	if len(frames) == 0 {
		return nil
	}
	f := w.rand.drawFrom(frames...)
	frame := slices.Clone(data[f.from:f.to])
	frame[len(frame)-1] ^= 1
	updateFrameChecksums(frame, saltOf(data))
	w.marks.hit(markCopiesMixed)
	n.disk.Overwrite(name, f.from, frame)
	w.traceEvent("BAD DISK: a frame is from another copy of the log", n, uint64(f.from), uint64(f.to))
	return []string{name}
}

// setUnrecoverable keeps the server down for good, and has the operator replace it.
func (n *node) setUnrecoverable() {
	n.generation++ // This cancels any scheduled restart.
	n.unrecoverable = true
	n.wanted = false
	n.toBeReplaced = true
	n.w.beginReconciling()
}
