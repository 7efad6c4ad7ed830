package rpc

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"dbdb/raft"
)

// Bounds on what other programs can make a server hold.
const (
	// maxConnections is the default of Server.MaxConnections.
	maxConnections = 256
	// maxConnectionsPerPeer bounds those of one NodeID and kind: the server closes the
	// oldest. It is not 1, because a peer may dial again before we see that the old
	// connection broke. The kinds are counted apart: otherwise a transfer of a snapshot
	// that breaks again and again would close the connection of the heartbeats.
	maxConnectionsPerPeer = 4

	// maxUnanswered and maxHeldBytes bound the requests of one connection that wait
	// for a reply. Our own client stays below.
	maxUnanswered = 4 * maxOpenCalls
	maxHeldBytes  = 96 << 20

	// writeTimeout bounds one write of replies: a peer that does not read them loses its
	// connection.
	writeTimeout = 5 * time.Second
)

// Server receives the calls of other servers and gives them to a Handler.
type Server struct {
	// MaxConnections bounds the open connections, including those before their hello. When a
	// new one would exceed it, the server closes the oldest without a hello; if there is none,
	// the new one. Change it only before Serve.
	MaxConnections int
	// Key is for TLS; the default is none. Change it only before Serve.
	Key *Key
	// OnRival, if set before Serve, is called when the leader of another cluster looks for a
	// member that has this server's name and other data.
	OnRival func(cluster string, leader raft.NodeID)
	// OnRequest, if set before Serve, carries out what other servers send with ClientRequest.
	// done is as for a Handler.
	OnRequest func(request []byte, done func(reply []byte))
	// OnAddress, if set before Serve, is called with the address that a caller gives as its own.
	OnAddress func(from raft.NodeID, addr string)

	// ClusterVersion, if set before Serve, returns the version of the cluster. Callers with an older one
	// are refused.
	ClusterVersion func() uint64

	me         Identity
	handler    Handler
	log        *slog.Logger
	complaints *complaints     // keeps foreign programs from filling the log
	ctx        context.Context // ends with Close
	cancel     context.CancelFunc

	mu    sync.Mutex
	conns []*serverConn // oldest first
	wg    sync.WaitGroup
}

// NewServer makes a server that speaks for me. log may be nil. Serve starts it.
func NewServer(me Identity, handler Handler, log *slog.Logger) *Server {
	s := &Server{MaxConnections: maxConnections, me: me, handler: handler, log: cmp.Or(log, slog.Default()), complaints: newComplaints()}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Serve accepts connections until Close, which makes it return nil, or until the
// listener fails for good. It closes the listener.
func (s *Server) Serve(l net.Listener) error {
	defer l.Close()
	defer context.AfterFunc(s.ctx, func() { l.Close() })()
	pause := time.Duration(0)
	for {
		conn, err := l.Accept()
		var temporary interface{ Temporary() bool }
		switch {
		case err == nil:
			pause = 0
			s.start(conn)
		case s.ctx.Err() != nil:
			return nil
		case errors.As(err, &temporary) && temporary.Temporary():
			// As a rule, there are no more file descriptors. Other servers must be able to
			// connect when that has passed.
			pause = min(max(2*pause, 5*time.Millisecond), time.Second)
			s.complain("accept", "cannot accept connections", err)
			select {
			case <-time.After(pause):
			case <-s.ctx.Done():
			}
		default:
			return err
		}
	}
}

// Close closes all listeners and connections and waits until the server's goroutines have
// ended. Close the server before the node that handles its calls: a Handler that blocks
// would block Close, too.
func (s *Server) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.wg.Wait()
}

// start serves a new connection, unless there are too many.
func (s *Server) start(conn net.Conn) {
	conn = s.Key.secure(conn, tls.Server)
	c := &serverConn{server: s, conn: conn, wake: make(chan struct{}, 1)}
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	context.AfterFunc(c.ctx, func() { conn.Close() })
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.makeRoom() {
		c.close(errTooMany)
	} else if s.ctx.Err() == nil {
		s.conns = append(s.conns, c)
		s.wg.Go(func() {
			defer s.forget(c)
			c.serve()
		})
	}
}

var errTooMany = errors.New("connection limit reached")

// makeRoom keeps the number of connections below MaxConnections, at the cost of the
// oldest one before its hello: a flood of silent connections must not lock the
// members out. The caller holds mu.
func (s *Server) makeRoom() bool {
	if len(s.conns) < s.MaxConnections {
		return true
	}
	k := slices.IndexFunc(s.conns, func(c *serverConn) bool { return c.peer == "" })
	if k < 0 {
		return false
	}
	s.conns[k].close(errTooMany)
	s.conns = slices.Delete(s.conns, k, k+1)
	return true
}

// introduce notes whose connection c is and what for, and closes the oldest of the same
// peer and kind if there are too many. It returns false if c itself was closed meanwhile.
func (s *Server) introduce(c *serverConn, h hello) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.ctx.Err() != nil {
		return false
	}
	c.peer, c.kind = h.from, h.kind
	var same []*serverConn
	for _, o := range s.conns {
		if o.peer == c.peer && o.kind == c.kind && o.ctx.Err() == nil {
			same = append(same, o)
		}
	}
	if len(same) > maxConnectionsPerPeer {
		same[0].close(errTooMany)
	}
	return true
}

func (s *Server) forget(c *serverConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = slices.DeleteFunc(s.conns, func(o *serverConn) bool { return o == c })
}

// complain logs a failure, within the limits for its key.
func (s *Server) complain(key, what string, err error) {
	if suppressed, ok := s.complaints.allow(key, err.Error(), time.Now()); ok {
		s.log.Warn("raft port: "+what, "from", key, "err", err, "suppressed", suppressed)
	}
}
