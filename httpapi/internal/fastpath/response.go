package fastpath

import (
	"bytes"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// This file writes responses in the same format as net/http. A small response takes one write to the
// connection. Read it after request.go.

// maxBufferedBytes is how much of a body is buffered before it is sent. A connection whose client stops
// reading holds about twice this much memory.
const maxBufferedBytes = 16 << 10

// responsePool holds the responses that are not in use. Connections are idle most of the time, so sharing
// the buffers takes less memory than giving each connection its own.
var responsePool = sync.Pool{New: func() any { return &response{header: http.Header{}} }}

// response is the http.ResponseWriter of the fast path.
type response struct {
	conn        *conn
	header      http.Header
	status      int          // 0 until WriteHeader is called
	headWritten bool         // set once the status line and the headers have been written to out
	closeAfter  bool         // set if the connection must close after this response
	chunked     bool         // set if the body uses the chunked transfer encoding
	body        []byte       // the part of the body that has not been sent yet
	out         bytes.Buffer // the bytes of one write to the connection
	date        dateCache
}

func newResponse(c *conn) *response {
	w := responsePool.Get().(*response)
	*w = response{conn: c, header: w.header, body: w.body[:0], out: w.out, date: w.date}
	clear(w.header)
	return w
}

// release returns the response to the pool, unless its buffer has grown too large to keep.
func (w *response) release() {
	w.conn = nil
	if w.out.Cap() <= 4*maxBufferedBytes {
		responsePool.Put(w)
	}
}

func (w *response) Header() http.Header { return w.header }

func (w *response) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
	}
}

// Write buffers p if it fits, and otherwise sends the buffer and p. A body that outgrows the buffer is
// chunked, unless the handler has set a Content-Length.
func (w *response) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if len(w.body)+len(p) <= maxBufferedBytes {
		w.body = append(w.body, p...)
		return len(p), nil
	}
	_, hasLength := w.header["Content-Length"]
	w.chunked = !hasLength
	if hasLength && len(p) > 2*maxBufferedBytes {
		return w.sendWithoutCopy(p)
	}
	return len(p), w.send(p, false)
}

// sendWithoutCopy sends what is buffered, and then writes p straight to the connection. That saves
// copying a large p, but works only if the response is not chunked.
func (w *response) sendWithoutCopy(p []byte) (int, error) {
	err := w.send(nil, false)
	if err != nil {
		return 0, err
	}
	return w.conn.Write(p)
}

// SetWriteDeadline lets a handler set the deadline through an http.ResponseController.
func (w *response) SetWriteDeadline(deadline time.Time) error {
	w.conn.writeDeadline = deadline
	return w.conn.SetWriteDeadline(deadline)
}

// send writes three things to the connection in one call: the status line and headers if they are
// still unsent, the buffered body, and the bytes in extra. isFinal is set when the handler has returned.
func (w *response) send(extra []byte, isFinal bool) error {
	w.out.Reset()
	if !w.headWritten {
		w.headWritten = true
		w.appendHead(w.conn.server.stopping.Load())
	}
	size := len(w.body) + len(extra)
	isChunk := w.chunked && size > 0
	w.out.Grow(size + len("ffffffff\r\n\r\n")) // leaves room for a chunk's size and line ends
	if isChunk {
		fmt.Fprintf(&w.out, "%x\r\n", size)
	}
	w.out.Write(w.body)
	w.out.Write(extra)
	if isChunk {
		w.out.WriteString("\r\n")
	}
	if w.chunked && isFinal {
		w.out.WriteString("0\r\n\r\n") // an empty chunk ends the body
	}
	w.body = w.body[:0]
	_, err := w.conn.Write(w.out.Bytes())
	return err
}

// appendHead appends the status line and the headers to out. The order matches net/http's: first the
// handler's headers, sorted by name, and then the headers that the server adds.
func (w *response) appendHead(stopping bool) {
	w.WriteHeader(http.StatusOK)
	w.appendLine("HTTP/1.1 ", strconv.Itoa(w.status), " ", http.StatusText(w.status))
	_ = w.header.Write(&w.out)
	w.appendHeader("Date", w.date.now())
	bodyless := w.status == http.StatusNoContent || w.status == http.StatusNotModified // RFC 9110 §8.6
	_, hasLength := w.header["Content-Length"]
	if w.chunked {
		w.appendHeader("Transfer-Encoding", "chunked")
	} else if !hasLength && !bodyless {
		w.appendHeader("Content-Length", strconv.Itoa(len(w.body)))
	}
	w.closeAfter = w.header.Get("Connection") == "close"
	if stopping && !w.closeAfter {
		w.appendHeader("Connection", "close")
		w.closeAfter = true
	}
	w.out.WriteString("\r\n")
}

func (w *response) appendHeader(name, value string) { w.appendLine(name, ": ", value) }

func (w *response) appendLine(parts ...string) {
	for _, part := range parts {
		w.out.WriteString(part)
	}
	w.out.WriteString("\r\n")
}

// dateCache formats the Date header only once a second.
type dateCache struct {
	second int64
	text   string
}

func (d *dateCache) now() string {
	now := time.Now()
	if now.Unix() != d.second {
		d.second, d.text = now.Unix(), now.UTC().Format(http.TimeFormat)
	}
	return d.text
}
