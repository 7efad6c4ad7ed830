package raft

import (
	"fmt"
	"slices"
)

// This file founds a cluster, and keeps a server that has founded its own out of another cluster.
//
// Raft takes two entries with the same index and term to be equal (Log Matching, §5.3). That holds
// only within one cluster. Suppose that a and b each bootstrap alone and each accept a write, so both
// logs have an entry 3@2. If a then added b, the consistency check would pass, and b would keep its
// own write for ever. So a server that is its cluster's only voter refuses any other leader.

// Bootstrap returns what each founding member of a new cluster must write to its disk before it
// starts. The result has one log entry, of term 1: a configuration that lists the founding members
// as voters. Every founding member must pass the same members. Bootstrap panics if two members have
// the same ID, or if no cluster can have these members, for example because an ID is empty.
//
// Save the result only once, before the cluster's first start. A server that has lost its disk must
// not bootstrap again, because it has forgotten its votes. It must join under a new ID. A server
// that is to join a cluster does not bootstrap at all.
func Bootstrap(members ...Member) Save {
	c, err := foundingConfiguration(members)
	if err != nil {
		panic(fmt.Errorf("raft: Bootstrap: %w", err))
	}
	return Save{
		Seq:     1,
		Term:    1,
		Entries: []Entry{{Index: 1, Term: 1, Kind: EntryConfiguration, Data: c.Encode()}},
	}
}

// foundingConfiguration returns the configuration in which all the given members are voters.
func foundingConfiguration(members []Member) (Configuration, error) {
	if len(members) == 0 || len(members) > MaxMembers {
		return Configuration{}, fmt.Errorf("a cluster must have 1 to %d members, not %d", MaxMembers, len(members))
	}
	var c Configuration
	for _, m := range members {
		switch {
		case !validID(m.ID):
			return Configuration{}, fmt.Errorf("the ID %q must have 1 to %d bytes", m.ID, MaxNodeIDBytes)
		case max(len(m.RaftAddr), len(m.HTTPAddr)) > MaxAddrBytes:
			return Configuration{}, fmt.Errorf("an address of %q has more than %d bytes", m.ID, MaxAddrBytes)
		case c.isMember(m.ID):
			// Servers that share an ID would each count as that one voter, and could all lead at once.
			return Configuration{}, fmt.Errorf("two members have the ID %q: give each server a unique ID", m.ID)
		}
		m.Role = Voter
		c = c.with(m)
	}
	return c, nil
}

// isOfAnotherCluster reports whether this server is its cluster's only voter, and does not know the
// sender as a voter. Such a sender cannot lead this server's cluster, which commits nothing without
// this server. Learners make no difference: a and b might each have added the other.
//
// The rule must not be wider. One of several voters may be behind, and so must accept a leader that
// its configuration lacks (thesis §4.1). And a leader that removes itself from a cluster of two
// leads until its removal is committed, so the configuration before the latest one counts too.
func (r *Raft) isOfAnotherCluster(sender NodeID) bool {
	if !r.Configuration().isOnlyVoter(r.cfg.ID) || sender == r.leaderID {
		return false
	}
	hasSenderAsVoter := func(c configurationAt) bool { return c.IsVoter(sender) }
	return !slices.ContainsFunc(r.configurations, hasSenderAsVoter)
}

// refusesLeaderOfAnotherCluster reports whether a request comes from the leader of another cluster,
// and traces the refusal. A request of an earlier term gets the usual rejection, because its sender
// may be a removed leader that has yet to learn the new term.
func (r *Raft) refusesLeaderOfAnotherCluster(leader NodeID, term Term) bool {
	if term < r.currentTerm || !r.isOfAnotherCluster(leader) {
		return false
	}
	r.trace(RuleForeignLeader, leader, 0, term)
	return true
}
