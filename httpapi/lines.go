package httpapi

import (
	"cmp"
	"net/http"
	"strconv"
	"time"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file writes the JSON lines of scans and watches.

const (
	// A client may keep a scan or a watch waiting for streamTimeout per streamBytes that it reads.
	streamBytes   = 1 << 20
	streamTimeout = 10 * time.Second
	// lineBufferBytes is how much a response collects before it writes. Each of thousands of watches
	// may have such a buffer, so it is small. A longer line is sent as shared pieces instead.
	lineBufferBytes = 4 << 10
)

var linesType = []string{"application/x-ndjson"}

// lines is a response that consists of JSON lines.
type lines struct {
	stream
	server  *Server
	request *http.Request
	cluster string // see clusterPrefix
	buf     []byte

	// stepBytes counts the bytes written since the last call of step.
	stepBytes int
	// onStep, if set, is called by step.
	onStep func()
	// The client must read the next bytesDue bytes before stream.waited reaches waitLimit.
	bytesDue  int
	waitLimit time.Duration
}

func (s *Server) newLines(w http.ResponseWriter, r *http.Request) *lines {
	h := w.Header()
	h["Content-Type"], h["Cache-Control"], h["X-Content-Type-Options"] = linesType, noStore, noSniff
	// When the time for the request ends, net/http would cancel it.
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	return &lines{
		stream:  stream{w: w},
		server:  s,
		request: r,
		cluster: clusterPrefix(s.backend.Info().Cluster),
	}
}

// entry sends the line of an entry.
func (l *lines) entry(e kvstore.Entry, withValue bool) {
	switch {
	case !withValue:
		l.buf = appendKey(l.buf, e.Key)
		l.buf = appendIndexAndTTL(l.buf, e)
	case len(e.Value) > lineBufferBytes:
		l.sharedEntry(e)
	default:
		// Encoding a short line costs little beside the system call that sends it.
		encoder := newLineEncoder(e)
		for !encoder.isDone {
			l.buf = encoder.appendNext(l.buf, e)
		}
	}
	l.sendIfFull()
}

// sharedEntry sends a long line from the cache of pieces. It stops at an error, because thousands of
// blocked watches may time out at once.
func (l *lines) sharedEntry(e kvstore.Entry) {
	l.sendBuffer()
	p := l.server.pieces.next(e, nil)
	l.send(p.data)
	for !p.encoder.isDone && l.err == nil {
		p = l.server.pieces.next(e, p)
		l.send(p.data)
	}
}

// change sends {"key":…,"deleted":true,"index":…} for a deletion, and otherwise the entry.
func (l *lines) change(c kvstore.Change, withValue bool) {
	if !c.Deleted {
		l.entry(c.Entry, withValue)
		return
	}
	l.buf = appendKey(l.buf, c.Key)
	l.buf = append(l.buf, `,"deleted":true`...)
	l.buf = appendIndexAndTTL(l.buf, c.Entry)
	l.sendIfFull()
}

// reset tells the client of a watch to drop all its keys.
func (l *lines) reset() {
	l.buf = append(l.buf, `{"reset":true}`+"\n"...)
}

// marker says that everything up to an index has been sent, and how a watch resumes from there.
func (l *lines) marker(at raft.Index, more bool) {
	l.buf = append(l.buf, `{"index":`...)
	l.buf = strconv.AppendUint(l.buf, uint64(at), 10)
	l.buf = append(l.buf, `,"since":"`...)
	l.buf = append(l.buf, l.cluster...)
	l.buf = append(l.buf, '-')
	l.buf = strconv.AppendUint(l.buf, uint64(at), 10)
	l.buf = append(l.buf, '"')
	if more {
		l.buf = append(l.buf, `,"more":true`...)
	}
	l.buf = append(l.buf, "}\n"...)
	l.sendBuffer()
}

func (l *lines) sendIfFull() {
	if len(l.buf) >= lineBufferBytes {
		l.sendBuffer()
	}
}

func (l *lines) sendBuffer() {
	l.send(l.buf)
	l.buf = l.buf[:0]
}

// send writes p. It first calls step if about a piece has been written since the last call.
func (l *lines) send(p []byte) {
	if l.err != nil || len(p) == 0 {
		return
	}
	if l.stepBytes >= pieceBytes-encodeStepBytes {
		l.step()
	}
	if l.bytesDue <= 0 {
		l.bytesDue = streamBytes
		l.waitLimit = l.waited + streamTimeout
	}
	l.bytesDue -= len(p)
	l.stepBytes += len(p)
	// The write may block for the time that the client has left.
	l.setDeadline(time.Now().Add(l.waitLimit - l.waited))
	l.write(p)
}

// step lets other goroutines run. It then checks the token, which may have been revoked meanwhile.
func (l *lines) step() {
	l.stepBytes = 0
	if l.onStep != nil {
		l.onStep()
	}
	l.server.yield()
	l.err = cmp.Or(l.err, l.server.authorize(l.request))
}

// endBatch follows a watch's marker, and makes the HTTP server send it. The next batch has a new time
// limit.
func (l *lines) endBatch() {
	l.flush()
	l.bytesDue = 0
	l.stepBytes = 0
	if cap(l.buf) > 1<<10 {
		l.buf = nil // Thousands of idle watches must not keep large buffers.
	}
}
