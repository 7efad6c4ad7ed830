package main

import (
	"context"

	"dbdb/cmd/dbdb/cli"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/raft/wal"
)

// refuseDuplicate ends a node whose data directory is a copy of one that is in use. Two
// processes would vote and acknowledge as one server, and could elect two leaders in one
// term. Each copy has a lock file of its own, so a member asks whether a server with its identity
// answers at its address: at the one in its log, and at those that the other members know. This
// process itself would answer that it belongs to no cluster yet.
func (p *process) refuseDuplicate(ctx context.Context, id wal.Identity, c raft.Configuration) error {
	self, _ := c.Member(id.NodeID())
	asked, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	running, _ := statusOfAll(asked, c, id.Cluster)
	for _, st := range running {
		if st.ID == string(self.ID) {
			return p.usedTwice(self.Name(), self.RaftAddr)
		}
		for _, m := range st.Members {
			if m.ID == string(self.ID) && m.HTTPAddr != self.HTTPAddr && p.answersAt(ctx, m) {
				return p.usedTwice(m.Name, m.RaftAddr)
			}
		}
	}
	return nil
}

func (p *process) answersAt(ctx context.Context, m cluster.MemberStatus) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	st, _ := statusAt(ctx, m.HTTPAddr)
	return st.ID == m.ID
}

func (p *process) usedTwice(name, addr string) error {
	return cli.Exit(exitData, "%s is already running at %s with a copy of data directory %s: stop it first, or delete this copy and start a node with another name",
		name, addr, p.o.dataDir)
}
