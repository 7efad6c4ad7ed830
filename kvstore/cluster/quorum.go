package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"dbdb/kvstore/cluster/internal/monitor"
	"dbdb/raft"
)

// This file counts the voters that a node can reach, for membership checks and error messages.

// Quorum returns how many voters a node can reach, including itself, and how many voters there are.
// missing lists the unreachable voters with their Raft addresses, as in "node2 (localhost:2222)".
func Quorum(info Info, reachable func(raft.NodeID) bool) (reached, voters int, missing string) {
	var unreachable []raft.Member
	for _, m := range info.Configuration.Members {
		if m.Role == raft.Voter && m.ID != info.ID && !reachable(m.ID) {
			unreachable = append(unreachable, m)
		}
	}
	voters = info.Configuration.Voters()
	return voters - len(unreachable), voters, namesWithAddresses(unreachable)
}

// questionTimeout lets a status request outlast the longest backoff, a slow handshake and a slow round trip.
const questionTimeout = 4 * time.Second

// absentVoters returns the voters of c on which a membership change must not depend. It asks all
// voters in parallel.
func (s *Server) absentVoters(ctx context.Context, c raft.Configuration) []raft.Member {
	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	isAbsent := make([]bool, len(c.Members))
	var questions sync.WaitGroup
	for k, m := range c.Members {
		questions.Go(func() { isAbsent[k] = m.Role == raft.Voter && !s.isDependable(ctx, m) })
	}
	questions.Wait()
	var absent []raft.Member
	for k, m := range c.Members {
		if isAbsent[k] {
			absent = append(absent, m)
		}
	}
	return absent
}

// isDependable reports whether a voter responds now, and is not stopping. An open connection proves
// too little, because the voter may have hung within the last second.
func (s *Server) isDependable(ctx context.Context, voter raft.Member) bool {
	if voter.ID == s.backend.Info().ID {
		return !s.StopsSoon()
	}
	for s.backend.Reachable(voter.ID) {
		reply, err := s.monitor.FetchHistory(ctx, voter, voter.Name(), 1)
		wasSent := !errors.Is(err, monitor.ErrNotDelivered) && !errors.Is(err, raft.ErrBusy)
		if wasSent {
			return !errors.Is(err, raft.ErrOutcomeUnknown) && !reply.Status.Stopping
		}
		// The connection was opening or backing off, which says nothing about the voter.
		if !Pause(ctx, retryPause) {
			break
		}
	}
	return false
}

func namesWithAddresses(members []raft.Member) string {
	var names []string
	for _, m := range members {
		names = append(names, fmt.Sprintf("%s (%s)", m.Name(), m.RaftAddr))
	}
	return strings.Join(names, ", ")
}
