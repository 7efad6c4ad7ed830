package sim

import (
	"slices"

	"dbdb/raft"
)

// This file checks how a server behaves once it is removed from the cluster (thesis §4.2.2 and
// §4.2.3). These rules keep the cluster available, so their checks call failProgress.
//
// A server's status has a nonzero RemovedAt if the server knows that its removal is committed. n.view
// is the checker's copy of server n's status, log and configurations.

// checkRemovedLeaderWaited checks a leader that steps down because it is no longer a voter. The
// configuration that removes the leader must be committed by then (thesis §4.2.2). Otherwise the
// next leader might lack that configuration, and undo the removal.
func (c *checker) checkRemovedLeaderWaited(n *node, confIndex, commit raft.Index) {
	if confIndex > commit {
		failProgress(removedLeaderWaits, "%v steps down for the configuration at %d; it has committed %d",
			n, confIndex, commit)
	}
}

// checkRemovedLeaderStepsDown checks, after a Flush, that a removed leader has stepped down. A
// leader must be a voter in its newest committed configuration, or in a later configuration.
//
// A new leader is exempt until it has committed an entry of its own term. Its knowledge may be out
// of date: the configuration that made it a voter may be known only to other servers.
func (c *checker) checkRemovedLeaderStepsDown(n *node) {
	v := &n.view
	hasCommittedOwnEntry := v.log.at(v.CommitIndex).term == v.Term
	if v.State != raft.Leader || !hasCommittedOwnEntry {
		return
	}
	for _, conf := range slices.Backward(v.configurations) {
		if conf.IsVoter(n.id) {
			return
		}
		if conf.index <= v.CommitIndex {
			failProgress(removedLeaderStepsDown,
				"%v leads, and the configuration at %d, which is committed, has no vote for it",
				n, conf.index)
		}
	}
}

// checkRemovedServerQuiet checks that a server starts no election once it knows of its removal. Its
// higher terms could otherwise depose the cluster's leader again and again.
func (c *checker) checkRemovedServerQuiet(n *node, st *raft.Status) {
	campaigns := st.State == raft.PreCandidate || st.State == raft.Candidate
	if st.RemovedAt > 0 && campaigns {
		failProgress(removedServerQuiet, "%v is a %v; it knows that it was removed at %d",
			n, st.State, st.RemovedAt)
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

// checkMemberMayCampaign checks a server that was removed and then added again. Once its log holds
// the newest committed configuration, the server must stop regarding itself as removed (thesis
// §4.2.3). It may be the only server that can win an election.
func (c *checker) checkMemberMayCampaign(n *node, st *raft.Status) {
	if st.RemovedAt == 0 || !c.isMember(n.id) {
		return
	}
	newest := newestConfiguration(c.configurations).index
	wasAddedAgain := newest > st.RemovedAt
	if wasAddedAgain && n.view.log.at(newest) == c.committed[newest-1].entryID {
		failProgress(memberMayCampaign,
			"%v believes that it was removed at %d; "+
				"its log has the configuration at %d, which is committed, and in which it is",
			n, st.RemovedAt, newest)
	}
}
