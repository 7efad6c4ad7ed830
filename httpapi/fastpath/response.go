package fastpath

import (
	"bytes"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// maxKeptBytes is the largest part of an answer that is kept until the handler returns. Every
// connection whose client stops reading holds about twice as much.
const maxKeptBytes = 16 << 10

// responses are those without a request. Connections are idle most of the time, so each of
// them must not keep the memory of its last answer.
var responses = sync.Pool{New: func() any { return &response{header: http.Header{}} }}

// response is a ResponseWriter that keeps a short answer until the handler returns.
type response struct {
	conn    *conn
	header  http.Header
	status  int  // 0 until WriteHeader
	begun   bool // the head is in out, or was sent
	last    bool // the connection closes after this answer
	chunked bool
	body    []byte
	out     bytes.Buffer
}

func newResponse(c *conn) *response {
	w := responses.Get().(*response)
	*w = response{conn: c, header: w.header, body: w.body[:0], out: w.out}
	clear(w.header)
	return w
}

func (w *response) release() {
	w.conn = nil
	if w.out.Cap() <= 4*maxKeptBytes {
		responses.Put(w)
	}
}

func (w *response) Header() http.Header { return w.header }

func (w *response) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
	}
}

// Write buffers a short response, and streams a long one: chunked, unless it has a Content-Length.
func (w *response) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if len(w.body)+len(p) <= maxKeptBytes {
		w.body = append(w.body, p...)
		return len(p), nil
	}
	_, sized := w.header["Content-Length"]
	w.chunked = !sized
	if sized && len(p) > 2*maxKeptBytes {
		return w.sendWithoutCopy(p)
	}
	return len(p), w.send(p, false)
}

// sendWithoutCopy sends the buffered part of a response that has a Content-Length, and then p.
func (w *response) sendWithoutCopy(p []byte) (int, error) {
	if err := w.send(nil, false); err != nil {
		return 0, err
	}
	return w.conn.Write(p)
}

// SetWriteDeadline serves http.ResponseController.
func (w *response) SetWriteDeadline(deadline time.Time) error {
	w.conn.writeDeadline = deadline
	return w.conn.SetWriteDeadline(deadline)
}

// send sends what net/http would: the handler's headers by name, those that the server adds,
// the buffered part of the body, and then more.
func (w *response) send(more []byte, final bool) error {
	w.out.Reset()
	if !w.begun {
		w.begun = true
		w.appendHead(w.conn.server.stopping.Load())
	}
	size := len(w.body) + len(more)
	isChunk := w.chunked && size > 0
	w.out.Grow(size + len("ffffffff\r\n\r\n"))
	if isChunk {
		fmt.Fprintf(&w.out, "%x\r\n", size)
	}
	w.out.Write(w.body)
	w.out.Write(more)
	if isChunk {
		w.out.WriteString("\r\n")
	}
	if w.chunked && final {
		w.out.WriteString("0\r\n\r\n")
	}
	w.body = w.body[:0]
	_, err := w.conn.Write(w.out.Bytes())
	return err
}

func (w *response) appendHead(stopping bool) {
	w.WriteHeader(http.StatusOK)
	w.out.WriteString("HTTP/1.1 " + strconv.Itoa(w.status) + " " + http.StatusText(w.status) + "\r\n")
	_ = w.header.Write(&w.out)
	w.add("Date", time.Now().UTC().Format(http.TimeFormat))
	bodyless := w.status == http.StatusNoContent || w.status == http.StatusNotModified // RFC 9110 §8.6
	if _, has := w.header["Content-Length"]; w.chunked {
		w.add("Transfer-Encoding", "chunked")
	} else if !has && !bodyless {
		w.add("Content-Length", strconv.Itoa(len(w.body)))
	}
	w.last = w.header.Get("Connection") == "close"
	if stopping && !w.last {
		w.add("Connection", "close")
		w.last = true
	}
	w.out.WriteString("\r\n")
}

// add adds a header to the head.
func (w *response) add(name, value string) {
	for _, part := range []string{name, ": ", value, "\r\n"} {
		w.out.WriteString(part)
	}
}
