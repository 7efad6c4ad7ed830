package wal

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"dbdb/raft"
)

// This file defines the format of a snapshot file, and writes such files.
//
// A snapshot file holds the snapshot's metadata (a raft.Snapshot) and the state machine's data:
//
//	header   512 bytes, with the snapshot's index, its term and its configuration's index
//	block    the encoded configuration
//	blocks   the state machine's data; every block but the last is full
//	trailer  0 (u32) · checksum (u32) · total length of the state machine's data (u64)
//
// A block is: length (u32) · checksum (u32) · at most 64 KiB of data.
//
// The checksums form a chain that starts at the header: each block's checksum is computed with the
// previous checksum as its initial value. So the reader detects a block that was moved, omitted or
// taken from another file.
//
// A leader sends the file to followers unchanged, so the file does not identify its writer.

const (
	snapshotMagic    = "dbdb.snp"
	snapshotFormat   = 1
	blockHeaderBytes = 8
	maxBlockBytes    = 64 << 10
	trailerBytes     = blockHeaderBytes + 8
)

// These are the offsets of the metadata in the header. See header.go for the rest of the header.
const (
	atMetaIndex              = 16
	atMetaTerm               = 24
	atMetaConfigurationIndex = 32
)

// snapshotFields returns the part of the metadata that is stored in the header.
func snapshotFields(meta *raft.Snapshot) headerFields {
	return headerFields{
		atMetaIndex:              &meta.Index,
		atMetaTerm:               &meta.Term,
		atMetaConfigurationIndex: &meta.ConfigurationIndex,
	}
}

// validateSnapshot checks that a snapshot's index, term and configuration index are in range.
func validateSnapshot(meta raft.Snapshot) error {
	validIndex := meta.Index != 0 && meta.Index <= raft.MaxIndex
	validTerm := meta.Term != 0 && meta.Term <= raft.MaxTerm
	if !validIndex || !validTerm || meta.ConfigurationIndex > meta.Index {
		return fmt.Errorf("no snapshot can end with %v and have its configuration from index %d",
			positionOf(meta), meta.ConfigurationIndex)
	}
	return nil
}

// snapshotSyncBytes is how much an appender writes between syncs.
const snapshotSyncBytes = 4 << 20

// appender writes a snapshot file sequentially, and syncs it every few MiB. A single sync of a large
// file would keep the disk busy for long enough to delay the WAL's next frame.
type appender struct {
	File
	size          int64
	unsyncedBytes int
}

func (a *appender) append(b []byte) error {
	if _, err := a.WriteAt(b, a.size); err != nil {
		return err
	}
	a.size += int64(len(b))
	a.unsyncedBytes += len(b)
	if a.unsyncedBytes < snapshotSyncBytes {
		return nil
	}
	a.unsyncedBytes = 0
	return a.Sync()
}

// writeSnapshot writes a whole snapshot to an empty file. The caller must sync the file.
func writeSnapshot(f *appender, meta raft.Snapshot, state io.WriterTo) error {
	configuration := meta.Configuration.Encode()
	if err := validateSnapshot(meta); err != nil {
		return err
	}
	if _, err := raft.DecodeConfiguration(configuration); err != nil {
		return fmt.Errorf("snapshot %v: %w", positionOf(meta), err)
	}
	header := encodeHeader(snapshotMagic, snapshotFormat, snapshotFields(&meta))
	w := &blockWriter{
		file:  f,
		crc:   binary.LittleEndian.Uint32(header[atHeaderCRC:]),
		block: make([]byte, blockHeaderBytes, blockHeaderBytes+maxBlockBytes),
	}
	// If one of these writes fails, w keeps the error and returns it from later calls.
	w.err = f.append(header)
	_, _ = w.Write(configuration)
	w.flush()

	w.dataBytes = 0 // The length in the trailer does not include the configuration.
	if _, err := state.WriteTo(w); err != nil {
		return err
	}
	return w.finish()
}

// blockWriter is an io.Writer that splits its input into blocks. After its first error, it writes
// nothing more and keeps returning that error.
type blockWriter struct {
	file      *appender
	crc       uint32 // the checksum of the previous block, or of the header
	block     []byte // the pending block: room for a block header, then the data so far
	dataBytes uint64 // the length of the data in the blocks written so far
	err       error
}

func (w *blockWriter) Write(b []byte) (int, error) {
	rest := b
	for len(rest) > 0 && w.err == nil {
		n := min(cap(w.block)-len(w.block), len(rest))
		w.block = append(w.block, rest[:n]...)
		rest = rest[n:]
		if len(w.block) == cap(w.block) {
			w.flush()
		}
	}
	return len(b) - len(rest), w.err
}

// flush writes the pending block, unless that block has no data.
func (w *blockWriter) flush() {
	if n := len(w.block) - blockHeaderBytes; n > 0 {
		w.dataBytes += uint64(n)
		w.sealAndWrite(uint32(n))
	}
}

// sealAndWrite fills in the pending block's header, writes the block, and starts an empty block.
func (w *blockWriter) sealAndWrite(length uint32) {
	w.crc = sealBlock(w.block, length, w.crc)
	if w.err == nil {
		w.err = w.file.append(w.block)
	}
	w.block = w.block[:blockHeaderBytes]
}

// finish writes the last block and the trailer. The trailer is laid out like a block, but its length
// field is 0.
func (w *blockWriter) finish() error {
	w.flush()
	w.block = binary.LittleEndian.AppendUint64(w.block, w.dataBytes)
	w.sealAndWrite(0)
	return w.err
}

// sealBlock fills in a block's header and returns the block's checksum.
func sealBlock(block []byte, length, previousCRC uint32) uint32 {
	binary.LittleEndian.PutUint32(block, length)
	crc := blockCRC(block, previousCRC)
	binary.LittleEndian.PutUint32(block[4:], crc)
	return crc
}

// blockCRC returns the checksum of a block's length field and data.
func blockCRC(block []byte, previousCRC uint32) uint32 {
	crc := crc32.Update(previousCRC, castagnoli, block[:4])
	return crc32.Update(crc, castagnoli, block[blockHeaderBytes:])
}
