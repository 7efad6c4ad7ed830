package server

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/rpc"
)

// This file lets a node that is about to serve alone first listen for an older cluster.
//
// A node without data cannot tell its first start from the loss of its disk, and knows nobody to ask. But if it was a
// member, the other members keep dialing its address. So it waits for such a call before it serves its first request.

// listenTime exceeds the longest pause between two calls from a cluster. A server redials within 1.25 s, and one without
// a leader may first wait 0.4 s for its election timeout.
const listenTime = 2 * time.Second

// listenAsFounder halts this empty node if any member of a cluster calls its name. The member need not lead,
// because its cluster may have lost its quorum with this node.
func (s *server) listenAsFounder(ctx context.Context) error {
	rejecting := s.newRejectingServer()
	rejecting.OnAnyRival = func(id string, peer raft.NodeID) {
		s.haltForCaller(id, fmt.Sprintf("%[1]s has halted, and creates no cluster, because %[2]s of cluster %.8[3]s calls it as a member. "+
			"If %[1]s ran in another folder or with another --data-dir, restart it as before. "+
			"If you want a new, empty cluster, stop the old nodes, and restart %[1]s. "+
			"If its data is lost, %[4]s", s.cfg.NodeID, peer.Name(), id, replacementAdvice(s.cfg.NodeID)))
	}
	return s.listenWith(ctx, rejecting)
}

// listenAsOnlyMember halts this node if the leader of another cluster calls it. The node was recovered or
// restored although its old cluster works, or it is a recovered copy on the ports of the original. If it served, it
// could make the working cluster retire.
func (s *server) listenAsOnlyMember(ctx context.Context) error {
	rejecting := s.newRejectingServer()
	rejecting.OnRival = func(id string, leader raft.NodeID) {
		s.haltForCaller(id, fmt.Sprintf("%[1]s has halted, because a working cluster counts it as a member: %[2]s leads cluster %.8[3]s. "+
			"If %[1]s must replace that cluster, stop the cluster's nodes, and restart %[1]s. "+
			"Otherwise %[4]s", s.cfg.NodeID, leader.Name(), id, replacementAdvice(s.cfg.NodeID)))
	}
	rejecting.OnFormerLeader = rejecting.OnRival
	return s.listenWith(ctx, rejecting)
}

// haltForCaller halts this node until it restarts, unless --overrule names the caller's cluster. The node has served
// nobody yet, so it has nothing to remember.
func (s *server) haltForCaller(id, why string) {
	if !s.overrules(id) {
		s.halt(wal.Halt{Why: why})
	}
}

// newRejectingServer returns a server for the Raft port that rejects every caller, because it has no cluster ID.
func (s *server) newRejectingServer() *rpc.Server {
	rejecting := rpc.NewServer(rpc.Identity{Self: s.identity().NodeID()}, nil, slog.New(slog.DiscardHandler))
	rejecting.Key = s.cfg.ClusterKey
	return rejecting
}

// listenWith serves the Raft port with rejecting, for listenTime or until the node halts.
func (s *server) listenWith(ctx context.Context, rejecting *rpc.Server) error {
	what := fmt.Sprintf("%s listens for %v, in case another cluster counts it as a member", s.cfg.NodeID, listenTime)
	s.backend.waitFor(what)
	s.log.Info(what)
	s.letRequestsOutlastListening(ctx)

	var serveErr error
	var serving sync.WaitGroup
	serving.Go(func() { serveErr = rejecting.Serve(s.raftListener) })
	cluster.Pause(ctx, listenTime)
	rejecting.Close()
	serving.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if serveErr != nil {
		return fmt.Errorf("the Raft server failed: %w", serveErr)
	}
	return s.reopenRaftPort()
}

// letRequestsOutlastListening gives the requests that arrive now their usual time to find a leader, after listenTime.
// They must not delay a shutdown, so the extra time ends with ctx.
func (s *server) letRequestsOutlastListening(ctx context.Context) {
	s.backend.waitUntil.Store(new(time.Now().Add(listenTime + cluster.LeaderWait)))
	context.AfterFunc(ctx, func() { s.backend.waitUntil.Store(new(time.Time)) })
}
