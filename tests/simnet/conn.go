package simnet

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	defaultWindow   = 256 << 10
	maxSegmentBytes = 16 << 10
)

// conn is one end of a connection.
type conn struct {
	network       *Network
	process       *Process  // nil until a listener has taken the connection
	listener      *listener // the one that got the SYN
	peer          *conn
	local, remote netip.AddrPort

	dialed      bool // by this end
	spared      bool // by firewalls
	established bool
	closed      bool  // by its process
	err         error // why the connection broke

	reading  direction
	received []byte // not read yet
	eof      bool   // the peer will write no more

	writing     direction
	queue       []segment // written, and not arrived yet
	arrival     *time.Timer
	unread      int // bytes that the peer has not read yet
	writeClosed bool
}

// direction is where the readers, or the writers, of a connection wait.
type direction struct {
	changed  sync.Cond
	deadline time.Time
}

// newConnection creates both ends, and returns the one that dials.
func newConnection(n *Network, local, remote netip.AddrPort) *conn {
	newEnd := func(local, remote netip.AddrPort) *conn {
		c := &conn{network: n, local: local, remote: remote}
		c.reading.changed.L = &n.mu
		c.writing.changed.L = &n.mu
		return c
	}
	client, server := newEnd(local, remote), newEnd(remote, local)
	client.peer, server.peer = server, client
	client.dialed = true
	return client
}

// connect performs the handshake.
func (c *conn) connect(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() {
		c.network.mu.Lock()
		defer c.network.mu.Unlock()
		c.wake()
	})
	defer stop()
	c.send(segment{kind: syn})
	err := c.await(&c.writing, func() bool { return c.established || c.err != nil || ctx.Err() != nil })
	switch {
	case err != nil || ctx.Err() != nil:
		return cmp.Or(err, ctx.Err())
	case c.established:
		return nil
	case c.err == syscall.ECONNRESET:
		return syscall.ECONNREFUSED
	}
	return c.err
}

// await blocks until ready returns true, the deadline passes or the connection is closed.
func (c *conn) await(d *direction, ready func() bool) error {
	for {
		switch {
		case c.closed:
			return net.ErrClosed
		case c.process.paused:
			d.changed.Wait()
		case !d.deadline.IsZero() && time.Until(d.deadline) <= 0:
			return os.ErrDeadlineExceeded
		case ready():
			return nil
		case d.deadline.IsZero():
			d.changed.Wait()
		default:
			alarm := c.network.after(time.Until(d.deadline), d.changed.Broadcast)
			d.changed.Wait()
			alarm.Stop()
		}
	}
}

func (c *conn) wake() {
	c.reading.changed.Broadcast()
	c.writing.changed.Broadcast()
}

func (c *conn) Read(p []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	err := c.await(&c.reading, func() bool { return len(c.received) > 0 || c.eof || c.err != nil || len(p) == 0 })
	switch {
	case err != nil:
		return 0, opError("read", err)
	case len(c.received) == 0 && c.eof:
		return 0, io.EOF
	case len(c.received) == 0 && c.err != nil:
		return 0, opError("read", c.err)
	}
	n := copy(p, c.received)
	c.received = c.received[n:]
	c.peer.unread -= n
	c.peer.writing.changed.Broadcast()
	return n, nil
}

func (c *conn) Write(p []byte) (written int, err error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	window := cmp.Or(c.link().Window, defaultWindow)
	for written < len(p) {
		err := c.await(&c.writing, func() bool { return c.unread < window || c.err != nil })
		if err != nil {
			return written, opError("write", err)
		}
		if c.err != nil || c.writeClosed {
			return written, opError("write", syscall.EPIPE)
		}
		n := min(len(p)-written, window-c.unread, maxSegmentBytes)
		c.send(segment{kind: payload, data: slices.Clone(p[written : written+n])})
		c.unread += n
		written += n
	}
	return written, nil
}

// CloseWrite tells the peer that no more data follows. This end can still read.
func (c *conn) CloseWrite() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.closeWrite()
	return nil
}

func (c *conn) closeWrite() {
	if !c.writeClosed && c.err == nil {
		c.send(segment{kind: fin})
	}
	c.writeClosed = true
}

func (c *conn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.close()
	return nil
}

func (c *conn) close() {
	if c.closed {
		return
	}
	if len(c.received) > 0 { // Linux tells the peer that its data was not read
		c.abort()
	}
	c.closeWrite()
	c.closed = true
	c.received = nil
	c.process.conns = slices.DeleteFunc(c.process.conns, func(other *conn) bool { return other == c })
	c.wake()
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

func (c *conn) SetReadDeadline(t time.Time) error  { return c.reading.setDeadline(t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.writing.setDeadline(t) }

func (c *conn) SetDeadline(t time.Time) error {
	return cmp.Or(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (d *direction) setDeadline(t time.Time) error {
	d.changed.L.Lock()
	defer d.changed.L.Unlock()
	d.deadline = t
	d.changed.Broadcast()
	return nil
}
