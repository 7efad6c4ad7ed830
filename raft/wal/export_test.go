package wal

import (
	"encoding/binary"
	"hash/crc32"
	"path"

	"dbdb/raft"
)

// This file exports internals to package wal_test. Most of them let a test build files that have correct checksums,
// but that a Log would never write. To seal a header, a frame or a block is to fill in its checksums.

// These constants describe the format of segments and snapshot files.
const (
	HeaderBytes       = headerBytes
	FrameHeaderBytes  = frameHeaderBytes
	ControlFrameBytes = controlFrameBytes
	KindSaves         = kindSaves
	KindIdle          = kindIdle
	BlockHeaderBytes  = blockHeaderBytes
	MaxBlockBytes     = maxBlockBytes
	TrailerBytes      = trailerBytes
)

// These are the offsets of fields in a file's header.
const (
	// Every header has this field.
	AtFormat = atFormat

	// A segment's header has these fields.
	AtFrameNumber   = atFrameNumber
	AtLastIndex     = atLastIndex
	AtLastTerm      = atLastTerm
	AtTerm          = atTerm
	AtSnapshotIndex = atSnapshotIndex
	AtSnapshotTerm  = atSnapshotTerm
	AtVoteBytes     = atVoteBytes
	AtVote          = atVote

	// A snapshot file's header has these fields.
	AtMetaIndex = atMetaIndex
	AtMetaTerm  = atMetaTerm
)

// InspectFS is like Inspect, but reads from the given file system.
var InspectFS = inspect

// RememberedTerms returns the number of terms that the Log keeps in memory to validate later Saves.
func RememberedTerms(l *Log) int { return len(l.state.termStarts) }

// WriteAndSkipSync writes a Save and pretends that its frame was synced, so that a large WAL can be built quickly.
func WriteAndSkipSync(l *Log, save raft.Save) error {
	err := l.Write(save)
	l.unsynced = false
	return err
}

// SegmentPath returns the path of a segment in a data directory. Segments are numbered from 1.
func SegmentPath(dir string, sequence uint64) string {
	return path.Join(dir, walDir, segmentName(sequence))
}

// SetHeaderField overwrites eight bytes of a file's header with a value, and seals the header again.
func SetHeaderField(file []byte, offset int, value uint64) {
	binary.LittleEndian.PutUint64(file[offset:], value)
	sealHeader(file[:headerBytes])
}

// EncodePayload encodes Saves as the payload of a frame, without validating them. It never sets discardsLog.
func EncodePayload(saves ...raft.Save) []byte {
	payload := []byte{kindSaves, byte(len(saves))}
	for _, save := range saves {
		payload = appendRecord(payload, record{Save: save})
	}
	return payload
}

// RawSegment describes the first segment of a WAL. Its contents need not be valid.
type RawSegment struct {
	Instance string   // The header names this instance ID.
	Size     int      // The file is truncated, or padded with zeros, to this size.
	Payloads [][]byte // Each payload becomes a sealed frame.
	Tail     []byte   // These bytes follow the last frame.
}

// Encode returns the bytes of the segment's file.
func (s RawSegment) Encode() []byte {
	header := segmentHeader{sequence: 1, size: int64(s.Size), salt: [8]byte{1, 2, 3}, instance: s.Instance}
	seed := newSegment("", header).seed
	contents := header.encode()
	var previous frameID
	for _, payload := range s.Payloads {
		frame := append(make([]byte, frameHeaderBytes), payload...)
		previous = sealFrame(frame, seed, previous)
		contents = append(contents, frame...)
	}
	contents = append(contents, s.Tail...)

	file := make([]byte, s.Size)
	copy(file, contents)
	return file
}

// RawSnapshot describes a snapshot file. Its contents need not be valid.
type RawSnapshot struct {
	Meta      raft.Snapshot // The header holds the index, the term and the configuration's index.
	Blocks    [][]byte      // In a valid file, the first block is the configuration and the other blocks are the data.
	DataBytes int           // The trailer claims that the data has this length.
}

// Encode returns the bytes of the snapshot's file, with all its parts sealed.
func (s RawSnapshot) Encode() []byte {
	file := encodeHeader(snapshotMagic, snapshotFormat, snapshotFields(&s.Meta))
	crc := binary.LittleEndian.Uint32(file[atHeaderCRC:])
	for _, data := range s.Blocks {
		block := append(make([]byte, blockHeaderBytes), data...)
		crc = sealBlock(block, uint32(len(data)), crc)
		file = append(file, block...)
	}
	trailer := binary.LittleEndian.AppendUint64(make([]byte, blockHeaderBytes), uint64(s.DataBytes))
	sealBlock(trailer, 0, crc)
	return append(file, trailer...)
}

// Reseal makes arbitrary bytes look like consecutive segments. It corrects their sequence numbers, sizes, frame IDs
// and checksums in place. It stops at a file that is too short for a header.
func Reseal(firstSequence uint64, files ...[]byte) {
	var chain frameChain
	for k, file := range files {
		if len(file) < headerBytes {
			return
		}
		if k == 0 && firstSequence > 1 {
			// The removed segments ended with the frame that this header names, and then a continuation frame.
			chain.lastBeforeRoll.number = binary.LittleEndian.Uint64(file[atFrameNumber:])
			chain.newest.number = chain.lastBeforeRoll.number + 1
		}
		binary.LittleEndian.PutUint64(file[atSequence:], firstSequence+uint64(k))
		binary.LittleEndian.PutUint64(file[atSize:], uint64(len(file)))
		binary.LittleEndian.PutUint64(file[atFrameNumber:], chain.lastBeforeRoll.number)
		binary.LittleEndian.PutUint32(file[atFrameCRC:], chain.lastBeforeRoll.crc)
		sealHeader(file[:headerBytes])
		chain.sealFrames(file)
	}
}

// frameChain is what Reseal carries from one segment to the next.
type frameChain struct {
	newest         frameID // The next frame's header refers to this frame.
	lastBeforeRoll frameID // The next segment's header refers to this frame.
}

// sealFrames seals a segment's frames, until it finds a length that is zero or exceeds the file.
func (c *frameChain) sealFrames(file []byte) {
	const saltBytes = len(segmentHeader{}.salt)
	seed := crc32.Checksum(file[atSalt:atSalt+saltBytes], castagnoli)
	c.lastBeforeRoll = c.newest
	rest := file[headerBytes:]
	for len(rest) > frameHeaderBytes {
		payloadBytes := uint64(binary.LittleEndian.Uint32(rest))
		if payloadBytes == 0 || payloadBytes > uint64(len(rest)-frameHeaderBytes) {
			return
		}
		frame := rest[:frameHeaderBytes+payloadBytes]
		c.newest = sealFrame(frame, seed, c.newest)
		if kind := frame[frameHeaderBytes]; kind != kindContinued {
			c.lastBeforeRoll = c.newest
		}
		rest = rest[len(frame):]
	}
}
