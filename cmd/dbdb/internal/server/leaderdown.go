package server

import (
	"context"
	"time"

	"dbdb/raft"
)

// This file tells Raft when the leader's process has ended.

// checkLeader is called when a peer's connection has ended. If the leader's process has ended too,
// the election need not wait for a timeout.
func (m *membership) checkLeader(ctx context.Context, peer raft.NodeID) {
	if peer == m.node.Status().Leader && m.peers.IsDown(ctx, peer) {
		m.node.PeerDown(peer)
	}
}

// checkSilentLeader is called when a peer's port has refused a connection. If the leader's process ended
// while the network was down, checkLeader has missed that, and this node would wait out a long
// --election-timeout. A firewall may refuse connections too, so the leader must also have been silent for a
// second.
func (b *backend) checkSilentLeader(peer raft.NodeID) {
	m := b.member.Load()
	if m != nil && m.node.Status().LeaderContact >= time.Second {
		m.node.PeerDown(peer) // Raft ignores this call unless peer is its leader.
	}
}
