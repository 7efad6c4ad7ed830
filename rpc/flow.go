package rpc

import (
	"encoding/binary"
	"time"
)

// On a slow link, a large message would silence its leader: heartbeats wait behind it on the connection,
// and in the queues of routers, which all connections share. So a connection has only as many bytes of
// large messages under way as arrive within queueTime, and a message that is longer leaves in pieces. Small
// messages leave between them. The receiver tells when a large message or a piece has arrived.
const (
	// piecesSince is the first version that knows pieces.
	piecesSince = 7
	// largeFrame is the length from which on a message counts.
	largeFrame = 16 << 10
	// queueTime is a part of an election timeout, as a leader sends to several followers at once.
	queueTime = 40 * time.Millisecond

	firstWindow = 8 << 10
	minWindow   = 4 << 10
	maxWindow   = 8 << 20
	minPiece    = 2 << 10

	// fastLink is 200 Mbit/s. What is slow there is a busy machine, and pieces would cost it more.
	fastLink = 25_000_000
)

// flow is what a connection has under way of large messages, and how much that may be.
type flow struct {
	window   int           // bytes that may be
	underWay []departure   // the oldest first
	bytes    int           // of them
	fastest  time.Duration // that something large took to arrive
	narrowed time.Time     // what left before tells nothing new
	held     []byte        // the rest of a message that leaves in pieces
	since    time.Time     // when it began to leave

	carried int           // bytes that arrived lately
	busy    time.Duration // that took
	counted time.Time     // until when busy counts
}

// departure is a large message or a piece that has not arrived yet.
type departure struct {
	bytes int
	at    time.Time
}

func newFlow() flow { return flow{window: firstWindow, fastest: time.Hour} }

// leave notes that a message leaves whole, unless it must leave in pieces.
func (f *flow) leave(bytes int, now time.Time) bool {
	if f.bytes+bytes > f.window {
		return false
	}
	if f.bytes == 0 {
		f.counted = now
	}
	f.underWay = append(f.underWay, departure{bytes, now})
	f.bytes += bytes
	return true
}

// next is the length of the next piece, or 0 if it must wait.
func (f *flow) next() int {
	n := min(len(f.held), f.window-f.bytes, max(f.window/4, minPiece), pieceBytes)
	if n < min(minPiece, len(f.held)) {
		return 0
	}
	return n
}

// piece takes the next piece of the message that is held; nil if it must wait.
func (f *flow) piece(now time.Time) []byte {
	n := f.next()
	if n == 0 {
		return nil
	}
	piece := f.held[:n]
	f.held = f.held[n:]
	f.leave(n, now)
	return piece
}

// arrived widens the window if the link has no queue, and narrows it to what the link carries in queueTime.
func (f *flow) arrived(now time.Time) {
	if len(f.underWay) == 0 {
		return
	}
	d := f.underWay[0]
	isFull := f.bytes+minPiece > f.window || len(f.held) > 0
	took := max(now.Sub(d.at), time.Microsecond)
	f.underWay, f.bytes = f.underWay[1:], f.bytes-d.bytes
	f.carried, f.busy, f.counted = f.carried+d.bytes, f.busy+now.Sub(f.counted), now
	isFast := float64(f.carried) > fastLink*f.busy.Seconds()
	if f.busy > time.Second/4 {
		f.carried, f.busy = f.carried/2, f.busy/2
	}
	f.fastest = min(f.fastest, took)
	switch allowed := f.fastest + queueTime; {
	case took <= allowed || isFast:
		if isFull {
			f.window = min(f.window+d.bytes/2, maxWindow)
		}
	case f.window == minWindow:
		f.fastest = took // there is no queue of ours: the messages take another route now
	case d.at.After(f.narrowed):
		f.window = max(int(float64(f.window)*float64(allowed)/float64(took)), minWindow)
		f.narrowed = now
	}
}

// hold takes a message that will leave in pieces.
func (f *flow) hold(message []byte, now time.Time) { f.held, f.since = message, now }

// slowness is how long the last message took that left in pieces, once it has arrived and if that was long.
func (f *flow) slowness(now time.Time) time.Duration {
	if len(f.held) > 0 || f.bytes > 0 || f.since.IsZero() {
		return 0
	}
	took := now.Sub(f.since)
	f.since = time.Time{}
	return took.Truncate(time.Second)
}

// next waits for a request. It tells the sender of a large message or a piece that this has arrived.
func (c *serverConn) next() (f frame, err error) {
	for complete := false; !complete && err == nil; {
		if f, err = c.frames.next(); err != nil {
			break
		}
		if c.version >= piecesSince && (f.kind == kindPiece || f.size+lengthBytes+crcBytes > largeFrame) {
			c.unanswered.Add(1)
			c.reply(kindArrived, 0, func(out []byte) []byte { return out })
		}
		if complete = f.kind != kindPiece; !complete {
			f, complete, err = c.frames.assemble(f.payload)
		}
	}
	return f, err
}

// assemble adds a piece to those before it, and returns the message that it completes.
func (r *frameReader) assemble(piece []byte) (f frame, complete bool, err error) {
	r.pieces = append(r.pieces, piece...)
	have := len(r.pieces)
	if have < headerBytes {
		return f, false, malformed("fragment of %d bytes", have)
	}
	switch length := int(binary.BigEndian.Uint32(r.pieces)); {
	case length > r.limit || have > length+lengthBytes+crcBytes:
		return f, false, malformed("fragmented frame of %d bytes: the limit is %d", length, r.limit)
	case have < length+lengthBytes+crcBytes:
		return f, false, nil
	}
	whole := r.pieces
	r.pieces = nil
	f, err = openFrame(whole[:headerBytes], whole[headerBytes:])
	return f, true, err
}
