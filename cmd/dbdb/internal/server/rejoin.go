package server

import (
	"context"
	"time"

	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

const (
	// removalPoll is how often a node checks whether it was removed.
	removalPoll = 250 * time.Millisecond
	// contactTimeout is how long a restarted node with an empty log waits for a leader.
	contactTimeout = 5 * time.Second
)

// watchRemoval handles this node's removal. If that happened while it was down, it rejoins through
// --join or --peers, and exits with --bootstrap alone. Otherwise it logs the removal and keeps running.
//
// Rejoining is safe because the node keeps its identity, vote and log, and returns as a learner. Only
// its own cluster accepts it.
func (s *server) watchRemoval(ctx context.Context, b cluster.Backend) error {
	addrs := s.rejoinAddresses()
	handled := raft.Index(0)                     // the last removal that this loop acted on
	contacted := !s.restarted || len(addrs) == 0 // by a leader, or it need not be
	waitingSince := time.Now()
	for {
		info := b.Info()
		contacted = contacted || info.Leader != "" || len(info.Configuration.Members) > 0
		switch {
		case !contacted && time.Since(waitingSince) >= contactTimeout:
			// It stopped between joining and the first message, so it knows no member to ask
			// whether it was removed. If it was not, this changes nothing.
			s.log.Info("requesting to rejoin: no leader has contacted this node, and its log is empty")
			_, err := s.join(ctx, addrs)
			if isFinal(err) {
				return identityError(err)
			}
			contacted, waitingSince = err == nil, time.Now()
		case info.RemovedAt == 0, info.RemovedAt == handled:
		case info.WasMember, handled > 0, !s.cfg.Bootstrap && len(addrs) == 0:
			s.log.Warn(info.Removal())
			handled = info.RemovedAt
		case len(addrs) == 0:
			return errorf(ErrData, "cannot bootstrap: this node was removed from cluster %s; start it with --join <member> to return to it", cluster.ShortCluster(info.Cluster))
		default:
			s.log.Info("requesting to rejoin", "removedAt", uint64(info.RemovedAt))
			_, err := s.join(ctx, addrs)
			if err != nil && ctx.Err() == nil {
				return identityError(err)
			}
			handled = info.RemovedAt
		}
		if !cluster.Pause(ctx, removalPoll) {
			return nil
		}
	}
}

// rejoinAddresses returns where this node asks to be added again. --peers counts only after a restart,
// so that removing a new learner is not undone at once, and only if it names another node.
func (s *server) rejoinAddresses() []string {
	onlySelf := len(s.cfg.Peers) == 1 && s.cfg.resemblesOwnAddress(s.cfg.Peers[0])
	if len(s.cfg.Join) > 0 || !s.restarted || onlySelf {
		return s.cfg.Join
	}
	return s.cfg.Peers
}
