package rpc

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	netrpc "net/rpc"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"dbdb/raft"
)

// serverConn is one accepted connection. One goroutine reads requests and gives them to the
// handler one after the other: with a goroutine for each, as net/rpc's ServeCodec starts it,
// an AppendEntries that overtakes the one before it would fail the consistency check.
// Another one writes the replies.
type serverConn struct {
	server  *Server
	conn    net.Conn
	peer    raft.NodeID // empty before the hello. Written under server.mu
	kind    connKind    // written with peer
	version byte
	frames  frameReader
	frame   frame // the request that was read last

	ctx    context.Context // its end closes conn
	cancel context.CancelFunc
	once   sync.Once

	unanswered atomic.Int64 // requests read whose reply is not written
	held       atomic.Int64 // bytes of those whose reply is not known

	mu      sync.Mutex
	replies []byte        // frames to write
	n       int64         // how many
	wake    chan struct{} // holds a token while there are any
}

// close ends the connection; the first error is why.
func (c *serverConn) close(err error) {
	c.once.Do(func() {
		c.conn.Close() // before the next connection takes a file descriptor
		c.cancel()
		if offends(err) {
			c.server.complain(hostOf(c.conn.RemoteAddr()), "connection closed", err)
		}
	})
}

// serve runs the connection to its end.
func (c *serverConn) serve() {
	in := bufio.NewReaderSize(c.conn, readBufferBytes)
	h, err := c.hello(in)
	if err != nil {
		c.close(err)
		return
	}
	if !c.server.introduce(c, h) {
		return
	}
	c.server.wg.Go(c.writeReplies)
	c.frames = frameReader{conn: c.conn, in: in, limit: MaxFrameBytes}
	rpc := netrpc.NewServer()
	if err := rpc.RegisterName("Raft", service{c}); err != nil {
		panic("rpc: " + err.Error())
	}
	for c.ctx.Err() == nil {
		_ = rpc.ServeRequest(c) // the codec has closed the connection if it must end
	}
}

func (c *serverConn) hello(in *bufio.Reader) (hello, error) {
	_ = c.conn.SetDeadline(time.Now().Add(helloTimeout)) // fails only on a closed connection, as the hello then does
	h, version, err := receiveHello(c.conn, in, c.server.me, versionOf(c.server.ClusterVersion))
	c.version = version
	if h.leads && c.server.me.isRivalOf(h) && c.server.OnRival != nil {
		c.server.OnRival(h.cluster, h.from)
	}
	if err != nil {
		return hello{}, err
	}
	if h.addr != "" && c.server.OnAddress != nil {
		c.server.OnAddress(h.from, h.addr)
	}
	return h, c.conn.SetDeadline(time.Time{})
}

// reply adds a frame to those that writeReplies will write. It never waits.
func (c *serverConn) reply(k kind, seq uint64, payload func(out []byte) []byte) {
	c.mu.Lock()
	out, err := endFrame(payload(beginFrame(c.replies, k, seq)), len(c.replies))
	c.replies = out
	c.n++
	c.mu.Unlock()
	if err != nil {
		panic("rpc: reply exceeds the maximum frame size: " + err.Error())
	}
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// writeReplies runs until the connection is gone. It writes all replies that are there with
// one system call, as after an fsync that many requests waited for.
func (c *serverConn) writeReplies() {
	var frames []byte
	for {
		select {
		case <-c.wake:
		case <-c.ctx.Done():
			return
		}
		c.mu.Lock()
		frames, c.replies = c.replies, recycled(frames)
		n := c.n
		c.n = 0
		c.mu.Unlock()
		if n == 0 {
			continue // they left with the ones before
		}
		_ = c.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
		if _, err := c.conn.Write(frames); err != nil {
			c.close(err)
			return
		}
		c.unanswered.Add(-n)
	}
}

// offends reports whether the end of a connection is worth a line in the log. That a
// peer went away is not: its own log, or our client's, says so.
func offends(err error) bool {
	ordinary := []error{nil, net.ErrClosed, io.ErrClosedPipe, syscall.ECONNRESET, syscall.EPIPE, errLeftBehind}
	return err != io.EOF && !slices.ContainsFunc(ordinary, func(o error) bool { return errors.Is(err, o) })
}

// hostOf is an address without its port, which changes with each connection.
func hostOf(addr net.Addr) string {
	if host, _, err := net.SplitHostPort(addr.String()); err == nil {
		return host
	}
	return addr.String()
}
