package monitor

import (
	"context"
	"slices"
	"sync"
	"time"

	"dbdb/raft"
)

// This file finds a leader that its followers cannot connect to, and chooses a successor. A first
// reading can skip it.
//
// Raft does not notice a firewall in front of the leader, because heartbeats and their replies use the
// connections that the leader dials. But a follower dials the leader to forward a request. A follower
// is blocked if it hears its leader and cannot connect to it. Polls carry the news in two steps:
//
//  1. A blocked voter learns that it could serve a majority which the leader does not serve (canTakeOver).
//  2. The leader learns of that voter, and transfers its leadership (Successor).

// ProbeTimeout is how long a node may take to accept a new connection. With a --cluster-key, that
// needs three round trips, and each may take up to 600 ms.
const ProbeTimeout = 2 * time.Second

// CheckIfBlocked probes the leader if the latest poll found no connection to it. The poll alone proves
// nothing: it also fails during a backoff, or while a slow link is being dialed.
func (mon *Monitor) CheckIfBlocked(ctx context.Context, info Info) {
	if mon.isBlocked(info) {
		return
	}
	mon.blockedTerm.Store(0)
	leader, isKnown := info.Configuration.Member(info.Leader)
	if !isKnown || !HasLeader(info) || !mon.observed(leader.Name()).undelivered {
		return
	}
	var probe sync.WaitGroup
	defer probe.Wait()
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	probe.Go(func() {
		if mon.Backend.Greet(ctx, leader.ID, leader.RaftAddr) == nil {
			cancel()
		}
	})
	// A leader that is paused or dead fails the probe too, but its heartbeats end. A refusal can come
	// before that shows, so the heartbeats must last for the whole timeout.
	for ctx.Err() == nil {
		time.Sleep(leaderSilence / 4)
		if !HasLeader(mon.Backend.Info()) {
			return
		}
	}
	if ctx.Err() == context.DeadlineExceeded {
		mon.blockedTerm.Store(uint64(info.Term))
	}
}

// isBlocked is true from a failed probe until a poll reaches the leader, or the term ends.
func (mon *Monitor) isBlocked(info Info) bool {
	return mon.blockedTerm.Load() == uint64(info.Term) && mon.observed(info.Leader.Name()).undelivered
}

// strandedAfter is how long a node must hear no leader before it supports a successor. A leader may
// need a dial that times out, the longest backoff and a slow handshake to reach a node that has just returned.
const strandedAfter = 5 * time.Second

// needsLeader reports whether this node has no leader that it can use, and should not expect one.
func (mon *Monitor) needsLeader(info Info) bool {
	return mon.isBlocked(info) || info.LeaderContact > strandedAfter
}

// canTakeOver reports whether this node is a blocked voter, and forms a majority with voters that need
// a leader too. Their connections to this node must work in both directions. Otherwise the leadership
// could circle among nodes that nobody can use.
func (mon *Monitor) canTakeOver(info Info) bool {
	if !mon.isBlocked(info) || !info.Configuration.IsVoter(info.ID) {
		return false
	}
	supporters := 1 // this node
	for _, m := range info.Configuration.Members {
		o := mon.observed(m.Name())
		isOtherVoter := m.ID != info.ID && m.Role == raft.Voter
		isConnected := o.responding && !slices.Contains(o.status.CannotConnectTo, info.Name)
		if isOtherVoter && isConnected && o.needsLeader {
			supporters++
		}
	}
	return supporters >= info.Configuration.Quorum()
}

// Successor returns a follower that can take over from this leader, or "" if there is none. The
// follower must be up to date, because the leader accepts no writes while its target catches up.
func (mon *Monitor) Successor(info Info) raft.NodeID {
	committed := mon.observed(info.Name).previousCommit
	for _, peer := range info.Peers {
		o := mon.observed(peer.ID.Name())
		if o.responding && o.canTakeOver && o.status.Term == info.Term && peer.MatchIndex >= committed {
			return peer.ID
		}
	}
	return ""
}
