package wal

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"

	"dbdb/raft"
)

// snapshotReader reads the state out of a snapshot's file. It returns no byte that was not
// verified, and io.EOF only when the whole file was. Its first error stays.
type snapshotReader struct {
	file  io.Reader
	name  string
	off   int64  // of the next block
	crc   uint32 // of the block before
	buf   []byte // the block that was read last
	data  []byte // what is left of the block in buf
	total uint64 // bytes of the state so far
	err   error
}

// newSnapshotReader reads everything up to the state.
func newSnapshotReader(f File, name string) (*snapshotReader, raft.Snapshot, error) {
	r := &snapshotReader{
		file: io.NewSectionReader(f, 0, math.MaxInt64), name: name, buf: make([]byte, blockHeaderBytes+maxBlockBytes),
	}
	header := make([]byte, headerBytes)
	if err := r.fill(header); err != nil {
		return nil, raft.Snapshot{}, err
	}
	var m raft.Snapshot
	err := decodeHeader(name, header, snapshotMagic, snapshotFormat, snapshotFields(&m))
	if err != nil {
		return nil, raft.Snapshot{}, err
	}
	if err := validateSnapshot(m); err != nil {
		return nil, raft.Snapshot{}, &CorruptError{name, atSnapIndex, err.Error()}
	}
	r.off, r.crc = headerBytes, binary.LittleEndian.Uint32(header[atHeaderCRC:])
	if err := r.next(); err == io.EOF {
		return nil, raft.Snapshot{}, r.corrupt("the snapshot has no configuration")
	} else if err != nil {
		return nil, raft.Snapshot{}, err
	}
	if m.Configuration, err = raft.DecodeConfiguration(r.data); err != nil {
		return nil, raft.Snapshot{}, &CorruptError{name, headerBytes, err.Error()}
	}
	r.data, r.total = nil, 0
	return r, m, nil
}

func (r *snapshotReader) Read(b []byte) (int, error) {
	for len(r.data) == 0 && r.err == nil {
		r.err = r.next()
	}
	if len(r.data) == 0 {
		return 0, r.err
	}
	n := copy(b, r.data)
	r.data = r.data[n:]
	return n, nil
}

// next reads and verifies a block. It returns io.EOF after the end.
func (r *snapshotReader) next() error {
	if err := r.fill(r.buf[:blockHeaderBytes]); err != nil {
		return err
	}
	length := binary.LittleEndian.Uint32(r.buf)
	if length > maxBlockBytes {
		return r.corrupt("a block of %d bytes", length)
	}
	n := blockHeaderBytes + int(length)
	if length == 0 {
		n = snapshotEndBytes
	}
	b := r.buf[:n]
	if err := r.fill(b[blockHeaderBytes:]); err != nil {
		return err
	}
	if r.crc = blockCRC(b, r.crc); r.crc != binary.LittleEndian.Uint32(b[4:]) {
		return r.corrupt("block checksum mismatch")
	}
	if length == 0 {
		return r.ended(binary.LittleEndian.Uint64(b[blockHeaderBytes:]))
	}
	r.off, r.data, r.total = r.off+int64(len(b)), b[blockHeaderBytes:], r.total+uint64(length)
	return nil
}

func (r *snapshotReader) ended(total uint64) error {
	if total != r.total {
		return r.corrupt("the snapshot ends after %d bytes of state, but declares %d", r.total, total)
	}
	n, err := r.file.Read(r.buf[:1])
	if n > 0 {
		return r.corrupt("trailing bytes after the end of the snapshot")
	}
	return err
}

// fill reads as many bytes as b has.
func (r *snapshotReader) fill(b []byte) error {
	_, err := io.ReadFull(r.file, b)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return r.corrupt("the snapshot file is truncated")
	}
	return err
}

func (r *snapshotReader) corrupt(format string, args ...any) error {
	return &CorruptError{r.name, r.off, fmt.Sprintf(format, args...)}
}

// loadAll has load read the state and verifies what load left unread. An error of the
// file comes before one of load, which may be its consequence.
func (r *snapshotReader) loadAll(load func(state io.Reader) error) error {
	loadErr := load(r)
	if _, err := io.Copy(io.Discard, r); err != nil {
		return err
	}
	if loadErr != nil {
		return fmt.Errorf("the state in %s: %w", r.name, loadErr)
	}
	return nil
}
