package fastpath

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"time"
)

// This file hands a connection over to net/http.

// handOver gives the connection to net/http, together with the bytes that the fast path has read
// but not served. It returns when net/http first writes to the connection, or closes it. Until then
// c.pending stays set, so that Shutdown does not stop net/http before it has read the request.
func (c *conn) handOver() {
	_ = c.SetDeadline(time.Time{})
	takenOver, markTakenOver := context.WithCancel(context.Background())
	l := &oneConnListener{handedConn{
		Conn:          c.Conn,
		in:            io.MultiReader(bytes.NewReader(c.buf), c.Conn),
		markTakenOver: markTakenOver,
	}}
	// http.Server.Serve accepts the connection from l, and starts a goroutine to serve it. Serve then
	// calls l.Accept again. That call fails, so Serve returns at once while the goroutine keeps
	// running.
	_ = c.server.Server.Serve(l)
	if l.Conn != nil {
		// net/http did not accept the connection, because it has already stopped.
		c.Close()
		return
	}
	<-takenOver.Done()
}

// handedConn is the connection as net/http sees it. It first replays the bytes that the fast path has
// already read.
type handedConn struct {
	net.Conn
	in            io.Reader
	markTakenOver context.CancelFunc // lets handOver return
}

// NetConn returns the underlying connection, so that an http.Server.ConnContext function can unwrap a
// handedConn.
func (c handedConn) NetConn() net.Conn { return c.Conn }

func (c handedConn) Read(p []byte) (int, error) { return c.in.Read(p) }

func (c handedConn) Write(p []byte) (int, error) {
	c.markTakenOver()
	return c.Conn.Write(p)
}

func (c handedConn) Close() error {
	c.markTakenOver()
	return c.Conn.Close()
}

// CloseWrite passes the call on, if the underlying connection supports it. The embedded net.Conn would hide it.
func (c handedConn) CloseWrite() error {
	if conn, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return conn.CloseWrite()
	}
	return errors.ErrUnsupported
}

// oneConnListener is a listener that returns one connection, and then fails. It exists because an
// http.Server takes connections only from a listener.
type oneConnListener struct{ net.Conn }

func (l *oneConnListener) Accept() (net.Conn, error) {
	c := l.Conn
	if c == nil {
		return nil, net.ErrClosed
	}
	l.Conn = nil
	return c, nil
}

func (l *oneConnListener) Addr() net.Addr { return nil }
func (l *oneConnListener) Close() error   { return nil }
