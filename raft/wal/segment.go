package wal

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"path"
	"strings"

	"dbdb/raft"
)

// A segment is a file of frames. Its header fills the first sector, so no later write touches
// it.
const (
	headerBytes  = 512
	headerMagic  = "dbdb.wal"
	walFormat    = 2
	instanceSize = 32
	// tmpName is the name of a segment that is being made.
	tmpName = "next.tmp"
	// segmentSuffix ends the names of complete segments.
	segmentSuffix = ".wal"
)

// Offsets in the header. Magic, format and checksum must stay where they are in every later
// format, so that an older dbdb can tell a newer header from a damaged one.
const (
	atFormat        = 8
	atSequence      = 16
	atSize          = 24
	atSalt          = 32
	atLastSeq       = 40
	atLastCRC       = 48
	atLastIndex     = 56
	atInstance      = 64
	atLastTerm      = 96
	atTerm          = 104
	atSnapshotIndex = 112
	atSnapshotTerm  = 120
	atVoteBytes     = 128
	atVote          = 132
	atHeaderCRC     = headerBytes - 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// header is the content of a segment's header.
type header struct {
	sequence uint64 // 1 for the first segment
	size     int64  // of the file, in bytes
	// salt is part of every checksum of the segment's frames. Without it a client could
	// store a value that looks like a frame.
	salt [8]byte
	// last is the newest frame before this segment, except for the one that ended the segment
	// before. It was synced before this segment was made: if the log before ends earlier, it
	// has lost its tail.
	last link
	// before summarizes the segments before this one, so that they can be removed when a
	// snapshot covers their entries.
	before summary
	// instance is the owner of the data directory. A segment that was copied from another
	// one has another.
	instance string
}

// link identifies a frame, as the one that follows it does.
type link struct {
	seq uint64 // counts the frames of the whole log from 1; 0 is before the first
	crc uint32 // of the frame's header, which covers the payload's checksum
}

// fields has the places of what a header contains, but for the names.
func (h *header) fields() map[int]any {
	return map[int]any{
		atSequence:      &h.sequence,
		atSize:          &h.size,
		atSalt:          &h.salt,
		atLastSeq:       &h.last.seq,
		atLastCRC:       &h.last.crc,
		atLastIndex:     &h.before.last.index,
		atLastTerm:      &h.before.last.term,
		atTerm:          &h.before.term,
		atSnapshotIndex: &h.before.snapshot.index,
		atSnapshotTerm:  &h.before.snapshot.term,
	}
}

func (h header) encode() []byte {
	b := encodeHeader(headerMagic, walFormat, h.fields())
	copy(b[atInstance:][:instanceSize], h.instance)
	binary.LittleEndian.PutUint32(b[atVoteBytes:], uint32(len(h.before.vote)))
	copy(b[atVote:][:raft.MaxNodeIDBytes], h.before.vote)
	sealHeader(b)
	return b
}

// encodeHeader makes what the headers of segments and snapshots have in common, and their fields.
func encodeHeader(magic string, format uint32, fields map[int]any) []byte {
	b := make([]byte, headerBytes)
	copy(b, magic)
	binary.LittleEndian.PutUint32(b[atFormat:], format)
	for at, field := range fields {
		_, _ = binary.Encode(b[at:], binary.LittleEndian, field) // a header has room for each
	}
	sealHeader(b)
	return b
}

func sealHeader(b []byte) {
	binary.LittleEndian.PutUint32(b[atHeaderCRC:], crc32.Checksum(b[:atHeaderCRC], castagnoli))
}

// decodeHeader reads what encodeHeader wrote. The file's name is for its errors.
func decodeHeader(name string, b []byte, magic string, format uint32, fields map[int]any) error {
	switch {
	case len(b) < headerBytes:
		return &CorruptError{name, 0, fmt.Sprintf("the file has %d bytes, less than its header", len(b))}
	case string(b[:len(magic)]) != magic:
		return &CorruptError{name, 0, fmt.Sprintf("the file does not begin with %q", magic)}
	case crc32.Checksum(b[:atHeaderCRC], castagnoli) != binary.LittleEndian.Uint32(b[atHeaderCRC:]):
		return &CorruptError{name, 0, "header checksum mismatch"}
	}
	if v := binary.LittleEndian.Uint32(b[atFormat:]); v != format {
		return &FormatError{name, uint64(v)}
	}
	for at, field := range fields {
		_, _ = binary.Decode(b[at:], binary.LittleEndian, field)
	}
	return nil
}

// decodeSegmentHeader reads what encode wrote.
func decodeSegmentHeader(name string, b []byte) (h header, err error) {
	if err := decodeHeader(name, b, headerMagic, walFormat, h.fields()); err != nil {
		return h, err
	}
	voteBytes := binary.LittleEndian.Uint32(b[atVoteBytes:])
	h.before.vote = raft.NodeID(b[atVote:][:min(voteBytes, raft.MaxNodeIDBytes)])
	h.instance = strings.TrimRight(string(b[atInstance:][:instanceSize]), "\x00")
	err = h.before.validate()
	if voteBytes > raft.MaxNodeIDBytes {
		err = fmt.Errorf("votedFor has %d bytes", voteBytes)
	}
	if err != nil {
		err = &CorruptError{name, atLastIndex, "the header's summary of earlier segments is invalid: " + err.Error()}
	}
	return h, err
}

func segmentName(sequence uint64) string { return fmt.Sprintf("%016x%s", sequence, segmentSuffix) }

// segmentSequence reads a segment's name. Other names are not segments.
func segmentSequence(name string) (sequence uint64, ok bool) {
	_, _ = fmt.Sscanf(name, "%x", &sequence)
	return sequence, segmentName(sequence) == name
}

// segment is a file of frames.
type segment struct {
	header
	name string
	file File   // nil until it is opened
	seed uint32 // the checksum of the salt, with which all others begin
}

func newSegment(dir string, h header) *segment {
	return &segment{
		header: h,
		name:   path.Join(dir, segmentName(h.sequence)),
		seed:   crc32.Checksum(h.salt[:], castagnoli),
	}
}

// createSegment makes a durable segment without frames, and does not open it. It gets its name when it is complete:
// a file with that name that is not complete was damaged later.
func createSegment(fsys FS, dir string, random io.Reader, h header) (*segment, error) {
	if _, err := io.ReadFull(random, h.salt[:]); err != nil {
		return nil, fmt.Errorf("random salt for a segment: %w", err)
	}
	return newSegment(dir, h), writeFile(fsys, dir, tmpName, segmentName(h.sequence), func(f File) error {
		if err := f.Allocate(h.size); err != nil {
			return err
		}
		_, err := f.WriteAt(h.encode(), 0)
		return err
	})
}
