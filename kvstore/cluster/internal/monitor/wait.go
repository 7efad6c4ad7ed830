package monitor

import "dbdb/raft"

// This file explains why a cluster has no working leader, although a quorum is up. A node with a long
// --election-timeout ignores candidates while it waits for its leader, and that wait looks like an
// endless election to the other nodes.

// ExplainWait says which node's --election-timeout keeps this node without a working leader. It
// returns "" if there is no such node.
func (mon *Monitor) ExplainWait(info Info) string {
	wait := mon.knownWait(info)
	for _, m := range info.Configuration.Members {
		o := mon.observed(m.Name())
		if m.Role != raft.Voter || !o.responding {
			continue
		}
		if o.status.Ready && info.LeaderContact > cutOffAfter {
			return "" // There is a working leader, and this node is cut off from it.
		}
		if wait == "" && info.Leader == "" {
			wait = o.wait
		}
	}
	return wait
}

// knownWait describes this node's wait for its leader, or its leader's wait for a quorum. It returns ""
// if this node has a working leader, or none at all.
func (mon *Monitor) knownWait(info Info) string {
	switch {
	case mon.leaderAwaitsQuorum(info):
		return "the leader, " + info.Leader.Name() + ", has no quorum, and waits for its --election-timeout"
	case info.Leader != "" && !HasLeader(info):
		return info.Name + " hears nothing from its leader, " + info.Leader.Name() + ", and waits for its --election-timeout"
	}
	return ""
}

// leaderAwaitsQuorum reports whether this node or its leader leads without a quorum.
func (mon *Monitor) leaderAwaitsQuorum(info Info) bool {
	if info.Leads() {
		return !HasLeader(info)
	}
	leader := mon.observed(info.Leader.Name())
	return leader.responding && leader.status.State == raft.Leader.String() && leader.status.Leader == ""
}
