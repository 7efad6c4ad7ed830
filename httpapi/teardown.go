package httpapi

import (
	"context"
	"io"
	"net"
	"net/http"
	"time"
)

// connKey is the context key of the *limitedConn of a request that net/http serves.
type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c.(interface{ NetConn() net.Conn }).NetConn())
}

// serveAccepted is ServeHTTP plus the connection teardown of RFC 9112 §9.6, which net/http lacks.
func (s *Server) serveAccepted(w http.ResponseWriter, r *http.Request) {
	conn, viaNetHTTP := r.Context().Value(connKey{}).(*limitedConn)
	// net/http cancels a request at EOF, but a client that half-closes still expects the response.
	if viaNetHTTP && !endsAtEOF(r) {
		r = r.WithContext(context.WithoutCancel(r.Context()))
	}
	s.ServeHTTP(w, r)
	if viaNetHTTP && r.ContentLength != 0 {
		// This completes the response, unless it is a list, which has read the body. net/http skips a short
		// unread body, and disables keep-alive otherwise.
		_ = http.NewResponseController(w).Flush()
		if _, err := r.Body.Read(nil); err != io.EOF && err != http.ErrBodyReadAfterClose {
			conn.linger()
		}
	}
}

// endsAtEOF reports whether a request must notice that its client has left: a watch releases its slot, and a
// lock waiter leaves the queue.
func endsAtEOF(r *http.Request) bool {
	return r.URL.Path == listPath && r.URL.Query().Get("watch") == "true" ||
		r.URL.Path == queuePath && r.URL.Query().Get("wait") == "true"
}

// linger discards the rest of a request that was answered early. Closing with unread data would reset
// the connection, and many clients read the response only after sending the whole body.
func (c *limitedConn) linger() {
	if !c.isTracked() {
		return
	}
	c.wait() // a new client may evict it
	if conn, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		_ = conn.CloseWrite()
	}
	buf := make([]byte, pieceBytes)
	for begin := time.Now(); time.Since(begin) < transferTimeout; {
		_ = c.SetReadDeadline(time.Now().Add(stalledAfter))
		if _, err := c.Conn.Read(buf); err != nil { // discarded bytes do not count against maxArriving
			return
		}
	}
}

// isTracked reports whether c still counts against the connection limit.
func (c *limitedConn) isTracked() bool {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	return c.place != nil
}
