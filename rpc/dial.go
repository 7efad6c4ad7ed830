package rpc

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	netrpc "net/rpc"
	"slices"
	"time"

	"dbdb/raft"
)

// This file opens a sender's connections, backs off after failures, and reports which peers are
// reachable. A first reading can skip it.

// connect opens a connection to the peer's configured address. If that fails, the peer may have
// moved, so connect tries the address recorded by Moved.
func (s *sender) connect() error {
	err := s.connectTo(s.addr)
	if err == nil {
		s.client.advertisedAddrs.Delete(s.peer)
		return nil
	}
	advertised, found := s.client.advertisedAddrs.Load(s.peer)
	if !found || advertised == s.addr {
		return err
	}
	if retryErr := s.connectTo(advertised.(string)); retryErr != nil {
		return err // Report the failure at the configured address.
	}
	return nil
}

// Moved records the address that a member advertises as its own. The client falls back to that
// address when it cannot connect to the member's configured address. The fallback is needed after a
// majority has moved, because then there is no leader to update the configuration.
//
// Moved does nothing while the member is reachable, because the new address may belong to a server
// that runs on a copy of the member's data directory.
func (c *Client) Moved(id raft.NodeID, addr string) {
	c.mu.Lock()
	_, isMember := c.members.Member(id)
	c.mu.Unlock()
	if isMember && !c.Reachable(id) {
		c.advertisedAddrs.Store(id, addr)
	}
}

// connectTo dials addr, completes the handshake, and starts net/rpc's reader goroutine.
func (s *sender) connectTo(addr string) error {
	ctx, cancel := context.WithTimeout(s.ctx, s.client.opts.DialTimeout)
	defer cancel()
	h := hello{
		cluster:  s.client.me.Cluster,
		from:     s.client.me.Self,
		to:       s.peer,
		kind:     s.kind,
		isLeader: s.isReplicating(),
	}
	conn, err := s.client.opts.dial(ctx, addr, h)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		conn.Close()
		return s.ctx.Err()
	}
	conn.sender = s
	conn.flow = newFlowControl()
	s.connAddr = addr
	s.conn = conn // From here on, sender.close closes the connection.
	s.lastReceived = time.Now()
	s.client.wg.Add(1) // This counts net/rpc's reader, until stopReading.
	conn.rpc = netrpc.NewClientWithCodec(conn)
	return nil
}

// isReplicating reports whether an AppendEntries or an InstallSnapshot is pending. That is how the
// transport knows that this server is the leader.
func (s *sender) isReplicating() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.pending, (*call).isReplication)
}

// dial connects to a server and completes the handshake, in the newest protocol version that both
// sides support.
//
// A server that is too old for the cluster is rejected only after it has received the hello. That
// server may belong to a cluster that was started by accident, and the hello is its only way to
// learn of this cluster. See Server.OnRival.
func (o Options) dial(ctx context.Context, addr string, h hello) (*clientConn, error) {
	conn, err := o.dialVersion(ctx, addr, h, newestVersion)
	if older, ok := errors.AsType[olderVersionError](err); ok {
		conn, err = o.dialVersion(ctx, addr, h, byte(older))
	}
	if err != nil {
		return nil, err
	}
	if reason := tooOldReason(h.to, conn.version, clusterVersion(o.ClusterVersion)); reason != "" {
		conn.Close()
		return nil, &RefusedError{reason}
	}
	return conn, nil
}

// dialVersion connects to a server and attempts the handshake in the given protocol version. It
// adds this server's advertised address to the hello.
func (o Options) dialVersion(ctx context.Context, addr string, h hello, version byte) (*clientConn, error) {
	conn, err := o.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	conn = o.Key.secure(conn, tls.Client)
	// The handshake's reads and writes ignore ctx, so interrupt them by closing the connection.
	stopWatching := context.AfterFunc(ctx, func() { conn.Close() })
	if o.Advertise != nil {
		h.addr = o.Advertise(hostOf(conn.LocalAddr()))
	}
	in := bufio.NewReaderSize(conn, readBufferBytes)
	err = clientHandshake(conn, in, h, version)
	inTime := stopWatching()
	if !inTime {
		err = errHandshakeTimeout
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	frames := frameReader{conn: conn, in: in, limit: maxReplyBytes}
	return &clientConn{Conn: conn, version: version, frames: frames}, nil
}

// pingOtherConns opens or checks the other connections to the peer, after this sender has
// connected.
func (s *sender) pingOtherConns() {
	switch {
	case s.kind == forClientRequests:
		// Open the Raft connection now. A follower may not need it until the next election, and
		// dialing then would delay the election by several round trips.
		s.client.ping(s.peer, forRaft, s.client.opts.CallTimeout, func() {})
	case s.kind == forRaft && s.client.isConnected(s.peer, forSnapshots):
		// The peer's machine may have rebooted, leaving the snapshot connection dead. A chunk in
		// flight would then wait for its whole timeout, and could hold up commits. Sending any data
		// makes the rebooted machine reset the old connection at once.
		s.client.ping(s.peer, forSnapshots, snapshotTimeout, func() {})
	}
}

// recordFailure records and logs why a dial or a connection failed, and returns the error for the
// pending calls. The caller holds mu.
//
// If the peer has sent a frame since the last dial, the sender may dial again at once. Otherwise it
// backs off. A successful handshake is not enough, because a peer that closes every connection
// after the handshake would then be dialed once per call.
func (s *sender) recordFailure(err error) error {
	if isOrdinaryClose(err) {
		// The system's error text contains a port that differs for each connection, so the log
		// limiter would not recognize repeats.
		err = errClosedByPeer
	}
	s.lastErr = err
	if s.dials > 0 {
		s.nextDial = time.Now().Add(backoff(s.dials))
	}
	suppressed, shouldLog := s.client.logLimiter.allow(string(s.peer), err.Error(), time.Now())
	if shouldLog {
		s.client.loggedReachable.Delete(s.peer)
		s.client.opts.Logger.Warn(s.peer.Name()+" is unreachable",
			"addr", s.addr, "err", err, "suppressed", suppressed, "connection", s.kind)
	}
	return err
}

// backoff returns how long to wait after the given number of unsuccessful dials. The wait starts at
// 50 ms and doubles up to 1 s. It varies randomly by up to a quarter, so that servers that lost the
// same peer do not all dial it at the same moment.
func backoff(dials int) time.Duration {
	doublings := min(dials-1, 5)
	wait := min(50*time.Millisecond<<doublings, time.Second)
	return wait - wait/4 + rand.N(wait/2)
}

// logReachable logs the peer's first reply, and its first reply after each logged failure. The
// caller holds mu.
func (s *sender) logReachable() {
	_, alreadyLogged := s.client.loggedReachable.LoadOrStore(s.peer, true)
	if !alreadyLogged {
		s.client.opts.Logger.Info(s.peer.Name()+" is reachable", "addr", s.connAddr, "connection", s.kind)
	}
}

// Reachable reports whether the Raft connection to a member is open and has completed its
// handshake. The connections for snapshots and client requests do not count. Connections are dialed
// on demand, so a member is not reachable before the first call to it.
func (c *Client) Reachable(id raft.NodeID) bool { return c.isConnected(id, forRaft) }

func (c *Client) isConnected(peer raft.NodeID, kind connKind) bool {
	c.mu.Lock()
	s := c.senders[senderKey{peer, kind}]
	c.mu.Unlock()
	return s != nil && s.isConnected()
}

func (s *sender) isConnected() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conn != nil
}

// Refusal returns the reason why the latest handshake with a member was rejected, by either side.
// It returns "" if the member is connected, or is unreachable for another reason.
func (c *Client) Refusal(id raft.NodeID) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, kind := range []connKind{forRaft, forClientRequests} {
		if s := c.senders[senderKey{id, kind}]; s != nil {
			if reason := s.rejectionReason(); reason != "" {
				return reason
			}
		}
	}
	return ""
}

func (s *sender) rejectionReason() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if rejection, ok := errors.AsType[*RefusedError](s.lastErr); ok && s.conn == nil {
		return rejection.Reason
	}
	return ""
}
