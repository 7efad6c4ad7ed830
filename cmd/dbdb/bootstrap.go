package main

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/raft/wal"
)

// peersTimeout is how long a --bootstrap node that lists only other nodes waits for them.
const peersTimeout = 10 * time.Second

// bootstrapOrJoin joins the cluster of --peers, or creates one if they have none. A node that
// lost its data waits until the operator removes the old member with its name.
func (p *process) bootstrapOrJoin(ctx context.Context, dir *wal.Dir) (raft.Restored, error) {
	for {
		members, err := p.discover(ctx, string(dir.Identity().NodeID()))
		if err != nil {
			return raft.Restored{}, err
		}
		if len(members) == 0 {
			return p.createCluster(dir)
		}
		err = p.enterCluster(ctx, dir, members)
		if !isRefusal(err, "name_taken") {
			return raft.Restored{}, err
		}
		p.backend.waitFor(err.Error())
		p.log.Warn(err.Error())
		cluster.Pause(ctx, joinLastPause)
	}
}

// discover polls --peers until some are members of a cluster, and returns their addresses. It
// returns none if this node must create the cluster.
//
// A candidate announces its decision and then polls once more. Of two that decide at the same
// time, at least one therefore sees the other's announcement and backs off.
func (p *process) discover(ctx context.Context, id string) (members []string, err error) {
	if len(p.o.peers) > 0 {
		what := fmt.Sprintf("%s is probing %s for an existing cluster", p.o.nodeID, strings.Join(p.o.peers, ", "))
		p.backend.waitFor(what)
		p.log.Info(what)
	}
	c := newCandidate(p.o, id)
	for begin := time.Now(); ; {
		p.backend.newcomer.Store(&newcomer{founder: c.announcement()})
		members, obstacle := c.evaluate(probePeers(ctx, p.o.peers), time.Since(begin) > peersTimeout)
		if ctx.Err() != nil || len(members) > 0 || obstacle == "" && c.Decided {
			return members, ctx.Err()
		}
		if c.Decided = obstacle == ""; c.Decided {
			continue
		}
		p.backend.newcomer.Store(&newcomer{founder: c.announcement()})
		if why := p.o.nodeID + " is waiting for --peers: " + obstacle; why != *p.backend.waits.Load() {
			p.backend.waitFor(why)
			p.log.Warn(why)
		}
		cluster.Pause(ctx, joinFirstPause)
	}
}

// createCluster makes this node the only voter of a new cluster. The cluster ID is durable before
// the configuration, so that enter can finish or undo a bootstrap that crashed in between.
func (p *process) createCluster(dir *wal.Dir) (restored raft.Restored, err error) {
	self, _ := p.request("") // only a connection can show that the host is wrong
	id := newClusterID()
	if err := dir.SetCluster(id, true); err != nil {
		return restored, err
	}
	// Raising the version later would need every member to be up.
	c := raft.Configuration{
		Version: raft.NewestVersion,
		Members: []raft.Member{{ID: self.NodeID(), Role: raft.Voter, RaftAddr: self.RaftAddr, HTTPAddr: self.HTTPAddr}},
	}
	first := raft.Save{Seq: 1, Term: 1, Entries: []raft.Entry{{Index: 1, Term: 1, Kind: raft.EntryConfiguration, Data: c.Encode()}}}
	if p.o.advanceIndex {
		if first, err = prepareJump(dir, kvstore.New(), c, clockIndex(), 1); err != nil {
			return restored, err
		}
	}
	if err := dir.Log().Save(first); err != nil {
		return restored, err
	}
	p.log.Info(p.o.nodeID+" started a new cluster", "cluster", cluster.ShortCluster(id))
	return restored.After(first), dir.SetCluster(id, false)
}

func newClusterID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}
