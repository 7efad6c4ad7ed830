package rpc

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"time"
)

// After the hello a connection carries frames, in both directions:
//
//	length  4 bytes, big endian: of kind, seq and payload together
//	crc     4 bytes: CRC32C of length, kind, seq and payload
//	kind    1 byte
//	seq     uvarint: net/rpc's number of the call; a reply repeats its request's
//	payload the message
const (
	lengthBytes = 4
	crcBytes    = 4
	headerBytes = lengthBytes + crcBytes + 1 // with the kind

	// MaxFrameBytes bounds the length of a frame. A caller must keep an
	// AppendEntries below it; a longer one is never sent, its call fails.
	MaxFrameBytes = 16 << 20

	// maxReplyBytes bounds the frames that a client accepts: no reply is longer. The longest
	// one lists all members.
	maxReplyBytes = 1 << 20

	// pieceBytes is allocated because a frame claims a length. Beyond that, the buffer at
	// most doubles with the bytes that really arrive.
	pieceBytes = 64 << 10

	// pieceTimeout bounds the time for the header of a frame, and for each pieceBytes after it,
	// so that a sender that stops half-way does not hold the connection. The whole frame has
	// no bound: a chunk of a snapshot takes 8 s over 1 Mbit/s.
	pieceTimeout = 5 * time.Second

	readBufferBytes = 32 << 10
)

// kind is the type of a frame's payload. A reply's kind is the one after its request's.
type kind uint8

const (
	kindRequestVoteArgs kind = 1 + iota
	kindRequestVoteReply
	kindAppendEntriesArgs
	kindAppendEntriesReply
	kindReadIndexArgs
	kindReadIndexReply
	kindInstallSnapshotArgs
	kindInstallSnapshotReply
	kindTimeoutNowArgs
	kindTimeoutNowReply
	kindClientRequestArgs
	kindClientRequestReply
	kindError // a reply to any request: the payload is a sentence
	kindPiece // of a frame: see flow.go
	kindArrived
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// beginFrame appends the start of a frame to buf; its payload follows.
func beginFrame(buf []byte, k kind, seq uint64) []byte {
	buf = append(buf, make([]byte, lengthBytes+crcBytes)...)
	buf = append(buf, byte(k))
	return binary.AppendUvarint(buf, seq)
}

// endFrame completes the frame that begins at start. If it is too long, endFrame removes it.
func endFrame(buf []byte, start int) ([]byte, error) {
	frame := buf[start:]
	length := len(frame) - lengthBytes - crcBytes
	if length > MaxFrameBytes {
		return buf[:start], fmt.Errorf("message of %d bytes: the limit is %d", length, MaxFrameBytes)
	}
	binary.BigEndian.PutUint32(frame, uint32(length))
	binary.BigEndian.PutUint32(frame[lengthBytes:], frameCRC(frame, frame[lengthBytes+crcBytes:]))
	return buf, nil
}

// frameCRC is the checksum over the length in header and over what follows the checksum.
func frameCRC(header, rest []byte) uint32 {
	return crc32.Update(crc32.Checksum(header[:lengthBytes], castagnoli), castagnoli, rest)
}

// frame is one that was received.
type frame struct {
	kind    kind
	seq     uint64
	payload []byte
	size    int
}

// frameReader reads the frames of one connection.
type frameReader struct {
	conn   net.Conn
	in     *bufio.Reader
	limit  int // of a frame's length
	header [headerBytes]byte
	pieces []byte // of a frame that is not complete
	timed  bool   // there is a deadline
}

// next waits for a frame without a deadline, and then reads it piece by piece within
// pieceTimeout. The payload has memory of its own, as handlers keep the data in it.
// io.EOF means that the connection ended between two frames.
func (r *frameReader) next() (frame, error) {
	if len(r.pieces) > 0 {
		r.await(1)
	}
	if _, err := r.in.Peek(1); err != nil {
		return frame{}, err
	}
	r.await(headerBytes)
	buffered, err := r.in.Peek(headerBytes)
	if err != nil {
		return frame{}, midway(err)
	}
	r.header = [headerBytes]byte(buffered) // the next read overwrites the buffer
	length := int(binary.BigEndian.Uint32(r.header[:]))
	if length < 2 || length > r.limit {
		return frame{}, malformed("frame of %d bytes: the limit is %d", length, r.limit)
	}
	_, _ = r.in.Discard(headerBytes) // never fails after Peek
	rest, err := r.rest(length - 1)
	if err != nil {
		return frame{}, midway(err)
	}
	if r.timed {
		r.timed = false
		_ = r.conn.SetReadDeadline(time.Time{})
	}
	return openFrame(r.header[:], rest)
}

// openFrame verifies a frame, of which rest follows the header.
func openFrame(header, rest []byte) (frame, error) {
	if crc32.Update(frameCRC(header, header[headerBytes-1:]), castagnoli, rest) != binary.BigEndian.Uint32(header[lengthBytes:]) {
		return frame{}, malformed("frame checksum mismatch")
	}
	seq, n := binary.Uvarint(rest)
	if n <= 0 {
		return frame{}, malformed("frame without a sequence number")
	}
	return frame{kind: kind(header[headerBytes-1]), seq: seq, payload: rest[n:], size: 1 + len(rest)}, nil
}

// await sets the time by which the next n bytes must be here. Most frames are small and arrive whole: those
// need no deadline. To set one fails only on a closed connection, and then so does the read.
func (r *frameReader) await(n int) {
	if r.in.Buffered() < n {
		r.timed = true
		_ = r.conn.SetReadDeadline(time.Now().Add(pieceTimeout))
	}
}

// rest reads the n bytes of a frame after its kind. Its buffer grows as they arrive: a frame that claims
// 16 MiB must not allocate them.
func (r *frameReader) rest(n int) ([]byte, error) {
	var buf []byte
	for len(buf) < n {
		have := len(buf)
		piece := min(n-have, pieceBytes)
		r.await(piece)
		if cap(buf)-have < piece {
			buf = slices.Grow(buf, min(n-have, max(pieceBytes, have)))
		}
		buf = buf[:have+piece]
		if _, err := io.ReadFull(r.in, buf[have:]); err != nil {
			return buf[:have], err
		}
	}
	return buf, nil
}

// midway turns the end of the stream into an error where it must not end.
func midway(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// recycled empties a buffer for its next use. A large one is left to the garbage collector.
func recycled(buf []byte) []byte {
	const keep = 1 << 20
	if cap(buf) > keep {
		return nil
	}
	return buf[:0]
}
