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

const (
	// maxRequestBytes is the size of the largest simple request, with its body.
	maxRequestBytes = 8 << 10
	// deadlineSlack is how early a connection may time out: a request moves a deadline only
	// if that moves it by more.
	deadlineSlack = time.Second
)

// conn is a connection on the fast path.
type conn struct {
	net.Conn
	server *Server
	busy   atomic.Bool // a request is being answered, or Shutdown closed the connection
	// undecided is set while the next request may turn out to need net/http, which answers nothing that it
	// has not read when it stops. That of a new connection is on its way.
	undecided atomic.Bool

	buf     []byte // received and not answered yet
	passed  []passedHeader
	request *http.Request
	cancel  context.CancelFunc // of request
	url     url.URL
	body    bytes.Reader

	readDeadline, writeDeadline time.Time
}

func newConn(s *Server, accepted net.Conn) *conn {
	c := &conn{Conn: accepted, server: s, buf: make([]byte, 0, maxRequestBytes)}
	for _, name := range s.PassedHeaders {
		c.passed = append(c.passed, passedHeader{name: name})
	}
	c.undecided.Store(true)
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.request = (&http.Request{
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, URL: &c.url, Body: io.NopCloser(&c.body),
		Header: http.Header{}, RemoteAddr: accepted.RemoteAddr().String(),
	}).WithContext(ctx)
	return c
}

// serve answers requests until the connection ends or a request is not simple.
func (c *conn) serve() {
	defer c.cancel()
	for c.receive() {
		c.undecided.Store(true)
		if !c.busy.CompareAndSwap(false, true) {
			break
		}
		r, ok := parse(c.buf, c.passed)
		if !ok || c.server.isUnusual(c.setRequest(r)) {
			c.leave()
			return
		}
		c.undecided.Store(false)
		if !c.answer() {
			break
		}
		c.buf = c.buf[:copy(c.buf, c.buf[r.size:])]
		c.busy.Store(false)
		if c.server.stopping.Load() { // since answer, when closeConns found c busy
			break
		}
	}
	c.Close()
}

func (s *Server) isUnusual(r *http.Request) bool {
	return slices.Contains(s.Unusual, r.URL.Path) || s.NeedsNetHTTP != nil && s.NeedsNetHTTP(r)
}

// receive waits for the start of the next request; nearly always all of it arrives at once.
// Like net/http, it ignores less than four bytes after an answer, and line ends after a body.
func (c *conn) receive() bool {
	timeout, least := c.server.ReadHeaderTimeout, 1
	if c.request.Method != "" {
		timeout, least = c.server.IdleTimeout, 4
	}
	for len(c.buf) < least {
		if extend(&c.readDeadline, c.SetReadDeadline, timeout) != nil {
			return false
		}
		n, err := c.Read(c.buf[len(c.buf):cap(c.buf)])
		if err != nil {
			return false
		}
		c.buf = c.buf[:len(c.buf)+n]
	}
	if c.request.Method == http.MethodPost {
		rest := bytes.TrimLeft(c.buf[:4], "\r\n")
		c.buf = c.buf[:copy(c.buf, c.buf[4-len(rest):])]
	}
	return true
}

// extend moves a deadline to timeout from now, unless it is there already but for
// deadlineSlack.
func extend(deadline *time.Time, set func(time.Time) error, timeout time.Duration) error {
	next := time.Now().Add(timeout)
	if next.Sub(*deadline) <= deadlineSlack {
		return nil
	}
	*deadline = next
	return set(next)
}

// leave hands the connection to net/http, with the bytes that have no answer yet. It returns when net/http
// answers them.
func (c *conn) leave() {
	_ = c.SetDeadline(time.Time{})
	decided, decide := context.WithCancel(context.Background())
	l := &single{resumed{c.Conn, io.MultiReader(bytes.NewReader(c.buf), c.Conn), decide}}
	_ = c.server.Server.Serve(l)
	if l.Conn != nil { // the server is stopping
		c.Close()
		return
	}
	<-decided.Done()
}

// resumed is a connection whose first bytes were received already.
type resumed struct {
	net.Conn
	in     io.Reader
	decide context.CancelFunc // see leave
}

// NetConn returns the connection that the listener accepted, for use in Server.ConnContext.
func (c resumed) NetConn() net.Conn { return c.Conn }

func (c resumed) Read(p []byte) (int, error) { return c.in.Read(p) }

func (c resumed) Write(p []byte) (int, error) {
	c.decide()
	return c.Conn.Write(p)
}

func (c resumed) Close() error {
	c.decide()
	return c.Conn.Close()
}

// setRequest fills in the connection's reusable request.
func (c *conn) setRequest(r simpleRequest) *http.Request {
	c.request.Method, c.request.ContentLength = r.method, int64(len(r.body))
	if string(r.host) != c.request.Host {
		c.request.Host = string(r.host)
	}
	if string(r.target) != c.request.RequestURI {
		c.request.RequestURI = string(r.target)
	}
	c.url = url.URL{}
	c.url.Path, c.url.RawQuery, _ = strings.Cut(c.request.RequestURI, "?")
	c.updateHeader()
	c.body.Reset(r.body)
	return c.request
}

// answer reports whether the connection can take another request.
func (c *conn) answer() bool {
	w := newResponse(c)
	defer w.release()
	if extend(&c.writeDeadline, c.SetWriteDeadline, c.server.WriteTimeout) != nil || !c.handle(w) {
		return false
	}
	return w.send(nil, true) == nil && !w.last
}

// updateHeader copies the passed headers into the request. One that is the same as in the previous request,
// such as a token, costs no allocation.
func (c *conn) updateHeader() {
	for _, h := range c.passed {
		if !h.present {
			delete(c.request.Header, h.name)
		} else if old := c.request.Header[h.name]; len(old) != 1 || old[0] != string(h.value) {
			c.request.Header[h.name] = []string{string(h.value)}
		}
	}
}

// handle reports whether the handler returned. A panic ends the connection, as in net/http.
func (c *conn) handle(w http.ResponseWriter) (returned bool) {
	defer func() {
		if p := recover(); p != nil && p != http.ErrAbortHandler {
			cmp.Or(c.server.ErrorLog, log.Default()).Printf("panic serving %v: %v\n%s", c.RemoteAddr(), p, debug.Stack())
		}
	}()
	c.server.Handler.ServeHTTP(w, c.request)
	return true
}
