package sim

import "dbdb/raft"

// This file has the cases of TestChecksFailWhenTheirPropertyIsBroken for membership changes and
// leadership transfers. Each case begins with a committedWorld: n1, n2 and n3 are the voters, and
// entries 1@1 and 2@2 are committed and on the disk of n, which is n1.

var memberCases = []checkCase{
	{"quorum without a server of a committed one", quorumsOverlap, func(w *world, n *node) {
		leadWith(w, n, 2, "n1")
	}},
	{"quorum of too many other servers", quorumsOverlap, func(w *world, n *node) {
		leadWith(w, n, 2, "n1", "n2", "n3", "n4", "n5")
	}},
	{"quorum with one more server", noCheck, func(w *world, n *node) {
		leadWith(w, n, 2, "n1", "n2", "n3", "n4")
	}},
	{"quorum of an earlier term than the commit", noCheck, func(w *world, n *node) {
		leadWith(w, n, 1, "n1")
	}},
	{"removed leader stays", removedLeaderStepsDown, func(w *world, n *node) {
		leadWithoutVote(w, n, 2, 2)
	}},
	{"removed leader waits for the commit", noCheck, func(w *world, n *node) {
		leadWithoutVote(w, n, 3, 2)
	}},
	{"new leader has committed no own entry", noCheck, func(w *world, n *node) {
		leadWithoutVote(w, n, 2, 3)
	}},
	{"removed leader leaves early", removedLeaderWaits, func(w *world, n *node) {
		const removedAt, commitIndex = 3, 2
		w.checker.checkRemovedLeaderWaited(n, removedAt, commitIndex)
	}},
	{"removed server campaigns", removedServerQuiet, func(w *world, n *node) {
		w.checker.checkRemovedServerQuiet(n, &raft.Status{State: raft.PreCandidate, RemovedAt: 3})
	}},
	{"learner votes before it catches up", learnerCatchesUp, func(w *world, n *node) {
		promoteAddedAt(w, n, 1)
	}},
	{"learner has caught up", noCheck, func(w *world, n *node) {
		promoteAddedAt(w, n, 0)
	}},
	{"member believes an old removal", memberMayCampaign, func(w *world, n *node) {
		n.view.log = n.diskModel.durable.clone()
		believeOldRemoval(w, n)
	}},
	{"member has not heard that it was added again", noCheck, believeOldRemoval},
	{"transfer to a server without the whole log", transferTargetHasLog, func(w *world, n *node) {
		n.view.log = n.diskModel.durable.clone()
		w.checker.checkTransferTargetHasLog(n, w.nodes[1], 2)
	}},
	{"two servers change at once", configurationRules, func(w *world, n *node) {
		n.view.configurations = append(n.view.configurations, configurationAt{2, voters("n3")})
		w.checker.trackCommittedConfiguration(n, 2)
	}},
	{"one server replaces another", configurationRules, func(w *world, n *node) {
		n.view.configurations = append(n.view.configurations, configurationAt{2, voters("n1", "n2", "n4")})
		w.checker.trackCommittedConfiguration(n, 2)
	}},
}

// voters returns a configuration of these voters.
func voters(ids ...raft.NodeID) (c raft.Configuration) {
	for _, id := range ids {
		c.Members = append(c.Members, raft.Member{ID: id, Role: raft.Voter})
	}
	return c
}

// leadWith makes n the leader of a term, with a configuration of these voters.
func leadWith(w *world, n *node, term raft.Term, ids ...raft.NodeID) {
	w.checker.checkQuorumsOverlap(n, &raft.Status{Term: term, Configuration: voters(ids...)})
}

// leadWithoutVote makes n the leader of a term, with entry 2@2 committed, although the configuration at
// index removedAt removes n.
func leadWithoutVote(w *world, n *node, removedAt raft.Index, term raft.Term) {
	n.view.State = raft.Leader
	n.view.Term = term
	n.view.CommitIndex = 2
	n.view.log = n.diskModel.durable.clone()
	n.view.configurations = append(n.view.configurations, configurationAt{removedAt, voters("n2", "n3")})
	w.checker.checkRemovedLeaderStepsDown(n)
}

// promoteAddedAt makes the learner n2 a voter. It was added at this index, and has acknowledged no
// entry.
func promoteAddedAt(w *world, n *node, addedAt raft.Index) {
	c := voters("n1", "n2")
	c.Members[1].Role = raft.Learner
	n.view.configurations = []configurationAt{{addedAt, c}}
	w.checker.checkLearnerCaughtUp(n, raft.Entry{Index: 9}, voters("n1", "n2"))
}

// believeOldRemoval has n believe that it was removed at index 1, although index 2 has added it again.
func believeOldRemoval(w *world, n *node) {
	w.checker.configurations = []configurationAt{{1, voters("n2", "n3")}, {2, voters("n1", "n2", "n3")}}
	w.checker.checkMemberMayCampaign(n, &raft.Status{RemovedAt: 1})
}
