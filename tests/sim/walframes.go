package sim

import (
	"encoding/binary"
	"hash/crc32"
	"path"
	"slices"
	"strings"
)

// This file finds the frames in the WAL on a simulated disk, so that corruption.go can choose which
// bytes to damage. The WAL is a series of segment files. A segment has a header, followed by frames.
// A frame has a header and a payload. The payload holds either Saves, which are the core's requests to
// make state durable, or an idle mark, which proves that the frame before it was synced.

// These constants repeat the layout of a WAL segment from package raft/wal.
const (
	segmentHeaderBytes = 512
	segmentSaltAt      = 32 // offset of the salt in a segment header
	segmentSaltBytes   = 8
	frameHeaderBytes   = 24
	payloadCRCAt       = 4  // offset of the payload's checksum in a frame header
	headerCRCAt        = 20 // offset of the header's own checksum
	frameOfSaves       = 1  // first payload byte of a frame that holds Saves
)

// castagnoli is the table for CRC-32C, which the WAL uses for its checksums.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// extent is the range of bytes [from, to) in a file.
type extent struct {
	file     string
	from, to int64
}

func (e extent) overlaps(o extent) bool { return e.file == o.file && e.from < o.to && o.from < e.to }

// unprovedFrames returns the frames at the end of the WAL that corruption could make look like a
// torn write: the newest frame of Saves, and the last idle mark after it, if there is one. Only the
// newest segment matters, because its header proves that the older segments were synced.
func (n *node) unprovedFrames() (unproved []extent) {
	names := n.logFiles()
	if len(names) == 0 {
		return nil
	}
	name := names[len(names)-1]
	data, _ := n.readUsed(name)
	for _, f := range framesIn(name, data) {
		if frameHoldsSaves(data, f) {
			unproved = nil // The frame f proves that all earlier frames were synced.
		}
		if len(unproved) > 1 {
			unproved = unproved[:1] // The frame f is an idle mark, and replaces the previous idle mark.
		}
		unproved = append(unproved, f)
	}
	return unproved
}

// framesIn lists the frames of a segment, up to the first invalid frame header.
func framesIn(name string, segment []byte) (frames []extent) {
	if len(segment) < segmentHeaderBytes {
		return nil
	}
	salt := saltOf(segment)
	at := segmentHeaderBytes
	for at+frameHeaderBytes < len(segment) {
		header := segment[at : at+frameHeaderBytes]
		// The header begins with the payload's length. The cap keeps garbage from overflowing a 32-bit int.
		length := min(binary.LittleEndian.Uint32(header), uint32(len(segment)))
		end := at + frameHeaderBytes + int(length)
		storedCRC := binary.LittleEndian.Uint32(header[headerCRCAt:])
		actualCRC := crc32.Update(salt, castagnoli, header[:headerCRCAt])
		if length == 0 || end > len(segment) || actualCRC != storedCRC {
			break
		}
		frames = append(frames, extent{name, int64(at), int64(end)})
		at = end
	}
	return frames
}

// frameHoldsSaves reports whether a frame of the segment holds Saves, rather than an idle mark.
func frameHoldsSaves(segment []byte, frame extent) bool {
	return segment[frame.from+frameHeaderBytes] == frameOfSaves
}

// updateFrameChecksums makes a frame valid again after its payload has changed.
func updateFrameChecksums(frame []byte, salt uint32) {
	payloadCRC := crc32.Update(salt, castagnoli, frame[frameHeaderBytes:])
	binary.LittleEndian.PutUint32(frame[payloadCRCAt:], payloadCRC)
	headerCRC := crc32.Update(salt, castagnoli, frame[:headerCRCAt])
	binary.LittleEndian.PutUint32(frame[headerCRCAt:], headerCRC)
}

// saltOf returns the initial value of all checksums in a segment.
func saltOf(segment []byte) uint32 {
	return crc32.Checksum(segment[segmentSaltAt:segmentSaltAt+segmentSaltBytes], castagnoli)
}

// logFiles returns the names of the server's WAL segments, oldest first.
func (n *node) logFiles() []string { return n.filesIn("wal", ".wal") }

func (n *node) snapshotFiles() []string { return n.filesIn("snapshots", ".snapshot") }

func (n *node) filesIn(dir, suffix string) []string {
	return slices.DeleteFunc(n.disk.Files(), func(name string) bool {
		return path.Dir(name) != path.Join(dataDir, dir) || !strings.HasSuffix(name, suffix)
	})
}

// readUsed returns the contents of a file, and their length without the trailing zeros. The WAL
// allocates a whole segment in advance, so a segment's unused part is zero.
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
