package main

import (
	"context"
	"fmt"
	"strings"

	"dbdb/cmd/dbdb/cli"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/raft/wal"
)

// enter makes this node a member of a cluster, if it is not one yet, and returns its log, or ctx.Err() if ctx
// ends before. The data directory remembers the decision, so the same command line starts a node the first time
// and every time after.
func (p *process) enter(ctx context.Context, dir *wal.Dir) (raft.Restored, error) {
	restored := dir.Log().Restored()
	switch id := dir.Identity(); {
	case id.Founding && len(configurationOf(restored).Members) == 0:
		// The last process was killed before its cluster had a configuration. Another node may have
		// started one since.
		if err := dir.SetCluster("", false); err != nil {
			return restored, err
		}
	case id.Founding: // it was killed right after that
		return restored, dir.SetCluster(id.Cluster, false)
	case id.Cluster != "":
		return restored, p.checkJoin(ctx, dir, restored)
	}
	defer p.backend.newcomer.Store(nil)
	switch {
	case len(p.o.join) > 0:
		return restored, p.enterCluster(ctx, dir, p.o.join)
	case p.o.bootstrap || len(p.o.peers) > 0:
		return p.bootstrapOrJoin(ctx, dir)
	}
	p.backend.newcomer.Store(&newcomer{})
	p.backend.waitFor("start " + p.o.nodeID + " with --peers, --bootstrap or --join")
	p.log.Warn(p.o.nodeID + " belongs to no cluster yet: start it with --peers, --bootstrap or --join")
	<-ctx.Done()
	return restored, ctx.Err()
}

// enterCluster joins through one of the addresses. The cluster's id is durable before this
// node talks to any member as one of them.
func (p *process) enterCluster(ctx context.Context, dir *wal.Dir, addrs []string) error {
	p.backend.waitFor(p.o.nodeID + " is joining through " + strings.Join(addrs, ", "))
	p.backend.newcomer.Store(&newcomer{joining: true})
	id, err := p.join(ctx, addrs)
	if err != nil {
		return identityError(err)
	}
	return dir.SetCluster(id, false)
}

// identityError gives a refusal that is about the data directory its exit code.
func identityError(err error) error {
	if isRefusal(err, "name_taken", "other_cluster", "used_twice") {
		return cli.Exit(exitData, "%w", err)
	}
	return err
}

// checkJoin ends a node that is alone in its cluster and is told to join another: it was
// bootstrapped by mistake. A node with other members only warns, as its cluster needs it.
func (p *process) checkJoin(ctx context.Context, dir *wal.Dir, restored raft.Restored) error {
	ours := dir.Identity().Cluster
	for _, addr := range p.o.join {
		reply, _ := membersAt(ctx, addr)
		switch theirs := reply.Cluster; {
		case theirs == "":
			continue
		case theirs == ours:
		case len(configurationOf(restored).Members) == 1:
			return cli.Exit(exitData, "%s", cluster.OtherCluster(p.o.nodeID, p.o.dataDir, ours, theirs))
		default:
			p.log.Warn("the --join address belongs to another cluster", "address", addr,
				"cluster", cluster.ShortCluster(theirs), "ours", cluster.ShortCluster(ours))
		}
		return nil
	}
	return nil
}

// configurationOf is the newest configuration of a log, or of the snapshot before it.
func configurationOf(restored raft.Restored) raft.Configuration {
	for k := len(restored.Entries) - 1; k >= 0; k-- {
		if e := restored.Entries[k]; e.Kind == raft.EntryConfiguration {
			c, _ := raft.DecodeConfiguration(e.Data) // the core panics if it does not decode
			return c
		}
	}
	return restored.Snapshot.Configuration
}

// logRestart reports the membership that the directory remembers, and the flags that it
// overrides.
func (p *process) logRestart(id string, self raft.NodeID, restored raft.Restored) {
	c := configurationOf(restored)
	relation, ignored := self.Name()+" is already a member of", ""
	switch _, listed := c.Member(self); {
	case !listed:
		relation = "the log does not list this node as a member of" // it was removed, or its log is behind
	case p.o.bootstrap:
		ignored = "; --bootstrap ignored"
	case len(p.o.join) > 0:
		ignored = "; --join ignored"
	}
	p.log.Info(fmt.Sprintf("%s cluster %s (term %d, voters: %d)%s", relation, cluster.ShortCluster(id), restored.Term, c.Voters(), ignored))
}
