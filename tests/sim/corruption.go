package sim

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"path"
	"slices"
	"strings"
	"syscall"

	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file corrupts the files of servers that are down.
//
// Bits flip, synced writes are lost, writes land in the wrong place, and two copies of a WAL get
// mixed. When the server starts again, it must either recover exactly the right state, or fail to
// start and report the corrupt file and offset. A server cannot do better on its own (Alagappan
// et al., Protocol-Aware Recovery, FAST '18). The operator replaces a server that fails to start.

// corrupt corrupts the disk of a random server. If the server is running, it crashes first.
func (w *world) corrupt() {
	n := w.anyNode()
	if w.corruptedDisks >= w.profile.maxCorrupted || !w.mayCorrupt(n) {
		return
	}
	if n.up {
		n.crash(crashAnytime)
	}
	// Decide now whether the unsynced writes survive. Otherwise a later power cut could remove
	// the frames that prove that the corrupted data had been synced.
	n.disk.Crash(drawFrom(w.rand, simdisk.LoseUnsynced, simdisk.KeepAll))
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
	confs := w.check.configurations
	if len(confs) == 0 {
		return false
	}
	c := confs[len(confs)-1]
	corruptedVoters := 0
	for _, o := range w.nodes {
		if o.corruptedFiles != nil && c.IsVoter(o.id) {
			corruptedVoters++
		}
	}
	isHealthyVoter := n.corruptedFiles == nil && !n.wiped && n.wanted && c.IsVoter(n.id)
	largestMinority := (c.Voters()+1)/2 - 1
	return isHealthyVoter && c.Voters() >= 3 && corruptedVoters < largestMinority
}

// corruptFiles corrupts some bytes of n's WAL or snapshots. It returns the names of the files that
// it changed, or nil if it found no suitable place.
//
// It spares the end of the WAL, where recovery cannot tell corruption from a torn write that was
// never acknowledged. A bit may flip in the newest frame of Saves only if an idle mark follows that
// frame. Larger corruptions always spare both the frame and the mark.
func (w *world) corruptFiles(n *node) []string {
	spared := n.unprovedFrames()
	if len(n.logFiles()) > 0 && w.rand.oneIn(4) {
		return w.mixCopies(n, spared)
	}
	names := append(n.logFiles(), n.snapshotFiles()...)
	if snapshots := n.snapshotFiles(); len(snapshots) > 0 && w.rand.oneIn(3) {
		names = snapshots
	}
	if len(names) == 0 {
		return nil
	}
	name := drawFrom(w.rand, names...)
	if _, used := n.readUsed(name); used == 0 {
		return nil // The file was still being created.
	}
	switch w.rand.IntN(3) {
	case 0:
		return w.flipBit(n, name, spared)
	case 1:
		return w.loseSectors(n, name, spared)
	default:
		return w.misdirect(n, name, names, spared)
	}
}

// readUsed returns the contents of a file, and their length without the trailing zeros.
func (n *node) readUsed(name string) (data []byte, used int64) {
	data, err := n.disk.ReadFile(name)
	if err != nil {
		panic(err)
	}
	used = int64(len(data))
	for used > 0 && data[used-1] == 0 {
		used--
	}
	return data, used
}

// flipBit flips a random bit in the used part of a file.
func (w *world) flipBit(n *node, name string, spared []extent) []string {
	_, used := n.readUsed(name)
	at := w.rand.Int64N(used)
	flipped := extent{name, at, at + 1}
	if len(spared) == 1 && flipped.overlaps(spared[0]) {
		return nil
	}
	w.marks.hit(markFlip)
	n.disk.Corrupt(name, at, byte(1<<w.rand.IntN(8)))
	w.hashEvent("BAD DISK: a bit flips", n, uint64(at))
	w.printf("%v BAD DISK: a bit flips at offset %d", n, at)
	return []string{name}
}

// drawSectors draws one to four consecutive sectors that begin in the used part of a file. It
// returns ok == false if they overlap a spared extent.
func (w *world) drawSectors(n *node, name string, spared []extent) (e extent, data []byte, ok bool) {
	data, used := n.readUsed(name)
	from := w.rand.Int64N(used) / simdisk.SectorBytes * simdisk.SectorBytes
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
	target := drawFrom(w.rand, names...)
	if _, used := n.readUsed(target); used == 0 || !ok {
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
	if w.rand.oneIn(2) {
		return []string{dst.file}
	}
	n.disk.Overwrite(src.file, src.from, make([]byte, src.to-src.from))
	return []string{dst.file, name}
}

// mixCopies replaces a frame with a valid frame that holds a different command of the same size.
// A backup or a mirror can do this by mixing two copies of a WAL that have diverged. Only the next
// frame reveals the swap, because it contains the checksum of the original frame's header.
func (w *world) mixCopies(n *node, spared []extent) []string {
	names := n.logFiles()
	name := drawFrom(w.rand, names...)
	data, _ := n.readUsed(name)
	frames := slices.DeleteFunc(framesIn(name, data), func(f extent) bool {
		holdsSaves := data[f.from+frameHeaderBytes] == frameOfSaves
		// A final zero may be an entry count or a length, rather than a byte of an entry's data.
		endsInEntry := data[f.to-1] != 0
		return slices.ContainsFunc(spared, f.overlaps) || !holdsSaves || !endsInEntry
	})
	if len(frames) == 0 {
		return nil
	}
	f := drawFrom(w.rand, frames...)
	frame := slices.Clone(data[f.from:f.to])
	frame[len(frame)-1] ^= 1
	salt := saltOf(data)
	payloadCRC := crc32.Update(salt, castagnoli, frame[frameHeaderBytes:])
	binary.LittleEndian.PutUint32(frame[payloadCRCAt:], payloadCRC)
	headerCRC := crc32.Update(salt, castagnoli, frame[:headerCRCAt])
	binary.LittleEndian.PutUint32(frame[headerCRCAt:], headerCRC)
	w.marks.hit(markCopiesMixed)
	n.disk.Overwrite(name, f.from, frame)
	w.traceEvent("BAD DISK: a frame is from another copy of the log", n, uint64(f.from), uint64(f.to))
	return []string{name}
}

// onStartError handles an error during recovery, and fails the run unless an injected fault explains
// the error. The argument before is the fingerprint of the files before the failed step.
func (n *node) onStartError(err error, before uint64) {
	var found *wal.CorruptError
	w := n.w
	switch {
	case errors.As(err, &found) && n.corruptedFiles != nil:
		n.onCorruptionFound(found, before)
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
func (n *node) onCorruptionFound(found *wal.CorruptError, before uint64) {
	data, err := n.disk.ReadFile(found.File)
	rightFile := err == nil && slices.Contains(n.corruptedFiles, found.File)
	offsetInFile := found.Offset >= 0 && found.Offset <= int64(len(data))
	if !rightFile || !offsetInFile {
		fail(corruptionReported, "%v reports %v; the damage is in %v", n, found, n.corruptedFiles)
	}
	if before != n.fingerprint() {
		fail(corruptionReported, "%v reports %v, and has changed its files", n, found)
	}
	n.w.marks.hit(markCorruptionDetected)
	n.w.hashEvent("REFUSES TO START", n, uint64(found.Offset))
	n.w.printf("%v REFUSES TO START: corruption at offset %d", n, found.Offset)
	n.disk.Crash(simdisk.KillProcess)
	n.markUnrecoverable()
}

// markUnrecoverable keeps the server down for good, and has the operator replace it.
func (n *node) markUnrecoverable() {
	n.generation++ // cancels any scheduled restart
	n.unrecoverable = true
	n.wanted = false
	n.toBeReplaced = true
	n.w.beginReconciling()
}

// fingerprint hashes all files of a corrupted disk. It returns 0 for a healthy disk.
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

// extent is the range of bytes [from, to) in a file.
type extent struct {
	file     string
	from, to int64
}

func (e extent) overlaps(o extent) bool { return e.file == o.file && e.from < o.to && o.from < e.to }

// These constants repeat the layout of a WAL segment from package raft/wal.
const (
	segmentHeaderBytes = 512
	segmentSaltAt      = 32
	frameHeaderBytes   = 24
	payloadCRCAt       = 4  // offset of the payload's checksum in a frame header
	headerCRCAt        = 20 // offset of the header's own checksum
	frameOfSaves       = 1  // first payload byte of a frame that holds Saves
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// saltOf returns the initial value of all checksums in a segment.
func saltOf(segment []byte) uint32 {
	return crc32.Checksum(segment[segmentSaltAt:segmentSaltAt+8], castagnoli)
}

func (n *node) logFiles() []string { return n.filesIn("wal", ".wal") }

func (n *node) snapshotFiles() []string { return n.filesIn("snapshots", ".snapshot") }

func (n *node) filesIn(dir, suffix string) []string {
	return slices.DeleteFunc(n.disk.Files(), func(name string) bool {
		return path.Dir(name) != path.Join(dataDir, dir) || !strings.HasSuffix(name, suffix)
	})
}

// unprovedFrames returns the frames at the end of the WAL that corruption could make look like a
// torn write: the newest frame of Saves, and the last mark after it, if there is a mark. Only the
// newest segment matters, because its header proves that the older segments were synced.
func (n *node) unprovedFrames() (unproved []extent) {
	names := n.logFiles()
	if len(names) == 0 {
		return nil
	}
	name := names[len(names)-1]
	data, _ := n.readUsed(name)
	for _, f := range framesIn(name, data) {
		if data[f.from+frameHeaderBytes] == frameOfSaves {
			unproved = nil
		}
		if len(unproved) > 1 {
			unproved = unproved[:1] // f replaces the previous mark
		}
		unproved = append(unproved, f)
	}
	return unproved
}

// framesIn lists the frames of a segment, up to the first invalid frame header.
func framesIn(name string, b []byte) (frames []extent) {
	if len(b) < segmentHeaderBytes {
		return nil
	}
	salt := saltOf(b)
	for at := segmentHeaderBytes; at+frameHeaderBytes < len(b); {
		head := b[at : at+frameHeaderBytes]
		length := int(min(binary.LittleEndian.Uint32(head), uint32(len(b)))) // garbage could overflow a 32-bit int
		end := at + frameHeaderBytes + length
		storedCRC := binary.LittleEndian.Uint32(head[headerCRCAt:])
		if length == 0 || end > len(b) || crc32.Update(salt, castagnoli, head[:headerCRCAt]) != storedCRC {
			break
		}
		frames = append(frames, extent{name, int64(at), int64(end)})
		at = end
	}
	return frames
}
