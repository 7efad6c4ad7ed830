package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

// splitBrainPoll is how often a member compares its cluster ID with those of --peers.
const splitBrainPoll = 2 * time.Second

// monitorPeers reports listed peers that belong to another cluster. The node keeps serving: only
// the operator knows which cluster has the right data.
func (p *process) monitorPeers(ctx context.Context, ours string) {
	for len(p.o.peers) > 0 && ctx.Err() == nil {
		var foreign []string
		for _, peer := range probePeers(ctx, p.o.peers) {
			if peer.Cluster != "" && peer.Cluster != ours {
				foreign = append(foreign, peer.addr+" is in cluster "+cluster.ShortCluster(peer.Cluster))
			}
		}
		report := ""
		if len(foreign) > 0 {
			report = fmt.Sprintf("%s is in cluster %s, but its peer %s", p.o.nodeID, cluster.ShortCluster(ours), strings.Join(foreign, " and "))
		}
		if previous := p.backend.splitBrain.Swap(&report); report != "" && report != *previous {
			p.log.Error("split brain: " + report)
		}
		cluster.Pause(ctx, splitBrainPoll)
	}
}

// yieldTo stops serving clients when the leader of this node's former cluster contacts it: the
// node lost its data, and --bootstrap created a second cluster. A node with other members keeps
// serving, so that a forgotten container cannot stop a healthy cluster.
func (p *process) yieldTo(id string, leader raft.NodeID, ours raft.Configuration) {
	if len(ours.Members) != 1 || p.backend.halted.Load() {
		return
	}
	why := fmt.Sprintf("%[1]s started a second cluster by accident: %[2]s leads cluster %[3]s, which has a %[1]s with other data. "+
		`Stop this node, run "rm -r %[4]s" here and "dbdb members remove %[1]s" on %[2]s, and start it with --join`,
		p.o.nodeID, leader.Name(), cluster.ShortCluster(id), p.o.dataDir)
	p.log.Error(why)
	p.backend.halt(why)
}
