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

// ServeHTTP calls h.Next. If the client is then still sending its body, ServeHTTP closes the connection
// in stages (RFC 9112 §9.6), so that the client does not lose the response.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	conn, viaNetHTTP := r.Context().Value(connKey{}).(*limitedConn)
	// net/http cancels a request when it reads EOF, but a client that half-closes its connection still
	// expects the response. So only long requests, which must notice a disconnect, stay cancelable.
	if viaNetHTTP && !h.IsLongRequest(r) {
		r = r.WithContext(context.WithoutCancel(r.Context()))
	}
	h.Next.ServeHTTP(w, r)
	if viaNetHTTP && r.ContentLength != 0 {
		// The handler may have responded without reading the body. Flushing sends that response. It also
		// makes net/http discard a short unread body, or disable keep-alive if the body is long.
		_ = http.NewResponseController(w).Flush()
		_, err := r.Body.Read(nil)
		hasUnreadBody := err != io.EOF && err != http.ErrBodyReadAfterClose
		if hasUnreadBody {
			conn.linger()
		}
	}
}

// linger reads and discards the rest of a request whose response has already been sent. Closing a socket
// with unread data would reset the connection. Many clients would then lose the response, because they
// read it only after sending the whole body.
func (c *limitedConn) linger() {
	if !c.isTracked() {
		return
	}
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
