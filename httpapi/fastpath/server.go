// Package fastpath serves simple HTTP requests for a third less CPU than net/http, which
// starts a goroutine, sets four deadlines, and makes a Request, a header map and a context
// for each request.
//
// A request is simple if nothing about it needs interpretation: see parse. At the first
// request that is not, net/http takes over the connection, and reads that request from its
// first byte. This keeps the two parsers from disagreeing about a request.
//
// The handler is the same for both. For a simple request it must accept that
//   - Request.Header has only Server.PassedHeaders, and is reused for the next request;
//   - the context ends when the server closes the connection, not with the request or at the
//     client's EOF, which may be a half-close;
//   - a body needs a Content-Type;
//   - the response is buffered until the handler returns, unless it is large, and cannot be flushed.
package fastpath

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// Server is an http.Server with a fast path. Its ReadHeaderTimeout, IdleTimeout and
// WriteTimeout must be set.
type Server struct {
	http.Server
	// Unusual are paths that go to net/http, for example because they depend on a header.
	Unusual []string
	// NeedsNetHTTP, if set, selects further requests that go to net/http.
	NeedsNetHTTP func(*http.Request) bool
	// PassedHeaders may be in a simple request once each, and the handler sees them. Their names are canonical.
	PassedHeaders []string

	stopping atomic.Bool
	mu       sync.Mutex
	listener *listener
	conns    map[*conn]struct{} // on the fast path
	ended    bool               // conns takes no more
	running  sync.WaitGroup     // of conns
}

// Serve answers the connections of ln until Shutdown; then it returns http.ErrServerClosed.
func (s *Server) Serve(ln net.Listener) error {
	l := &listener{Listener: ln, server: s, closed: make(chan struct{})}
	s.mu.Lock()
	s.listener = l
	s.mu.Unlock()
	return s.Server.Serve(l)
}

// listener starts each connection on the fast path. It leaves errors to net/http, which
// pauses after a temporary one, such as too many open files.
type listener struct {
	net.Listener
	server *Server
	closed chan struct{} // by net/http
	// accepts is set until Accept fails: a connection may have been accepted just before the port closed.
	accepts atomic.Bool
}

// Close is for net/http, which calls it once.
func (l *listener) Close() error {
	close(l.closed)
	return l.Listener.Close()
}

// Accept returns only errors.
func (l *listener) Accept() (net.Conn, error) {
	l.accepts.Store(true)
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			l.accepts.Store(false)
			if l.server.stopping.Load() {
				<-l.closed // Shutdown was first
			}
			return nil, err
		}
		l.server.start(c)
	}
}

func (s *Server) start(accepted net.Conn) {
	c := newConn(s, accepted)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		c.Close()
		return
	}
	if s.conns == nil {
		s.conns = map[*conn]struct{}{}
	}
	s.conns[c] = struct{}{}
	s.running.Go(func() {
		c.serve()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.conns, c)
	})
}

// Close closes the listener and all connections.
func (s *Server) Close() error {
	s.closeConns(true)
	return s.Server.Close()
}

// firstRequest is how long a new connection has to send its request while the server stops. It
// allows for a TLS handshake with a distant client.
const firstRequest = time.Second

// Shutdown closes the listener. Who connected just before gets an answer, as a proxy cannot know whether
// another server may repeat the request. Then it closes the idle connections, and waits for the requests in
// progress. When ctx ends, it closes their connections too.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stopping.Store(true)
	s.mu.Lock()
	l := s.listener
	s.mu.Unlock()
	if l != nil {
		l.Listener.Close()
	}
	for begin := time.Now(); s.isUndecided() && time.Since(begin) < firstRequest && ctx.Err() == nil; {
		time.Sleep(time.Millisecond)
	}
	s.closeConns(false)
	stop := context.AfterFunc(ctx, func() { _ = s.Close() })
	defer stop()
	err := s.Server.Shutdown(ctx)
	s.running.Wait()
	if err != nil {
		err = s.Close()
	}
	return err
}

// isUndecided reports whether a connection is, or may still come: see conn.
func (s *Server) isUndecided() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener != nil && s.listener.accepts.Load() {
		return true
	}
	for c := range s.conns {
		if c.undecided.Load() {
			return true
		}
	}
	return false
}

func (s *Server) closeConns(busyToo bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping.Store(true)
	s.ended = true
	for c := range s.conns {
		if c.busy.CompareAndSwap(false, true) || busyToo {
			c.cancel()
			c.Close()
		}
	}
}

// single is a listener that accepts one connection: the way to hand one to net/http.
type single struct{ net.Conn }

func (l *single) Accept() (net.Conn, error) {
	c := l.Conn
	if l.Conn = nil; c == nil {
		return nil, net.ErrClosed
	}
	return c, nil
}

func (l *single) Addr() net.Addr { return nil }
func (l *single) Close() error   { return nil }
