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

// checkSilentLeader is called when a peer's port has refused a dial, such as that of a poll. The leader's
// process may have ended while the network was down, and a long --election-timeout would keep that
// leader. Only a silent leader counts, because a firewall may refuse dials too.
func (b *backend) checkSilentLeader(peer raft.NodeID) {
	m := b.member.Load()
	if m != nil && m.node.Status().LeaderContact >= time.Second {
		m.node.PeerDown(peer) // Raft ignores the news of any other peer than its leader.
	}
}
