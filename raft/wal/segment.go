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

// This file defines a segment's name and header, and creates segments.

const (
	segmentMagic  = "dbdb.wal"
	segmentFormat = 2
	segmentSuffix = ".wal"
	// segmentTmpName is the name that a segment has while it is being created.
	segmentTmpName = "next.tmp"
	// instanceBytes is the space for the instance ID in the header. Zeros pad a shorter ID.
	instanceBytes = 32
)

// These are the offsets of segmentHeader's fields on disk. See header.go for the rest of the header.
const (
	atSequence      = 16
	atSize          = 24
	atSalt          = 32
	atFrameNumber   = 40
	atFrameCRC      = 48
	atLastIndex     = 56
	atInstance      = 64
	atLastTerm      = 96
	atTerm          = 104
	atSnapshotIndex = 112
	atSnapshotTerm  = 120
	atVoteBytes     = 128
	atVote          = 132
)

// segment is one file of the WAL.
type segment struct {
	segmentHeader
	name string // the file's path
	file File   // nil until the segment is opened for writing
	seed uint32 // the checksum of the salt, which is the initial value of every frame checksum
}

type segmentHeader struct {
	sequence uint64 // the segment's number, counted from 1
	size     int64  // the file's size in bytes
	// salt is a random value that goes into every checksum of the segment's frames. Without the
	// salt, a client could store a value that recovery would mistake for a frame.
	salt [8]byte
	// afterFrame is the frame that was newest when this segment was created. Only the previous
	// segment's continuation frame comes between that frame and this segment. The frame was already
	// durable, so if the previous segment ends earlier, it has lost its tail.
	afterFrame frameID
	// before summarizes all earlier segments, so that they can be removed once a snapshot covers
	// their entries.
	before summary
	// instance is the data directory's Identity.Instance. Recovery uses it to detect a segment that
	// was copied from another data directory.
	instance string
}

// fields returns the header's fixed-size fields. The two strings, instance and before.vote, are
// encoded separately.
func (h *segmentHeader) fields() headerFields {
	return headerFields{
		atSequence:      &h.sequence,
		atSize:          &h.size,
		atSalt:          &h.salt,
		atFrameNumber:   &h.afterFrame.number,
		atFrameCRC:      &h.afterFrame.crc,
		atLastIndex:     &h.before.last.index,
		atLastTerm:      &h.before.last.term,
		atTerm:          &h.before.term,
		atSnapshotIndex: &h.before.snapshot.index,
		atSnapshotTerm:  &h.before.snapshot.term,
	}
}

func (h segmentHeader) encode() []byte {
	b := encodeHeader(segmentMagic, segmentFormat, h.fields())
	copy(b[atInstance:][:instanceBytes], h.instance)
	binary.LittleEndian.PutUint32(b[atVoteBytes:], uint32(len(h.before.vote)))
	copy(b[atVote:][:raft.MaxNodeIDBytes], h.before.vote)
	sealHeader(b) // The checksum must cover the strings too.
	return b
}

// decodeSegmentHeader decodes and validates a segment's header. The name is used only in errors.
func decodeSegmentHeader(name string, b []byte) (segmentHeader, error) {
	var h segmentHeader
	if err := decodeHeader(name, b, segmentMagic, segmentFormat, h.fields()); err != nil {
		return h, err
	}
	invalidSummary := func(err error) error {
		return &CorruptError{name, atLastIndex, "the header's summary of earlier segments is invalid: " + err.Error()}
	}
	voteBytes := binary.LittleEndian.Uint32(b[atVoteBytes:])
	if voteBytes > raft.MaxNodeIDBytes {
		return h, invalidSummary(fmt.Errorf("votedFor has %d bytes", voteBytes))
	}
	h.before.vote = raft.NodeID(b[atVote:][:voteBytes])
	h.instance = strings.TrimRight(string(b[atInstance:][:instanceBytes]), "\x00")
	if err := h.before.validate(); err != nil {
		return h, invalidSummary(err)
	}
	return h, nil
}

func segmentName(sequence uint64) string { return fmt.Sprintf("%016x%s", sequence, segmentSuffix) }

// parseSegmentName is the inverse of segmentName. It returns false for the name of any other file.
func parseSegmentName(name string) (sequence uint64, ok bool) {
	_, _ = fmt.Sscanf(name, "%x", &sequence)
	return sequence, segmentName(sequence) == name
}

func newSegment(dir string, h segmentHeader) *segment {
	return &segment{
		segmentHeader: h,
		name:          path.Join(dir, segmentName(h.sequence)),
		seed:          crc32.Checksum(h.salt[:], castagnoli),
	}
}

// createSegment durably creates an empty segment with a new salt, and does not leave it open. The
// file gets its final name only when it is complete, so an incomplete segment is always corruption.
func createSegment(fsys FS, dir string, random io.Reader, h segmentHeader) (*segment, error) {
	if _, err := io.ReadFull(random, h.salt[:]); err != nil {
		return nil, fmt.Errorf("random salt for a segment: %w", err)
	}
	err := writeFile(fsys, dir, segmentTmpName, segmentName(h.sequence), func(f File) error {
		if err := f.Allocate(h.size); err != nil {
			return err
		}
		_, err := f.WriteAt(h.encode(), 0)
		return err
	})
	if err != nil {
		return nil, err
	}
	return newSegment(dir, h), nil
}
