package fastpath

import (
	"context"
	"time"
)

// This file stops a Server.

// firstRequestGrace is how long Shutdown waits for new connections to send their first request. It
// allows for a TLS handshake with a distant client.
const firstRequestGrace = time.Second

// Shutdown stops the server gracefully, in three steps:
//
//  1. It closes the listener.
//  2. It waits up to a second for the first request of each new connection. If such a
//     connection were closed instead, a proxy that had just sent a request on it could not know
//     whether the request was executed, and so could not safely retry it on another server.
//  3. It closes the idle connections, and waits for the requests in flight.
//
// If ctx ends first, Shutdown closes all remaining connections.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stopping.Store(true)
	s.mu.Lock()
	l := s.listener
	s.mu.Unlock()
	if l != nil {
		l.Listener.Close()
	}

	begin := time.Now()
	for s.hasPendingConns() && time.Since(begin) < firstRequestGrace && ctx.Err() == nil {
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

// Close closes the listener and all connections at once.
func (s *Server) Close() error {
	s.closeConns(true)
	return s.Server.Close()
}

// hasPendingConns reports whether any connection is pending (see conn.pending), or whether the listener
// may still add a connection to s.conns.
func (s *Server) hasPendingConns() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener != nil && s.listener.accepting.Load() {
		return true
	}
	for c := range s.conns {
		if c.pending.Load() {
			return true
		}
	}
	return false
}

// closeConns closes the idle connections on the fast path. If includeBusy is set, it also closes the
// connections that have a request in flight.
func (s *Server) closeConns(includeBusy bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping.Store(true)
	s.closed = true
	for c := range s.conns {
		wasIdle := c.claim()
		if wasIdle || includeBusy {
			c.cancel()
			c.Close()
		}
	}
}
