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
	// successorTimeout lets the successor then collect its votes, which takes two fsyncs and a round trip.
	successorTimeout = 5 * time.Second
)

// yieldIfUnreachable runs on every node until ctx ends. A follower checks that it can connect to the
// leader, and the leader looks for a successor.
//
// Each election restarts all TTLs, so handovers that keep failing must become rare. The first failure
// costs no pause, because it reveals a disk that had hung unnoticed. The pauses then double.
func (s *Server) yieldIfUnreachable(ctx context.Context) {
	var nextPause time.Duration
	var pausedUntil time.Time
	for Pause(ctx, handoverInterval) {
		info := s.backend.Info()
		s.monitor.CheckIfBlocked(ctx, info)
		if info.Leader != "" && !info.Leads() {
			nextPause, pausedUntil = 0, time.Time{}
		}
		successor := s.monitor.Successor(info)
		if successor == "" || time.Now().Before(pausedUntil) {
			continue
		}
		s.log.Warn("a majority cannot connect to " + info.Name + ", so " + successor.Name() + " takes over: check this node's firewall and address")
		s.handOver(ctx, successor)
		pausedUntil = time.Now().Add(nextPause)
		nextPause = max(2*nextPause, handoverTimeout)
	}
}

// handOver transfers the leadership, and waits for the successor's election. Meanwhile this node accepts
// no writes, because a new entry would make the successor lose. Nor does it campaign: it would overtake
// a successor whose votes come from slower disks or over longer links.
func (s *Server) handOver(ctx context.Context, successor raft.NodeID) {
	s.handingOver.Store(true)
	defer s.handingOver.Store(false)
	s.repeatTransfer(ctx, successor)
	// If this node still leads, the wait ends at once.
	ctx, cancel := context.WithTimeout(ctx, successorTimeout)
	defer cancel()
	s.awaitLeader(ctx, func(Info) bool { return true })
}

// repeatTransfer repeats a leadership transfer until it succeeds. On slow disks, Raft abandons a transfer
// before the successor has asked for votes.
func (s *Server) repeatTransfer(ctx context.Context, successor raft.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	for s.backend.Info().Leads() && s.monitor.IsResponding(successor) {
		err := s.backend.Node().TransferLeadership(ctx, successor)
		if errors.Is(err, raft.ErrUnknownMember) || !Pause(ctx, retryPause) {
			return
		}
	}
}

// IsHandingOver reports whether this node is giving way to a majority that cannot connect to it. The
// caller should propose no command meanwhile, such as the deletion of an expired key. It should also
// send no pre-vote.
func (s *Server) IsHandingOver() bool { return s.handingOver.Load() }
