package httpapi

import (
	"bytes"
	"container/list"
	"net"
	"net/http"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/kvstore/api"
)

const (
	// largeRequest is the size from which a request counts against maxArriving.
	largeRequest = 16 << 10
	// headerFieldBytes is the memory that net/http needs for a header field, however short.
	headerFieldBytes = 100
	// maxArriving limits the bytes of all large requests without an answer. In memory each
	// of them takes several times its size, on its way to the log and to the followers.
	maxArriving = 16 << 20
	// stalledAfter is how long a client may let others wait: with the next byte of a large
	// request when they need its memory, and with its answer when they need its connection.
	stalledAfter = 2 * time.Second
)

// limiter is a listener that bounds what clients occupy: connections, which need file
// descriptors, and the memory of large requests. When a new client needs some, it closes the
// connection that has waited longest for its own client.
type limiter struct {
	net.Listener
	maxConns int
	accepts  atomic.Uint64

	mu       sync.Mutex
	conns    list.List // of *limitedConn; the one whose wait began first is first
	arriving int       // bytes of large requests
	changed  *sync.Cond
}

func newLimiter(ln net.Listener, maxConns int) *limiter {
	l := &limiter{Listener: ln, maxConns: maxConns}
	l.changed = sync.NewCond(&l.mu)
	return l
}

// Accept returns a new connection when there is room for it. If all others have a request in
// progress, it waits until the first client has its answer, or does not read it.
func (l *limiter) Accept() (net.Conn, error) {
	if l.accepts.Add(1)%16 == 0 {
		runtime.Gosched() // a full backlog would start thousands of goroutines at once, and delay heartbeats
	}
	accepted, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.conns.Len() >= l.maxConns {
		if longest := l.takeLongest(func(*limitedConn) bool { return true }); longest != nil {
			longest.Conn.Close()
		} else {
			again := time.AfterFunc(stalledAfter, l.changed.Signal)
			l.changed.Wait()
			again.Stop()
		}
	}
	c := &limitedConn{Conn: accepted, limiter: l}
	c.waitsFrom.Store(1)
	c.place = l.conns.PushBack(c)
	return c, nil
}

// takeLongest removes the connection that has waited longest, of those that may go, or returns
// nil. The caller holds mu, and ends the Read or Write in which the connection waits.
func (l *limiter) takeLongest(mayGo func(*limitedConn) bool) *limitedConn {
	now := time.Now().UnixNano()
	for e := l.conns.Front(); e != nil; e = e.Next() {
		c := e.Value.(*limitedConn)
		from := c.waitsFrom.Load()
		if from != 0 && from <= now && mayGo(c) && c.waitsFrom.CompareAndSwap(from, 0) {
			l.forget(c)
			return c
		}
	}
	return nil
}

// admitLongRequest admits a watch or a wait for a lock. These have a limit of their own, and meanwhile leave the
// limiter, so that they neither evict other connections nor are evicted as idle.
func (s *Server) admitLongRequest(r *http.Request) (release func(), err error) {
	if !s.takeWatchSlot() {
		return nil, api.Busy.Because("this node has reached its limit of %d watches and lock waiters", s.maxWatches)
	}
	c, _ := r.Context().Value(connKey{}).(*limitedConn)
	if c != nil {
		c.limiter.mu.Lock()
		defer c.limiter.mu.Unlock()
		c.limiter.forget(c)
	}
	return func() {
		if c != nil {
			c.limiter.mu.Lock()
			defer c.limiter.mu.Unlock()
			c.place = c.limiter.conns.PushBack(c)
		}
		s.openWatches.Add(-1)
	}, nil
}

func (s *Server) takeWatchSlot() bool {
	for n := s.openWatches.Load(); n < int64(s.maxWatches); n = s.openWatches.Load() {
		if s.openWatches.CompareAndSwap(n, n+1) {
			return true
		}
	}
	return false
}

// forget may be called twice. The caller holds mu.
func (l *limiter) forget(c *limitedConn) {
	if c.place != nil {
		l.conns.Remove(c.place)
		c.place = nil
	}
	l.arriving -= c.arriving
	c.arriving = 0
	l.changed.Signal()
}

// limitedConn waits for its client while it reads a request, and when the client does not read
// the answer.
type limitedConn struct {
	net.Conn
	limiter   *limiter
	waitsFrom atomic.Int64 // in Unix nanoseconds, 1 while it reads; 0 while the server works
	request   int          // the memory of what was read since the last answer
	// headerBytes counts the bytes of the request's header, or is maxHeaderBytes after the header.
	headerBytes int
	refused     bool // the server drops the rest of the request and closes the connection

	// Under limiter.mu:
	place    *list.Element // nil after forget
	arriving int           // part of limiter.arriving
	lastByte time.Time     // of a large request
}

func (c *limitedConn) isStalled() bool {
	return c.arriving > 0 && time.Since(c.lastByte) > stalledAfter
}

// Read returns the busy failure if there is no memory for a large request.
func (c *limitedConn) Read(p []byte) (int, error) {
	if len(p) == 1 { // the server watches for a client that hangs up while it works
		return c.Conn.Read(p)
	}
	c.wait()
	n, err := c.Conn.Read(p)
	if !c.waitsFrom.CompareAndSwap(1, 0) {
		return 0, os.ErrDeadlineExceeded // takeLongest was first, so the request must not be carried out
	}
	c.request += n + headerFieldBytes*c.countHeaderFields(p[:n])
	if err == nil && c.request > largeRequest && !c.refused {
		err = c.limiter.count(c)
		c.refused = err != nil
	}
	return n, err
}

// countHeaderFields returns how many header fields end in the bytes that were just read. It may count
// a few lines of a body too, which only makes the request seem larger.
func (c *limitedConn) countHeaderFields(read []byte) int {
	if c.headerBytes >= maxHeaderBytes {
		return 0
	}
	read = read[:min(len(read), maxHeaderBytes-c.headerBytes)]
	header, _, isComplete := bytes.Cut(read, []byte("\r\n\r\n"))
	c.headerBytes += len(header)
	if isComplete {
		c.headerBytes = maxHeaderBytes
	}
	return bytes.Count(header, []byte("\n"))
}

// Write sends an answer. Its client has some time to read it, as another one that takes the place
// at once would leave it without an answer to a write.
func (c *limitedConn) Write(p []byte) (int, error) {
	c.waitsFrom.CompareAndSwap(0, time.Now().Add(stalledAfter).UnixNano())
	if c.request > largeRequest {
		c.limiter.answered(c)
	}
	c.request = 0
	c.headerBytes = 0
	return c.Conn.Write(p)
}

func (c *limitedConn) Close() error {
	c.limiter.mu.Lock()
	c.limiter.forget(c)
	c.limiter.mu.Unlock()
	return c.Conn.Close()
}

// wait moves c to the end of the list, unless it waits already.
func (c *limitedConn) wait() {
	if c.waitsFrom.Load() == 1 {
		return
	}
	l := c.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.place != nil {
		l.conns.MoveToBack(c.place)
	}
	c.waitsFrom.Store(1)
	l.changed.Signal()
}

// count adds what arrived of a large request.
func (l *limiter) count(c *limitedConn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	more := c.request - c.arriving
	for l.arriving+more > maxArriving {
		stalled := l.takeLongest((*limitedConn).isStalled)
		if stalled == nil {
			return api.Busy.Because("too many large requests are in progress on this node; nothing was done")
		}
		_ = stalled.SetReadDeadline(time.Unix(1, 0)) // its client gets a 408
	}
	l.arriving += more
	c.arriving += more
	c.lastByte = time.Now()
	return nil
}

// answered ends a large request.
func (l *limiter) answered(c *limitedConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.arriving -= c.arriving
	c.arriving = 0
}
