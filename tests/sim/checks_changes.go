package sim

import (
	"slices"

	"dbdb/raft"
)

// This file checks that a leader changes the cluster's members only when it may (thesis chapter 4). A
// change that comes too early can break safety, or leave the cluster unable to commit for a while.
//
// These checks run before the new entry is added to n.view, the checker's copy of server n's state.
// So the newest configuration in the view is the configuration that the entry changes.

// checkChangeAllowed checks a configuration entry that a leader has created. The leader must first
// have committed the previous configuration (thesis §4.1) and an entry of its own term (Ongaro,
// raft-dev, 2015). Without the second rule, the leaders of two terms could each change the same
// configuration, and the majorities of the two results need not overlap.
func (c *checker) checkChangeAllowed(n *node, e raft.Entry, conf raft.Configuration) {
	core := n.replica.Raft()
	if core.State() != raft.Leader || e.Term != core.Term() {
		return // The server has not created the entry, but only received or restored it.
	}
	v := &n.view
	commit := core.Status().CommitIndex
	previous := newestConfiguration(v.configurations)
	if previous.index > commit {
		fail(oneChange, "%v appends a configuration at %v while the one at %d is not committed",
			n, e, previous.index)
	}
	hasCommittedOwnEntry := v.log.at(commit).term == e.Term
	if !hasCommittedOwnEntry {
		fail(changeAfterOwnEntry, "%v appends a configuration at %v; it has committed %d@%d",
			n, e, commit, v.log.at(commit).term)
	}
	c.checkLearnerCaughtUp(n, e, conf)
}

// checkLearnerCaughtUp checks that a learner becomes a voter only after it has acknowledged the
// configuration that added it (thesis §4.2.1). Acknowledgements from before an earlier removal do
// not count, because the learner's disk may be empty by now (etcd-io/raft#349).
func (c *checker) checkLearnerCaughtUp(n *node, e raft.Entry, conf raft.Configuration) {
	confs := n.view.configurations
	for _, m := range conf.Members {
		previous, wasMember := newestConfiguration(confs).Member(m.ID)
		promoted := wasMember && previous.Role != raft.Voter && m.Role == raft.Voter
		if !promoted {
			continue
		}
		addedAt := memberSince(confs, m.ID)
		match := matchIndexOf(n, m.ID)
		if match < addedAt {
			failProgress(learnerCatchesUp,
				"%v makes %s a voter at %v; it is a member since %d, and has acknowledged what is up to %d",
				n, m.ID, e, addedAt, match)
		}
	}
}

// memberSince returns the index of the configuration that most recently added a server. It returns
// 0 if the server is not in the newest configuration.
func memberSince(confs []configurationAt, id raft.NodeID) (since raft.Index) {
	for _, conf := range slices.Backward(confs) {
		if !conf.has(id) {
			break
		}
		since = conf.index
	}
	return since
}

// matchIndexOf returns a leader's matchIndex for a follower.
func matchIndexOf(leader *node, follower raft.NodeID) raft.Index {
	for _, p := range leader.replica.Raft().Status().Peers {
		if p.ID == follower {
			return p.MatchIndex
		}
	}
	return 0
}
