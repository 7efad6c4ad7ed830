package server

import (
	"context"
	"errors"
	"syscall"
	"time"

	"dbdb/kvstore/cluster"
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

// checkSilentLeader dials a silent leader once a second, because its process may have ended while the
// network was down. Only a long --election-timeout keeps such a leader. A reset proves nothing here: the
// dials may fill the accept queue of a leader that is paused.
func (s *server) checkSilentLeader(ctx context.Context, m *membership) {
	for cluster.Pause(ctx, time.Second) {
		status := m.node.Status()
		leader, isKnown := status.Configuration.Member(status.Leader)
		if !isKnown || status.State == raft.Leader || status.LeaderContact < time.Second {
			continue
		}
		probe, cancel := context.WithTimeout(ctx, probeTimeout)
		err := s.backend.Connect(probe, leader.RaftAddr)
		cancel()
		if errors.Is(err, syscall.ECONNREFUSED) {
			m.node.PeerDown(leader.ID)
		}
	}
}
