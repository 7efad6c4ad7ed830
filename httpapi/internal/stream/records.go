package stream

import (
	"encoding/binary"
	"iter"
	"slices"

	"dbdb/kvstore"
)

// This file defines records, the second format of a scan. In a JSON line, the node must escape each value and the
// client must unescape it, which is most of the work of a long list. A record has the length of its value instead,
// so both sides only copy the value. The Go client decodes records in httpapi/client/records.go.
//
// The body has a record for each entry, then a zero byte, and then the same marker that ends a scan in JSON:
//
//	body    | record | record | ... | 0 | {"index":18,"since":"3f2a0000-18"} and a newline |
//	record  | length of the key | length of the value | index | TTL | key | value |
//
// The four numbers are unsigned varints, as in package encoding/binary. The lengths count bytes. The TTL counts
// seconds, and is 0 for a permanent key. A scan without values sends every value as empty.
//
// A key is never empty, so no record begins with a zero byte. A body is complete only if it ends with the marker's
// newline. A record has no room for another field, so a new field would need a new content type.

// records sends a record for each entry, and then the zero byte. It stops at the first error.
func (l *lines) records(entries iter.Seq[kvstore.Entry], withValues bool) {
	for e := range entries {
		if !withValues {
			e.Value = ""
		}
		l.record(e)
		if l.err != nil {
			return
		}
	}
	l.buf = append(l.buf, 0)
}

func (l *lines) record(e kvstore.Entry) {
	l.buf = binary.AppendUvarint(l.buf, uint64(len(e.Key)))
	l.buf = binary.AppendUvarint(l.buf, uint64(len(e.Value)))
	l.buf = binary.AppendUvarint(l.buf, uint64(e.Index))
	l.buf = binary.AppendUvarint(l.buf, uint64(e.TTL))
	l.buf = append(l.buf, e.Key...)
	if len(e.Value) <= lineBufferBytes {
		l.buf = append(l.buf, e.Value...)
		l.sendIfFull()
		return
	}
	// A long value bypasses the buffer. It is sent in pieces, because a response yields, and renews its
	// client's deadline, only between two calls of lines.send.
	l.sendBuffer()
	for piece := range slices.Chunk(sharedBytes(e.Value), pieceBytes) {
		l.send(piece)
	}
}
