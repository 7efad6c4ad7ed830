package httpapi

import (
	"encoding/base64"
	"hash/maphash"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file encodes values for JSON. A value of 1 MiB can take 6 MiB as a JSON string, so a large
// value is encoded and sent in pieces. All watches and scans share those pieces.

const (
	// pieceBytes is about the encoded size of a piece.
	pieceBytes = 16 << 10
	// encodeStepBytes is how much of a value is encoded between two checks of the piece's size. It
	// is a multiple of 3, so that base64 needs no padding in the middle of a value.
	encodeStepBytes = 3 << 9
	// cachedPieces bounds the cache, at about 4 MiB.
	cachedPieces = 256
)

// appendPiece appends the next piece of a value to buf, and returns the rest of the value. It
// encodes text for a JSON string, and anything else as base64.
func appendPiece(buf []byte, value string, isText bool) (_ []byte, rest string) {
	end := len(buf) + pieceBytes - encodeStepBytes
	for value != "" && len(buf) < end {
		n := min(len(value), encodeStepBytes)
		if isText {
			for n < len(value) && !utf8.RuneStart(value[n]) {
				n--
			}
			buf = appendJSONText(buf, value[:n])
		} else {
			buf = base64.StdEncoding.AppendEncode(buf, []byte(value[:n]))
		}
		value = value[n:]
	}
	return buf, value
}

// piece is a part of an encoded value. It is never modified.
type piece struct {
	// A key and the index at which it was set identify a value.
	key    string
	index  raft.Index
	number int // The first piece of a value has number 0.

	isText bool
	data   []byte
	end    int // the number of the value's bytes that this piece and the earlier ones encode
}

// pieceCache holds recently encoded pieces, so that a value is encoded once however many watches
// send it. Each piece has one possible slot, where it replaces the previous piece. A reader that has
// fallen far behind the others therefore encodes its pieces again.
type pieceCache struct {
	slots [cachedPieces]atomic.Pointer[piece]
}

var slotSeed = maphash.MakeSeed()

// next returns the piece of e's value that follows previous, or the first piece if previous is nil.
func (c *pieceCache) next(e kvstore.Entry, previous *piece) *piece {
	number := 0
	if previous != nil {
		number = previous.number + 1
	}
	// The pieces of one value have consecutive slots, so they do not replace each other.
	position := maphash.String(slotSeed, e.Key) + uint64(e.Index) + uint64(number)
	slot := &c.slots[position%cachedPieces]
	p := slot.Load()
	if p == nil || p.key != e.Key || p.index != e.Index || p.number != number {
		p = encodePiece(e, previous)
		slot.Store(p)
	}
	return p
}

func encodePiece(e kvstore.Entry, previous *piece) *piece {
	// The key is copied because it may share its memory with the value.
	p := &piece{key: strings.Clone(e.Key), index: e.Index}
	rest := e.Value
	if previous == nil {
		p.isText = utf8.ValidString(e.Value)
	} else {
		p.number = previous.number + 1
		p.isText = previous.isText
		rest = rest[previous.end:]
	}
	p.data, rest = appendPiece(make([]byte, 0, min(len(rest), pieceBytes)), rest, p.isText)
	p.end = len(e.Value) - len(rest)
	return p
}
