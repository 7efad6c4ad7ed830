package rpc

import (
	"errors"
	"slices"
)

// This file limits the number of connections that a Server keeps open.

const (
	defaultMaxConns = 256
	// maxConnsPerPeer limits the connections of one kind from one peer. It is more than 1, because
	// a peer may dial again before this server notices that the old connection broke. Each kind is
	// counted separately. Otherwise repeated reconnects for a snapshot could evict the connection
	// that carries heartbeats.
	maxConnsPerPeer = 4
)

var errTooManyConns = errors.New("connection limit reached")

// makeRoom reports whether the server can take another connection. At the limit, it closes the
// oldest connection that has not completed its handshake, so that a flood of silent connections
// cannot lock out the members. The caller holds mu.
func (s *Server) makeRoom() bool {
	if len(s.conns) < s.MaxConnections {
		return true
	}
	i := slices.IndexFunc(s.conns, func(c *serverConn) bool { return c.peer == "" })
	if i < 0 {
		return false
	}
	s.conns[i].close(errTooManyConns)
	s.conns = slices.Delete(s.conns, i, i+1)
	return true
}

// registerPeer sets c.peer and c.kind after a successful handshake. If the peer now has too many
// connections of that kind, registerPeer closes the oldest. It returns false if c has already been
// closed.
func (s *Server) registerPeer(c *serverConn, h hello) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.ctx.Err() != nil {
		return false
	}
	c.peer, c.kind = h.from, h.kind
	var same []*serverConn
	for _, other := range s.conns {
		if other.peer == c.peer && other.kind == c.kind && other.ctx.Err() == nil {
			same = append(same, other)
		}
	}
	if len(same) > maxConnsPerPeer {
		same[0].close(errTooManyConns)
	}
	return true
}
