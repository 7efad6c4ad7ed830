package connlimit

import (
	"context"
	"io"
	"net"
	"net/http"
	"time"
)

// This file makes sure that a client receives its response even if it half-closes the connection, or is
// still sending a request that the node has rejected.

// connKey is the context key for a request's *limitedConn. Requests on the fast path do not have it.
type connKey struct{}

// WithConn stores a connection's *limitedConn in its context. Package fastpath wraps every connection
// that it hands to net/http, and NetConn unwraps it.
func WithConn(ctx context.Context, c net.Conn) context.Context {
	wrapper := c.(interface{ NetConn() net.Conn })
	return context.WithValue(ctx, connKey{}, wrapper.NetConn())
}

// Handler wraps the handler of a server whose connections come from a Listener.
type Handler struct {
	Next          http.Handler
	IsLongRequest func(*http.Request) bool
}

// ServeHTTP calls h.Next, and makes sure that the client can receive the response.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	conn, viaNetHTTP := r.Context().Value(connKey{}).(*limitedConn)
	// net/http cancels a request when it reads EOF, but a client that half-closes its connection still
	// expects the response. So only long requests, which must notice a disconnect, stay cancelable.
	if viaNetHTTP && !h.IsLongRequest(r) {
		r = r.WithContext(context.WithoutCancel(r.Context()))
	}
	h.Next.ServeHTTP(w, r)
	// net/http discards a short unread body, and calls CloseWrite after a long one. It does neither if the client
	// has asked to close the connection.
	if viaNetHTTP && r.Close && r.ContentLength != 0 {
		_ = http.NewResponseController(w).Flush()
		if _, err := r.Body.Read(nil); err != io.EOF {
			conn.linger()
		}
	}
}

// CloseWrite begins to close the connection. net/http calls it after a response, if the client may still be
// sending the request.
func (c *limitedConn) CloseWrite() error {
	c.linger()
	return nil
}

// linger closes the connection in stages (RFC 9112 §9.6): it ends the response, and then discards the rest of
// the request. Closing a socket with unread data would reset the connection. Many clients would then lose the
// response, because they read it only after sending the whole body.
func (c *limitedConn) linger() {
	if c.hasLingered || !c.isTracked() {
		return
	}
	c.hasLingered = true
	c.beginWait() // lets a new client evict this connection
	if conn, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		_ = conn.CloseWrite()
	}
	buf := make([]byte, 16<<10)
	for begin := time.Now(); time.Since(begin) < TransferTimeout; {
		_ = c.SetReadDeadline(time.Now().Add(stalledAfter))
		// Discarded bytes take no memory, so this read bypasses the accounting of limitedConn.Read.
		_, err := c.Conn.Read(buf)
		if err != nil {
			return
		}
	}
}

// isTracked reports whether c still counts against the connection limit.
func (c *limitedConn) isTracked() bool {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	return c.element != nil
}
