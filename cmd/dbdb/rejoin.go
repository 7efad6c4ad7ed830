package main

import (
	"context"
	"time"

	"dbdb/cmd/dbdb/cli"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

const (
	// removalPoll is how often a node checks whether it was removed.
	removalPoll = 250 * time.Millisecond
	// contactTimeout is how long a restarted node with an empty log waits for a leader.
	contactTimeout = 5 * time.Second
)

// watchRemoval handles the removal of this node. If it was removed while it was down, the
// command line decides: with --join it asks to be added again, as the same server, which is
// safe; with --bootstrap it ends, as its data belongs to another cluster. In all other cases
// it only reports the removal, and keeps running until the operator stops it.
func (p *process) watchRemoval(ctx context.Context, b cluster.Backend) error {
	handled := raft.Index(0)                        // the last removal that this loop acted on
	contacted := !p.restarted || len(p.o.join) == 0 // by a leader, or it need not be
	waitingSince := time.Now()
	for {
		info := b.Info()
		contacted = contacted || info.Leader != "" || len(info.Configuration.Members) > 0
		switch {
		case !contacted && time.Since(waitingSince) >= contactTimeout:
			// It stopped between joining and the first message, so it knows no member to ask
			// whether it was removed. If it was not, this changes nothing.
			p.log.Info("requesting to rejoin: no leader has contacted this node, and its log is empty")
			_, err := p.join(ctx, p.o.join)
			if isFinal(err) {
				return identityError(err)
			}
			contacted, waitingSince = err == nil, time.Now()
		case info.RemovedAt == 0, info.RemovedAt == handled:
		case info.WasMember, handled > 0, !p.o.bootstrap && len(p.o.join) == 0:
			p.log.Warn(info.Removal())
			handled = info.RemovedAt
		case p.o.bootstrap:
			return cli.Exit(exitData, "cannot bootstrap: this node was removed from cluster %s; start it with --join <member> to return to it", cluster.ShortCluster(info.Cluster))
		default:
			p.log.Info("requesting to rejoin", "removedAt", uint64(info.RemovedAt))
			if _, err := p.join(ctx, p.o.join); err != nil && ctx.Err() == nil {
				return identityError(err)
			}
			handled = info.RemovedAt
		}
		if !cluster.Pause(ctx, removalPoll) {
			return nil
		}
	}
}
