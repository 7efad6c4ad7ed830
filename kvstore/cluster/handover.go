package cluster

import (
	"context"
	"errors"
	"time"

	"dbdb/kvstore/cluster/internal/monitor"
	"dbdb/raft"
)

// This file makes a leader give way if a majority cannot connect to it. internal/monitor/blocked.go
// explains how the nodes find that out.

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

// checkDisk runs on every node until ctx ends. It needs its own goroutine, because a disk may hang.
func (s *Server) checkDisk(ctx context.Context) {
	hasWarned := false
	for Pause(ctx, monitor.DiskCheckPause) {
		err := s.monitor.CheckDisk(s.backend.Info())
		if err != nil && !hasWarned {
			s.log.Warn("the disk has failed a test, so this node cannot help to replace an unreachable leader", "err", err)
		}
		hasWarned = err != nil
	}
}

// handOver transfers the leadership, and waits for the successor's election. Meanwhile this node accepts
// no writes, because a new entry would make the successor lose. Nor does it campaign: it would overtake
// a successor whose votes come from slower disks or over longer links.
func (s *Server) handOver(ctx context.Context, successor raft.NodeID) {
	s.handingOver.Store(true)
	defer s.handingOver.Store(false)
	s.repeatTransfer(ctx, successor)
	ctx, cancel := context.WithTimeout(ctx, successorTimeout)
	defer cancel()
	anyLeader := func(Info) bool { return true } // This node counts too, if the transfer has failed.
	s.awaitLeader(ctx, anyLeader)
}

// repeatTransfer repeats a leadership transfer until Info shows that this node has stepped down. On slow
// disks, Raft abandons a transfer before the successor has asked for votes.
func (s *Server) repeatTransfer(ctx context.Context, successor raft.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	for s.backend.Info().Leads() && s.monitor.IsInContact(successor) {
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
