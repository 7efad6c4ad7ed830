package wal

import (
	"encoding/binary"
	"hash/crc32"
	"path"

	"dbdb/raft"
)

// What tests need in order to make files that no Log would write.

const (
	HeaderBytes      = headerBytes
	FrameHeaderBytes = frameHeaderBytes
	MarkerBytes      = markerBytes
	KindSaves        = kindSaves
)

// Offsets in the header of a segment; a snapshot has its format at the same place.
const (
	AtFormat        = atFormat
	AtFrameNumber   = atFrameNumber
	AtLastIndex     = atLastIndex
	AtLastTerm      = atLastTerm
	AtTerm          = atTerm
	AtSnapshotIndex = atSnapshotIndex
	AtSnapshotTerm  = atSnapshotTerm
	AtVoteBytes     = atVoteBytes
	AtVote          = atVote
)

// SetHeader writes a number into the header of a file, and its checksum.
func SetHeader(file []byte, at int, v uint64) {
	binary.LittleEndian.PutUint64(file[at:], v)
	sealHeader(file[:headerBytes])
}

// SegmentName returns the path of a segment in a data directory.
func SegmentName(dir string, sequence uint64) string {
	return path.Join(dir, walDir, segmentName(sequence))
}

// SegmentWith returns the first segment of instance with correctly sealed frames
// of the given payloads, then raw bytes.
func SegmentWith(instance string, size int, raw []byte, payloads ...[]byte) []byte {
	h := segmentHeader{sequence: 1, size: int64(size), salt: [8]byte{1, 2, 3}, instance: instance}
	b, before := h.encode(), frameID{}
	seed := newSegment("", h).seed
	for _, p := range payloads {
		frame := append(make([]byte, frameHeaderBytes), p...)
		before = sealFrame(frame, seed, before)
		b = append(b, frame...)
	}
	b = append(b, raw...)
	return append(b, make([]byte, max(0, size-len(b)))...)[:size]
}

// PayloadOf encodes Saves as the payload of a frame. Their snapshots do not empty the log.
func PayloadOf(saves ...raft.Save) []byte {
	b := []byte{kindSaves, byte(len(saves))}
	for _, s := range saves {
		b = appendRecord(b, record{Save: s})
	}
	return b
}

// NoSync returns a Write that pretends that its frame was synced, for making
// large logs quickly.
func NoSync(l *Log) func(...raft.Save) error {
	return func(saves ...raft.Save) error {
		err := l.Write(saves...)
		l.unsynced = false
		return err
	}
}

// InspectFS is Inspect on any file system.
var InspectFS = inspect

// Terms counts the terms that a log remembers.
func Terms(l *Log) int { return len(l.state.termStarts) }

// SnapshotOf returns a correctly sealed snapshot file of any numbers and blocks, the first of
// which should be a configuration, that claims a length of the state.
func SnapshotOf(total int, m raft.Snapshot, blocks ...[]byte) []byte {
	b := encodeHeader(snapshotMagic, snapshotFormat, snapshotFields(&m))
	crc := binary.LittleEndian.Uint32(b[atHeaderCRC:])
	for _, block := range blocks {
		block = append(make([]byte, blockHeaderBytes), block...)
		crc = sealBlock(block, uint32(len(block)-blockHeaderBytes), crc)
		b = append(b, block...)
	}
	end := binary.LittleEndian.AppendUint64(make([]byte, blockHeaderBytes), uint64(total))
	sealBlock(end, 0, crc)
	return append(b, end...)
}

// Reseal repairs segments that follow each other, the first of which has the given number:
// numbers, sizes, frame IDs and checksums then fit their bytes.
func Reseal(first uint64, segments ...[]byte) {
	var lastBeforeRoll, newest frameID
	for k, b := range segments {
		if len(b) < headerBytes {
			return
		}
		if k == 0 && first > 1 {
			lastBeforeRoll.number = binary.LittleEndian.Uint64(b[atFrameNumber:])
			newest.number = lastBeforeRoll.number + 1
		}
		binary.LittleEndian.PutUint64(b[atSequence:], first+uint64(k))
		binary.LittleEndian.PutUint64(b[atSize:], uint64(len(b)))
		binary.LittleEndian.PutUint64(b[atFrameNumber:], lastBeforeRoll.number)
		binary.LittleEndian.PutUint32(b[atFrameCRC:], lastBeforeRoll.crc)
		sealHeader(b[:headerBytes])
		lastBeforeRoll = newest
		seed := crc32.Checksum(b[atSalt:atSalt+8], castagnoli)
		for rest := b[headerBytes:]; len(rest) > frameHeaderBytes; {
			length := uint64(binary.LittleEndian.Uint32(rest))
			if length == 0 || length > uint64(len(rest)-frameHeaderBytes) {
				break
			}
			frame := rest[:frameHeaderBytes+length]
			newest = sealFrame(frame, seed, newest)
			if frame[frameHeaderBytes] != kindContinued {
				lastBeforeRoll = newest
			}
			rest = rest[len(frame):]
		}
	}
}
