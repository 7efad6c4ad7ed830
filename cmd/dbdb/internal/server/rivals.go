package server

import (
	"fmt"

	"dbdb/kvstore/api"
	"dbdb/kvstore/clockindex"
	"dbdb/kvstore/cluster"
	"dbdb/raft/wal"
	"dbdb/rpc"
)

// This file decides what a node does when a member of another cluster calls it. The node halts if the evidence says that
// its own cluster is the wrong one. "Two clusters" in kvstore/DESIGN.md gives the reason for each row of the table.

// standing is what kind of cluster a node is in, as far as the node can tell.
type standing int

const (
	// In the first three standings, the node is still listening, and has served nobody at its address.
	founding          standing = iota // The node is empty, and is about to create a cluster.
	startingAlone                     // The node is its cluster's only member, and its log has not jumped.
	startingAfterJump                 // The node is its cluster's only member, and its log has jumped.

	alone          // The node is its cluster's only member, so it may have created that cluster by accident.
	aloneAfterJump // A recovery or a restore is no accident, but its operator may have meant to repair only this node.
	grown          // The cluster has other members and a leader. It may be an accident that other nodes have joined.
	grownAfterJump // Other nodes have joined a recovery or a restore, so the operator has meant to replace a cluster.
	leaderless     // The cluster acknowledges nothing. It may be the real one, whose nodes return one by one.
)

// reaction is what a node does about a call from another cluster.
type reaction int

const (
	ignore reaction = iota
	raiseAlarm
	haltUntilRestart
	haltDurably
)

// reactions has a row for each standing. toMember and toLeader apply if the caller expects this node's name with other
// data. toFormerLeader applies if the caller leads the cluster out of which this node was recovered.
var reactions = map[standing]struct{ toMember, toLeader, toFormerLeader reaction }{
	founding:          {toMember: haltUntilRestart, toLeader: haltUntilRestart, toFormerLeader: haltUntilRestart},
	startingAlone:     {toMember: haltUntilRestart, toLeader: haltUntilRestart, toFormerLeader: haltUntilRestart},
	startingAfterJump: {toMember: ignore, toLeader: haltUntilRestart, toFormerLeader: haltUntilRestart},
	alone:             {toMember: haltDurably, toLeader: haltDurably, toFormerLeader: raiseAlarm},
	aloneAfterJump:    {toMember: raiseAlarm, toLeader: haltDurably, toFormerLeader: raiseAlarm},
	grown:             {toMember: raiseAlarm, toLeader: haltDurably, toFormerLeader: raiseAlarm},
	grownAfterJump:    {toMember: raiseAlarm, toLeader: raiseAlarm, toFormerLeader: raiseAlarm},
	leaderless:        {toMember: raiseAlarm, toLeader: raiseAlarm, toFormerLeader: raiseAlarm},
}

// reactionTo looks up a call in the table.
func (ours standing) reactionTo(caller rpc.Rival) reaction {
	switch {
	case caller.WasPeer && caller.Leads:
		return reactions[ours].toFormerLeader
	case caller.WasPeer:
		return ignore // A node that is left over from before a recovery accepts no writes.
	case caller.Leads:
		return reactions[ours].toLeader
	}
	return reactions[ours].toMember
}

// standingOf returns the standing of a node whose Raft runs.
func standingOf(info cluster.Info) standing {
	members := len(info.Configuration.Members)
	_, isListed := info.Configuration.Member(info.ID)
	switch {
	case members <= 1 && !isListed:
		return leaderless // The node has just joined, and only more of its log will show what kind of cluster it is in.
	case members == 1 && clockindex.HasJumped(info.LastIndex):
		return aloneAfterJump
	case members == 1 && info.Forming == "":
		return alone
	case members == 1:
		return grown // The node has created its cluster together with --peers, which are about to join.
	case info.Leader == "":
		return leaderless
	case clockindex.HasJumped(info.LastIndex):
		return grownAfterJump
	}
	return grown
}

// meet reacts to a call from another cluster. Only the node that is called reacts, so one reused address cannot stop a
// healthy cluster of three.
func (s *server) meet(ours standing, caller rpc.Rival) {
	switch ours.reactionTo(caller) {
	case ignore:
	case raiseAlarm:
		s.reportRival(caller)
	case haltUntilRestart:
		if !s.overrules(caller.Cluster) {
			s.halt(wal.Halt{Why: s.whyNotToStart(ours, caller)})
		}
	case haltDurably:
		s.reportRival(caller) // If --overrule prevents the halt, the alarm remains.
		s.giveWay(caller.Cluster, fmt.Sprintf("%s of cluster %.8s calls it, and expects a %s with other data. %s"+
			"Otherwise it seems to have started a second cluster by accident",
			caller.Self.Name(), caller.Cluster, s.cfg.NodeID, s.ifUnrelated(caller)))
	}
}

// retire halts this node when it has called a member, and has heard that a recovery has replaced their cluster.
func (s *server) retire(by rpc.Identity) {
	s.giveWay(by.Cluster, fmt.Sprintf("its cluster was replaced: %s was recovered into cluster %.8s", by.Self.Name(), by.Cluster))
}

// reportRival raises the alarm for a caller.
func (s *server) reportRival(caller rpc.Rival) {
	name, peer := s.cfg.NodeID, caller.Self.Name()
	ours, theirs := api.ShortCluster(s.identity().Cluster), api.ShortCluster(caller.Cluster)
	if caller.WasPeer {
		s.reportSplitBrain(fmt.Sprintf("%s was recovered into cluster %s, but its old cluster %s is running, and %s leads it",
			name, ours, theirs, peer))
		return
	}
	s.reportSplitBrain(fmt.Sprintf("%[1]s is in cluster %[2]s, but its peer %[3]s is in cluster %[4]s, which has a %[1]s with other data",
		name, ours, peer, theirs))
}

// whyNotToStart explains the halt of a node that was called while it listened.
func (s *server) whyNotToStart(ours standing, caller rpc.Rival) string {
	name, peer := s.cfg.NodeID, caller.Self.Name()
	if ours == founding {
		return fmt.Sprintf("%[1]s has halted, and creates no cluster, because %[2]s of cluster %.8[3]s calls it as a member. "+
			"If %[1]s ran in another folder or with another --data-dir, restart it as before. %[4]s"+
			"If you want a new, empty cluster in its place, stop the old nodes, and restart %[1]s. "+
			"If its data is lost, %[5]s", name, peer, caller.Cluster, s.ifUnrelated(caller), replacementAdvice(name))
	}
	return fmt.Sprintf("%[1]s has halted, because another cluster counts it as a member: %[2]s of cluster %.8[3]s calls it. %[4]s"+
		"If %[1]s must replace that cluster, stop the cluster's nodes, and restart %[1]s. "+
		"Otherwise %[5]s", name, peer, caller.Cluster, s.ifUnrelated(caller), replacementAdvice(name))
}

// ifUnrelated returns the advice for a node that has been given the address of another cluster's namesake. The call is
// the same as after a loss of data, so only the operator can tell the two cases apart.
func (s *server) ifUnrelated(caller rpc.Rival) string {
	if caller.WasPeer {
		return ""
	}
	return fmt.Sprintf("If that cluster is unrelated, and only dials a reused address, leave it alone, and run %s with --overrule %.8s. ",
		s.cfg.NodeID, caller.Cluster)
}
