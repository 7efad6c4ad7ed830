package fastpath

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"
)

// This file accepts connections, and serves each of them on the fast path. Read it first.

// Server is an http.Server with a fast path. Its ReadHeaderTimeout, IdleTimeout and WriteTimeout must
// be set. The fast path does not count headers, so MaxHeaderValueCount must admit all that fit into MaxHeaderBytes.
type Server struct {
	http.Server
	// Unusual lists the paths that net/http must serve, for example because their handler needs
	// headers that are not in PassedHeaders.
	Unusual []string
	// NeedsNetHTTP, if set, reports whether net/http must serve a request even though it is simple.
	NeedsNetHTTP func(*http.Request) bool
	// PassedHeaders lists the headers that the handler sees on the fast path. The names must be in
	// canonical form.
	PassedHeaders []string

	stopping atomic.Bool    // set by Shutdown and Close; each connection then closes after its response
	running  sync.WaitGroup // counts the goroutines that serve conns

	mu       sync.Mutex
	listener *listener
	conns    map[*conn]struct{} // the connections on the fast path
	closed   bool               // set by closeConns; later connections are closed at once
}

// Serve serves the connections that ln accepts. After Shutdown, it returns http.ErrServerClosed.
func (s *Server) Serve(ln net.Listener) error {
	l := &listener{Listener: ln, server: s, closed: make(chan struct{})}
	s.mu.Lock()
	s.listener = l
	s.mu.Unlock()
	return s.Server.Serve(l)
}

// listener is the listener that Serve gives to net/http. Its Accept diverts every connection to the
// fast path, and returns only errors. net/http still runs the accept loop, because it knows how to
// retry after a temporary error, such as too many open files.
type listener struct {
	net.Listener
	server *Server
	// closed is closed when net/http closes the listener.
	closed chan struct{}
	// accepting is set while Accept runs. Shutdown waits for it to clear, because a connection that arrived
	// just before the port closed may not be in Server.conns yet.
	accepting atomic.Bool
}

// Accept serves every new connection on the fast path instead of returning it. It returns only when the
// underlying listener fails.
func (l *listener) Accept() (net.Conn, error) {
	l.accepting.Store(true)
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			l.accepting.Store(false)
			if l.server.stopping.Load() {
				// Shutdown closes the underlying listener before it stops net/http. If Accept returned
				// now, Serve would return err. Once net/http has stopped, Serve returns
				// http.ErrServerClosed instead.
				<-l.closed
			}
			return nil, err
		}
		l.server.start(c)
	}
}

// Close panics if it is called twice. Only net/http may call it, and net/http calls it once.
func (l *listener) Close() error {
	close(l.closed)
	return l.Listener.Close()
}

// start serves a new connection on a goroutine of its own.
func (s *Server) start(accepted net.Conn) {
	c := newConn(s, accepted)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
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
