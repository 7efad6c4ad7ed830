package cluster

import (
	"context"
	"errors"
	"time"

	"dbdb/raft"
)

// This file makes a leader give way if a majority cannot connect to it. internal/monitor/blocked.go
// explains how the nodes find that out. A first reading can skip both files.

const (
	// handoverInterval is short beside a poll's second, so that it adds little to an outage.
	handoverInterval = 250 * time.Millisecond
	// handoverTimeout lets the successor catch up and save its vote, on the slowest supported disks
	// and links. That takes three fsyncs and two round trips.
	handoverTimeout = 8 * time.Second
)

// yieldIfUnreachable runs on every node until ctx ends. A follower checks that it can connect to the
// leader, and the leader looks for a successor.
func (s *Server) yieldIfUnreachable(ctx context.Context) {
	for Pause(ctx, handoverInterval) {
		info := s.backend.Info()
		s.monitor.CheckIfBlocked(ctx, info)
		if successor := s.monitor.Successor(info); successor != "" {
			s.log.Warn("a majority cannot connect to " + info.Name + ", so " + successor.Name() + " takes over: check this node's firewall and address")
			s.handOver(ctx, successor)
		}
	}
}

// handOver repeats a leadership transfer until it succeeds, and accepts no writes meanwhile. On slow
// disks, Raft abandons a transfer before the successor has asked for votes. A new entry would then make
// the successor lose, and this node, with the longest log, would probably win again.
func (s *Server) handOver(ctx context.Context, successor raft.NodeID) {
	s.handingOver.Store(true)
	defer s.handingOver.Store(false)
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	for s.backend.Info().Leads() && s.monitor.IsResponding(successor) {
		err := s.backend.Node().TransferLeadership(ctx, successor)
		if err == nil || errors.Is(err, raft.ErrUnknownMember) || !Pause(ctx, retryPause) {
			return
		}
	}
}

// IsHandingOver reports whether this leader is giving way to a majority that cannot connect to it. The
// caller should propose no command meanwhile, such as the deletion of an expired key.
func (s *Server) IsHandingOver() bool { return s.handingOver.Load() }
