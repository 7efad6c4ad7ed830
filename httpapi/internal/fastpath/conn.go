package fastpath

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// This file serves the requests of one connection, one after another. Read it after server.go.

const (
	// maxRequestBytes is the size of the largest simple request, including its body.
	maxRequestBytes = 8 << 10
	// deadlineSlack saves the cost of setting deadlines for every request. A deadline is moved only if
	// it would move by more than deadlineSlack, so a connection may time out up to that much too early.
	deadlineSlack = time.Second
)

// conn is a connection on the fast path.
type conn struct {
	net.Conn
	server *Server
	// busy keeps a graceful shutdown from closing the connection in the middle of a request. conn.serve
	// sets it for each request. closeConns sets it before it closes an idle connection, so that no further
	// request can begin (see conn.claim).
	busy atomic.Bool
	// pending is set while the connection may yet have to hand a request to net/http: before its first
	// request arrives, while a request is parsed, and during a handover. Shutdown waits for pending
	// connections before it stops net/http, because a stopped http.Server drops any request that it has
	// not read.
	pending atomic.Bool

	buf    []byte             // the bytes that have been received but not yet served
	cancel context.CancelFunc // cancels the context of c.request

	// Every request reuses these fields, which saves their allocations.
	passed  []passedHeader
	request *http.Request
	url     url.URL
	body    bytes.Reader

	// These are the deadlines that were last set on the connection.
	readDeadline, writeDeadline time.Time
}

func newConn(s *Server, accepted net.Conn) *conn {
	c := &conn{Conn: accepted, server: s, buf: make([]byte, 0, maxRequestBytes)}
	for _, name := range s.PassedHeaders {
		c.passed = append(c.passed, passedHeader{name: name})
	}
	c.pending.Store(true)
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	request := &http.Request{
		Proto:      "HTTP/1.1",
		ProtoMajor: 1,
		ProtoMinor: 1,
		URL:        &c.url,
		Header:     http.Header{},
		Body:       io.NopCloser(&c.body),
		RemoteAddr: accepted.RemoteAddr().String(),
	}
	c.request = request.WithContext(ctx)
	return c
}

// serve serves requests until the connection ends, or until a request needs net/http.
func (c *conn) serve() {
	defer c.cancel()
	for c.receive() {
		c.pending.Store(true)
		claimed := c.claim()
		if !claimed {
			break
		}
		r, isSimple := parse(c.buf, c.passed)
		if isSimple {
			c.setRequest(r)
		}
		if !isSimple || c.server.isUnusual(c.request) {
			c.handOver()
			return
		}
		c.pending.Store(false)
		keepAlive := c.respond()
		if !keepAlive {
			break
		}
		c.discard(r.size)
		c.busy.Store(false)
		if c.server.stopping.Load() {
			// closeConns may have skipped this connection while it was busy, so the connection closes itself.
			break
		}
	}
	c.Close()
}

// claim marks an idle connection as busy, and reports whether it was idle. conn.serve calls it before
// each request, and closeConns calls it before closing the connection. Only one of them can succeed, so
// a graceful shutdown never closes a connection whose request has started.
func (c *conn) claim() bool { return c.busy.CompareAndSwap(false, true) }

// isUnusual reports whether Server.Unusual or Server.NeedsNetHTTP sends a simple request to net/http.
func (s *Server) isUnusual(r *http.Request) bool {
	if slices.Contains(s.Unusual, r.URL.Path) {
		return true
	}
	return s.NeedsNetHTTP != nil && s.NeedsNetHTTP(r)
}

// receive waits until buf holds the start of the next request, and returns false if the connection
// ends first. It does not wait for the whole request. A small request nearly always arrives in one
// read, and an incomplete request goes to net/http.
func (c *conn) receive() bool {
	timeout := c.server.ReadHeaderTimeout
	minBytes := 1
	isFirstRequest := c.request.Method == ""
	if !isFirstRequest {
		// Like net/http, consider the connection idle until four bytes have arrived.
		timeout = c.server.IdleTimeout
		minBytes = 4
	}
	for len(c.buf) < minBytes {
		err := extendDeadline(&c.readDeadline, c.SetReadDeadline, timeout)
		if err != nil {
			return false
		}
		n, err := c.Read(c.buf[len(c.buf):cap(c.buf)])
		if err != nil {
			return false
		}
		c.buf = c.buf[:len(c.buf)+n]
	}
	if c.request.Method == http.MethodPost {
		// Some clients send an extra line end after a POST body. Like net/http, skip up to four such bytes.
		rest := bytes.TrimLeft(c.buf[:4], "\r\n")
		c.discard(4 - len(rest))
	}
	return true
}

// discard removes the first n bytes of buf. It moves the rest to the front, so that buf keeps its
// capacity.
func (c *conn) discard(n int) {
	remaining := copy(c.buf, c.buf[n:])
	c.buf = c.buf[:remaining]
}

// extendDeadline sets a deadline to the current time plus timeout, unless that would extend the
// deadline by no more than deadlineSlack.
func extendDeadline(deadline *time.Time, set func(time.Time) error, timeout time.Duration) error {
	next := time.Now().Add(timeout)
	if next.Sub(*deadline) <= deadlineSlack {
		return nil
	}
	*deadline = next
	return set(next)
}

// setRequest fills in the connection's reusable http.Request. It allocates a string for the host or the
// target only if the value differs from the previous request's. The comparison itself allocates
// nothing.
func (c *conn) setRequest(r simpleRequest) {
	c.request.Method = r.method
	c.request.ContentLength = int64(len(r.body))
	if string(r.host) != c.request.Host {
		c.request.Host = string(r.host)
	}
	if string(r.target) != c.request.RequestURI {
		c.request.RequestURI = string(r.target)
	}
	path, query, _ := strings.Cut(c.request.RequestURI, "?")
	c.url = url.URL{Path: path, RawQuery: query}
	c.updateHeader()
	c.body.Reset(r.body)
}

// updateHeader copies the values of Server.PassedHeaders into c.request. A header that has the same
// value as in the previous request, such as a token, costs no allocation.
func (c *conn) updateHeader() {
	for _, h := range c.passed {
		if !h.present {
			delete(c.request.Header, h.name)
			continue
		}
		previous := c.request.Header[h.name]
		if len(previous) != 1 || previous[0] != string(h.value) {
			c.request.Header[h.name] = []string{string(h.value)}
		}
	}
}

// respond runs the handler and sends its response. It reports whether the connection can take another
// request.
func (c *conn) respond() (keepAlive bool) {
	w := newResponse(c)
	defer w.release()
	err := extendDeadline(&c.writeDeadline, c.SetWriteDeadline, c.server.WriteTimeout)
	if err != nil {
		return false
	}
	returned := c.callHandler(w)
	if !returned {
		return false
	}
	err = w.send(nil, true)
	return err == nil && !w.closeAfter
}

// callHandler runs the handler, and returns false if it panics. As in net/http, a panic ends only the
// connection, and is logged unless it is http.ErrAbortHandler.
func (c *conn) callHandler(w http.ResponseWriter) (returned bool) {
	defer func() {
		p := recover()
		if p != nil && p != http.ErrAbortHandler {
			logger := cmp.Or(c.server.ErrorLog, log.Default())
			logger.Printf("panic serving %v: %v\n%s", c.RemoteAddr(), p, debug.Stack())
		}
	}()
	c.server.Handler.ServeHTTP(w, c.request)
	return true
}
