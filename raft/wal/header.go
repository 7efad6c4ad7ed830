package wal

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// This file defines the header that starts both a segment and a snapshot file.
//
//	offset  size  field
//	     0     8  magic string, which identifies the type of file
//	     8     4  format version
//	    16   492  fields that depend on the type of file, padded with zeros
//	   508     4  checksum of all the bytes above
//
// The magic string, the format version and the checksum must keep their offsets in all future
// formats, so that an older dbdb can tell a newer header from a corrupt header.

const (
	// headerBytes is the size of a disk sector, so later writes never touch the header's sector.
	headerBytes = 512
	atFormat    = 8
	atHeaderCRC = headerBytes - 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// headerFields maps offsets in a header to pointers to the fixed-size values that are stored there.
// The same map serves for encoding and for decoding.
type headerFields map[int]any

// encodeHeader returns a complete header, including its checksum.
func encodeHeader(magic string, format uint32, fields headerFields) []byte {
	b := make([]byte, headerBytes)
	copy(b, magic)
	binary.LittleEndian.PutUint32(b[atFormat:], format)
	for offset, field := range fields {
		_, _ = binary.Encode(b[offset:], binary.LittleEndian, field) // Every field fits.
	}
	sealHeader(b)
	return b
}

// sealHeader fills in a header's checksum.
func sealHeader(b []byte) {
	binary.LittleEndian.PutUint32(b[atHeaderCRC:], crc32.Checksum(b[:atHeaderCRC], castagnoli))
}

// decodeHeader verifies the header in b, and stores its values through the pointers in fields. The
// file's name is used only in errors.
func decodeHeader(name string, b []byte, magic string, format uint32, fields headerFields) error {
	switch {
	case len(b) < headerBytes:
		return &CorruptError{name, 0, fmt.Sprintf("the file has %d bytes, less than its header", len(b))}
	case string(b[:len(magic)]) != magic:
		return &CorruptError{name, 0, fmt.Sprintf("the file does not begin with %q", magic)}
	case crc32.Checksum(b[:atHeaderCRC], castagnoli) != binary.LittleEndian.Uint32(b[atHeaderCRC:]):
		return &CorruptError{name, 0, "header checksum mismatch"}
	}
	if stored := binary.LittleEndian.Uint32(b[atFormat:]); stored != format {
		return &FormatError{name, uint64(stored)}
	}
	for offset, field := range fields {
		_, _ = binary.Decode(b[offset:], binary.LittleEndian, field)
	}
	return nil
}
