package sim

import (
	"slices"

	"dbdb/raft"
)

// This file checks membership changes (thesis chapter 4) and leadership transfers (thesis §3.10).

// configurationsUpTo returns the committed configurations up to index i, the oldest first.
func (c *checker) configurationsUpTo(i raft.Index) []configurationAt {
	k := len(c.configurations)
	for k > 0 && c.configurations[k-1].index > i {
		k--
	}
	return slices.Clone(c.configurations[:k])
}

// has reports whether a server is a member of the configuration, as a voter or as a learner.
func (conf configurationAt) has(id raft.NodeID) bool {
	_, found := conf.Member(id)
	return found
}

// isMember reports whether a server is in the newest committed configuration.
func (c *checker) isMember(id raft.NodeID) bool {
	if len(c.configurations) == 0 {
		return false
	}
	return c.configurations[len(c.configurations)-1].has(id)
}

// trackCommittedConfiguration records the configuration that has just been committed at index i.
// It checks that at most one server has changed since the previous committed configuration.
func (c *checker) trackCommittedConfiguration(n *node, i raft.Index) {
	k := slices.IndexFunc(n.view.configurations, func(conf configurationAt) bool { return conf.index == i })
	if k < 0 {
		fail(configurationRules, "%v commits a configuration at %d that the checker does not know", n, i)
	}
	conf := n.view.configurations[k]
	if len(c.configurations) > 0 {
		previous := c.configurations[len(c.configurations)-1]
		if changedServers(previous.Configuration, conf.Configuration) > 1 {
			fail(configurationRules, "the configuration at %d differs by more than one server from the one at %d", i, previous.index)
		}
		for _, m := range conf.Members {
			wasEverMember := slices.ContainsFunc(c.configurations, func(old configurationAt) bool { return old.has(m.ID) })
			if wasEverMember && !previous.has(m.ID) {
				c.w.marks.hit(markReAdded)
			}
		}
	}
	c.configurations = append(c.configurations, conf)
}

// checkChangeAllowed checks a configuration entry that a leader has created. The leader must first
// have committed the previous configuration (thesis §4.1) and an entry of its own term (Ongaro,
// raft-dev, 2015).
func (c *checker) checkChangeAllowed(n *node, e raft.Entry, conf raft.Configuration) {
	core := n.replica.Raft()
	if core.State() != raft.Leader || e.Term != core.Term() {
		return
	}
	v := &n.view
	commit := core.Status().CommitIndex
	if k := len(v.configurations); k > 0 && v.configurations[k-1].index > commit {
		fail(oneChange, "%v appends a configuration at %v while the one at %d is not committed", n, e, v.configurations[k-1].index)
	}
	if v.log.at(commit).term != e.Term {
		fail(changeAfterOwnEntry, "%v appends a configuration at %v; it has committed %d@%d", n, e, commit, v.log.at(commit).term)
	}
	c.checkLearnerCaughtUp(n, e, conf)
}

// checkRemovedLeaderWaited checks a leader that steps down because it is no longer a voter. The
// configuration that removes the leader must be committed by then (thesis §4.2.2). Otherwise the
// next leader might lack that configuration, and undo the removal.
func (c *checker) checkRemovedLeaderWaited(n *node, confIndex, commit raft.Index) {
	if confIndex > commit {
		failProgress(removedLeaderWaits, "%v steps down for the configuration at %d; it has committed %d", n, confIndex, commit)
	}
}

// checkRemovedLeaderStepsDown checks, after a Flush, that a removed leader has stepped down. A
// leader must be a voter in its newest committed configuration, or in a later configuration.
//
// A new leader is exempt until it has committed an entry of its own term. Its knowledge may be out
// of date: the configuration that made it a voter may be known only to other servers.
func (c *checker) checkRemovedLeaderStepsDown(n *node) {
	v := &n.view
	if v.State != raft.Leader || v.log.at(v.CommitIndex).term != v.Term {
		return
	}
	for _, conf := range slices.Backward(v.configurations) {
		if conf.IsVoter(n.id) {
			return
		}
		if conf.index <= v.CommitIndex {
			failProgress(removedLeaderStepsDown, "%v leads, and the configuration at %d, which is committed, has no vote for it", n, conf.index)
		}
	}
}

// checkRemovedServerQuiet checks that a server starts no election once it knows of its removal.
func (c *checker) checkRemovedServerQuiet(n *node, st *raft.Status) {
	if st.RemovedAt > 0 && (st.State == raft.PreCandidate || st.State == raft.Candidate) {
		failProgress(removedServerQuiet, "%v is a %v; it knows that it was removed at %d", n, st.State, st.RemovedAt)
	}
}

// checkRemovedServerRemembers checks that a server which takes a snapshot has not been removed. The
// snapshot would discard the configurations that included the server. After a restart, the server
// could not tell that it had ever been a member.
func (c *checker) checkRemovedServerRemembers(n *node) {
	if n.view.RemovedAt > 0 {
		failProgress(removedServerRemembers, "%v, removed at %d, takes a snapshot", n, n.view.RemovedAt)
	}
}

// checkQuorumsOverlap compares a new leader's configuration with the newest configuration that was
// committed in an earlier term. Every majority of the first must overlap every majority of the
// second.
//
// Configurations that were committed in later terms do not count. Delayed votes may elect the
// leader of an old term after all of its servers have been replaced. That is harmless, because such
// a leader can commit nothing.
func (c *checker) checkQuorumsOverlap(n *node, st *raft.Status) {
	for _, conf := range slices.Backward(c.configurations) {
		if conf.index > 0 && c.committed[conf.index-1].inTerm >= st.Term {
			continue
		}
		if canBeDisjoint(conf.Configuration, st.Configuration) {
			fail(quorumsOverlap, "%v leads term %d with %v; the configuration at %d, which is committed, has majorities apart from it", n, st.Term, st.Configuration, conf.index)
		}
		return
	}
}

// canBeDisjoint reports whether some majority of a has no server in common with some majority of b.
func canBeDisjoint(a, b raft.Configuration) bool {
	shared := 0
	for _, m := range a.Members {
		if m.Role == raft.Voter && b.IsVoter(m.ID) {
			shared++
		}
	}
	// Each majority takes its unshared voters first, and then as few shared voters as it needs.
	sharedNeeded := func(conf raft.Configuration) int {
		majority := conf.Voters()/2 + 1
		unshared := conf.Voters() - shared
		return max(0, majority-unshared)
	}
	return sharedNeeded(a)+sharedNeeded(b) <= shared
}

// checkTransportKnows checks that a server has told its transport about every peer that it may call.
// These peers are the members and, on a leader, any server that is being removed.
func (c *checker) checkTransportKnows(n *node) {
	contacts := n.replica.Raft().Contacts()
	if !slices.Equal(n.contacts.Members, contacts.Members) {
		failProgress(transportKnows, "%v may call %v; its transport was told %v", n, contacts, n.contacts)
	}
	for _, m := range n.view.Configuration.Members {
		if told, found := n.contacts.Member(m.ID); !found || told != m {
			failProgress(transportKnows, "%v uses %v; its transport was told %v", n, n.view.Configuration, n.contacts)
		}
	}
	for _, p := range n.view.Peers {
		if _, found := n.contacts.Member(p.ID); !found {
			failProgress(transportKnows, "%v sends to %s; its transport was told %v", n, p.ID, n.contacts)
		}
	}
}

// checkTimeoutNow checks a leader that tells the target of a leadership transfer to campaign.
func (c *checker) checkTimeoutNow(n, target *node, a raft.TimeoutNowArgs) {
	c.checkLeaderVoteDurable(n, a.Term)
	c.checkStep(n) // The leader may have appended entries since the last check.
	c.checkTransferTargetHasLog(n, target, a.Term)
}

// checkTransferTargetHasLog checks that the target of a leadership transfer has the leader's whole
// log. Otherwise the target could lose the election (thesis §3.10; hashicorp/raft#570).
func (c *checker) checkTransferTargetHasLog(n, target *node, term raft.Term) {
	last := n.view.log.last()
	d := &target.model.durable
	if d.term <= term && d.at(last) != n.view.log.at(last) && !c.promisesOnly {
		failProgress(transferTargetHasLog, "%v asks %v to take over at %d@%d; its disk holds %v", n, target, last, n.view.log.at(last).term, d)
	}
}

// checkLearnerCaughtUp checks that a learner becomes a voter only after it has acknowledged the
// configuration that added it (thesis §4.2.1). Acknowledgements from before an earlier removal do
// not count, because the learner's disk may be empty by now (etcd-io/raft#349).
func (c *checker) checkLearnerCaughtUp(n *node, e raft.Entry, conf raft.Configuration) {
	confs := n.view.configurations
	if len(confs) == 0 {
		return
	}
	for _, m := range conf.Members {
		previous, wasMember := confs[len(confs)-1].Member(m.ID)
		promoted := wasMember && previous.Role != raft.Voter && m.Role == raft.Voter
		if !promoted {
			continue
		}
		addedAt := memberSince(confs, m.ID)
		match := matchIndexOf(n, m.ID)
		if match < addedAt {
			failProgress(learnerCatchesUp, "%v makes %s a voter at %v; it is a member since %d, and has acknowledged what is up to %d", n, m.ID, e, addedAt, match)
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

// checkMemberMayCampaign checks a server that was removed and then added again. Once its log holds
// the newest committed configuration, the server must stop regarding itself as removed (thesis
// §4.2.3). It may be the only server that can win an election.
func (c *checker) checkMemberMayCampaign(n *node, st *raft.Status) {
	if st.RemovedAt == 0 || !c.isMember(n.id) {
		return
	}
	newest := c.configurations[len(c.configurations)-1].index
	if newest > st.RemovedAt && n.view.log.at(newest) == c.committed[newest-1].entryID {
		failProgress(memberMayCampaign, "%v believes that it was removed at %d; its log has the configuration at %d, which is committed, and in which it is", n, st.RemovedAt, newest)
	}
}
