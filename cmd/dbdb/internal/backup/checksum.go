package backup

import (
	"crypto/sha256"
	"encoding/binary"

	"dbdb/kvstore"
)

// This file defines the marker's field "checksum". Stored backups depend on this definition, so it must never change.

// checksum is the sum of one hash for each entry, and one for "since". It covers the decoded data and not the file's
// bytes, so it survives other line ends, escapes, indentation, and another order of lines or fields.
type checksum struct {
	sum    uint32
	buffer []byte // reused for each entry
}

func (c *checksum) addEntry(e kvstore.Entry) {
	b := binary.BigEndian.AppendUint64(c.buffer[:0], uint64(e.Index))
	b = binary.BigEndian.AppendUint64(b, uint64(e.TTL))
	b = binary.BigEndian.AppendUint64(b, uint64(len(e.Key))) // The length shows where the value begins.
	b = append(b, e.Key...)
	b = append(b, e.Value...)
	c.sum += hash32(b)
	c.buffer = b
}

// total returns the checksum of the added entries, under a marker with this "since".
func (c *checksum) total(since string) looseNumber { return looseNumber(c.sum + hash32([]byte(since))) }

func hash32(data []byte) uint32 {
	hash := sha256.Sum256(data)
	return binary.BigEndian.Uint32(hash[:])
}
