package sim

import "dbdb/raft"

// This file checks the two rules of §5.4, on which Leader Completeness rests. A server that breaks one of
// them loses an entry only if particular crashes and elections follow, and thousands of seeds may pass
// without that sequence. So these strict checks fail at the vote or the commit itself.
//
// Every random run is strict. A script is strict only if it asks for that (see StageOptions.Strict),
// because a lesson or a counterexample must continue until the entry is lost.
//
// Both checks accept some cases in which breaking the rule can do no harm, because a variant of Raft or
// a student's correct solution may differ from dbdb there.

// checkVote checks a vote that server n has just granted. The candidate's log must be at least as
// up-to-date as n's log, including the entries that are not durable yet (§5.4.1). n.view still has the
// state from before the vote.
func (c *checker) checkVote(n *node, vote raft.Event) {
	if !c.isStrict || c.isStopped {
		return
	}
	v := &n.view
	lastIndex := v.log.last()
	lastTerm := v.log.at(lastIndex).term

	// A repeated vote was checked when it was first granted. The voter's log may have grown since.
	isRepeated := v.Term == vote.Term && v.VotedFor == vote.Peer
	// An entry of the election's term proves that the term already has its leader.
	isElectionOver := lastTerm >= vote.Term
	if isRepeated || isElectionOver {
		return
	}
	if n.hasNewerLogThan(vote.Index, vote.Of) {
		c.failInternal(electionRestriction, "%v votes for %s, whose log ends at %d@%d; its own log ends at %d@%d",
			n, vote.Peer, vote.Index, vote.Of, lastIndex, lastTerm)
	}
}

// checkCommitsOwnTerm checks entry e at index i, which is the last entry that leader n has committed in
// this step. The entry must be of the leader's term (§5.4.2). n.view still has the status from before
// the step.
func (c *checker) checkCommitsOwnTerm(n *node, i raft.Index, e entryID) {
	if !c.isStrict {
		return
	}
	// A server without e can win an election only if its last entry is of a term between e's term and
	// the leader's, as in Figure 8. So e is safe if there is no such term, or if every voter has e.
	term := n.view.Term
	hasTermBetween := e.term+1 < term
	if !hasTermBetween || c.isOwnTermOnQuorum(n, i) {
		return
	}
	for _, m := range n.view.Configuration.Members {
		if m.Role == raft.Voter && c.w.find(m.ID).diskModel.durable.at(i) != e {
			c.failInternal(commitsOwnTerm, "%v, leader of term %d, commits up to %d@%d, although that entry is of an "+
				"earlier term, and no majority has an entry of term %d", n, term, i, e.term, term)
		}
	}
}

// isOwnTermOnQuorum reports whether a majority has an entry of leader n's term after index i. The leader
// could then commit that entry, so a variant that commits less is safe too.
func (c *checker) isOwnTermOnQuorum(n *node, i raft.Index) bool {
	v := &n.view
	for later := i + 1; later <= v.log.last(); later++ {
		if e := v.log.at(later); e.term == v.Term {
			return c.durableOnQuorum(v.Configuration, later, e)
		}
	}
	return false
}
