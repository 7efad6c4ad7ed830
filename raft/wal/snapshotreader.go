package wal

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"

	"dbdb/raft"
)

// This file reads and verifies snapshot files, whose format is described in snapshotfile.go.

// snapshotReader is an io.Reader for the state machine's data in a snapshot file. It returns only
// bytes whose checksum it has verified, and returns io.EOF only after it has verified the whole
// file. After its first error, it keeps returning that error.
type snapshotReader struct {
	file      io.Reader
	name      string
	offset    int64  // the offset of the next block
	crc       uint32 // the checksum of the previous block, or of the header
	buf       []byte // the buffer for one block
	unread    []byte // the data in buf that Read has not returned yet
	dataBytes uint64 // the length of the data in the blocks read so far
	err       error
}

// newSnapshotReader reads and returns a snapshot's metadata. The reader that it returns is
// positioned at the start of the state machine's data.
func newSnapshotReader(f File, name string) (*snapshotReader, raft.Snapshot, error) {
	r := &snapshotReader{
		file: io.NewSectionReader(f, 0, math.MaxInt64),
		name: name,
		buf:  make([]byte, blockHeaderBytes+maxBlockBytes),
	}
	header := make([]byte, headerBytes)
	if err := r.readFull(header); err != nil {
		return nil, raft.Snapshot{}, err
	}
	var meta raft.Snapshot
	if err := decodeHeader(name, header, snapshotMagic, snapshotFormat, snapshotFields(&meta)); err != nil {
		return nil, raft.Snapshot{}, err
	}
	if err := validateSnapshot(meta); err != nil {
		return nil, raft.Snapshot{}, &CorruptError{name, atMetaIndex, err.Error()}
	}
	r.offset = headerBytes
	r.crc = binary.LittleEndian.Uint32(header[atHeaderCRC:])

	err := r.nextBlock()
	if err == io.EOF {
		return nil, raft.Snapshot{}, r.corrupt("the snapshot has no configuration")
	}
	if err != nil {
		return nil, raft.Snapshot{}, err
	}
	meta.Configuration, err = raft.DecodeConfiguration(r.unread)
	if err != nil {
		return nil, raft.Snapshot{}, &CorruptError{name, headerBytes, err.Error()}
	}
	r.unread = nil
	r.dataBytes = 0 // The length in the trailer does not include the configuration.
	return r, meta, nil
}

func (r *snapshotReader) Read(b []byte) (int, error) {
	for len(r.unread) == 0 && r.err == nil {
		r.err = r.nextBlock()
	}
	if len(r.unread) == 0 {
		return 0, r.err
	}
	n := copy(b, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// nextBlock reads and verifies one block, and points r.unread at its data. If it finds a valid
// trailer instead, it returns io.EOF.
func (r *snapshotReader) nextBlock() error {
	if err := r.readFull(r.buf[:blockHeaderBytes]); err != nil {
		return err
	}
	length := binary.LittleEndian.Uint32(r.buf)
	if length > maxBlockBytes {
		return r.corrupt("a block of %d bytes", length)
	}
	isTrailer := length == 0
	block := r.buf[:blockHeaderBytes+length]
	if isTrailer {
		block = r.buf[:trailerBytes]
	}
	data := block[blockHeaderBytes:]
	if err := r.readFull(data); err != nil {
		return err
	}
	r.crc = blockCRC(block, r.crc)
	if r.crc != binary.LittleEndian.Uint32(block[4:]) {
		return r.corrupt("block checksum mismatch")
	}
	if isTrailer {
		return r.checkEnd(binary.LittleEndian.Uint64(data))
	}
	r.offset += int64(len(block))
	r.dataBytes += uint64(length)
	r.unread = data
	return nil
}

// checkEnd checks the length that the trailer declares, and that the file ends after the trailer.
// It returns io.EOF if both checks pass.
func (r *snapshotReader) checkEnd(declaredBytes uint64) error {
	if declaredBytes != r.dataBytes {
		return r.corrupt("the snapshot ends after %d bytes of state, but declares %d", r.dataBytes, declaredBytes)
	}
	n, err := r.file.Read(r.buf[:1])
	if n > 0 {
		return r.corrupt("trailing bytes after the end of the snapshot")
	}
	return err
}

// readFull fills b from the file. If the file ends too early, the error is a *CorruptError.
func (r *snapshotReader) readFull(b []byte) error {
	_, err := io.ReadFull(r.file, b)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return r.corrupt("the snapshot file is truncated")
	}
	return err
}

func (r *snapshotReader) corrupt(format string, args ...any) error {
	return &CorruptError{r.name, r.offset, fmt.Sprintf(format, args...)}
}

// loadAndVerify passes the state machine's data to load, and then verifies whatever load left
// unread. An error in the file takes precedence over load's error, since it may be the cause.
func (r *snapshotReader) loadAndVerify(load func(state io.Reader) error) error {
	loadErr := load(r)
	if _, err := io.Copy(io.Discard, r); err != nil {
		return err
	}
	if loadErr != nil {
		return fmt.Errorf("the state in %s: %w", r.name, loadErr)
	}
	return nil
}
