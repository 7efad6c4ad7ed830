package rpc

import (
	"time"

	"dbdb/raft"
)

// This file keeps a snapshot moving when only its own connection fails. A stateful firewall may cut
// that connection and spare the Raft connection. The follower would then never catch up. It would not
// help to elect another leader either, because it still hears the heartbeats.

// snapshotPingTimeout applies to a ping on the snapshot connection. It is longer than a heartbeat's
// timeout, because closing a connection that has only lost a few packets wastes a whole chunk.
const snapshotPingTimeout = 3 * time.Second

// checkSnapshotConn pings the snapshot connection if a chunk is waiting there and nothing arrives. The
// peer replies to a ping without its disk, so a broken connection is closed long before the chunk's
// timeout. If the peer's machine has rebooted, the ping makes it reset the connection at once.
func (c *Client) checkSnapshotConn(to raft.NodeID) {
	s := c.existingSender(to, forSnapshots)
	if s == nil || !s.needsPing() {
		return
	}
	timeout := snapshotPingTimeout
	if !s.canFragment() {
		timeout = snapshotTimeout // The ping has to wait behind the whole chunk.
	}
	c.ping(to, forSnapshots, timeout, func() {})
}

// needsPing reports whether the newest pending call is a chunk, and the open connection has received
// nothing for pingInterval. A ping becomes the newest call, so pings do not pile up.
func (s *sender) needsPing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn == nil || len(s.pending) == 0 {
		return false
	}
	newest := s.pending[len(s.pending)-1]
	return newest.kind == kindInstallSnapshotArgs && time.Since(s.lastReceived) >= pingInterval
}

// chunkNeedsRaftConn reports whether the snapshot connection could not be opened, and the Raft
// connection can replace it. That takes fragments, between which the heartbeats can pass.
func (c *Client) chunkNeedsRaftConn(to raft.NodeID) bool {
	snapshotSender := c.existingSender(to, forSnapshots)
	if snapshotSender == nil || !snapshotSender.hasFailedToConnect() {
		return false
	}
	raftSender := c.existingSender(to, forRaft)
	return raftSender != nil && raftSender.canFragment()
}

// hasFailedToConnect reports whether the sender has backed off, and has not connected since.
func (s *sender) hasFailedToConnect() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conn == nil && s.nextDial.After(s.lastReceived)
}

// canFragment reports whether the connection is open, and its protocol version has fragments.
func (s *sender) canFragment() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conn != nil && s.conn.version >= fragmentsVersion
}
