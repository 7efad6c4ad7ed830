package lab

// A server may save its term and its vote one after the other. Between the two saves, it then seems to have a vote
// that it has never cast. So a saved vote counts only once it has settled: when the server sends or replies in that
// term, or lets time pass.

import "cmp"

const oneVoteRule = "One vote per term (§5.2)"

// checkSavedVote compares a node's term and vote with those of its previous save.
func (w *world) checkSavedVote(n *node, old State) {
	term, vote := n.saved.CurrentTerm, n.saved.VotedFor
	if term < old.CurrentTerm {
		w.fail(n, "Terms only increase (Figure 2, State)", "%v goes back from term %d to term %d.%s", n, old.CurrentTerm, term, n.restartHint())
	}
	if term > old.CurrentTerm {
		n.termBegan = w.now()
		w.recordRole(n, "follower")
	}
	if old.VotedFor == n.ID && vote != n.ID { // A leader or a candidate may restart its timer when it steps down.
		n.process.timer.mayReset(w.now())
	}
	if term == old.CurrentTerm && vote == old.VotedFor {
		return
	}
	if vote != n.ID { // A candidate may save its own vote first, and its new term next.
		w.checkVoteStays(n)
	}
	if vote != "" && vote != n.ID { // The reset for a vote comes with its save, even if the reply then lacks VoteGranted.
		n.process.timer.mayReset(w.now())
	}
	w.term(term).unsettled[n] = n.saved
	w.after(1, func() {
		if n.process.isUp() && n.saved.CurrentTerm == term { // After a crash, the vote settles when the node has restarted.
			w.settleVote(n, term)
		}
	})
}

// checkVoteStays lets a node switch its vote to the winner of the term, because no second candidate can then win.
func (w *world) checkVoteStays(n *node) {
	term, vote := n.saved.CurrentTerm, n.saved.VotedFor
	t := w.term(term)
	earlier := t.votedFor[n]
	if earlier != "" && vote != earlier && !t.isWonBy(vote) {
		w.fail(n, oneVoteRule, "%v has voted for %s in term %d, and now saves votedFor %q in the same term. Only a newer term clears a vote.%s",
			n, earlier, term, vote, n.restartHint())
	}
}

func (t *termRecord) isWonBy(id string) bool { return t.leader != nil && t.leader.ID == id }

// settleVote judges a node's last saved vote of a term.
func (w *world) settleVote(n *node, term int) {
	t := w.term(term)
	state, isUnsettled := t.unsettled[n]
	if !isUnsettled {
		return
	}
	delete(t.unsettled, n)
	isLastWord := n.process.isUp() && n.saved.CurrentTerm == term // Otherwise a crash or a newer term may have followed at once.
	if isLastWord {
		w.checkVoteStays(n)
		w.checkVoteIsNew(n, t)
	}
	if t.votedFor[n] != "" {
		return
	}
	t.votedFor[n] = state.VotedFor
	t.votedWith[n] = state.Log
	if state.VotedFor == n.ID && isLastWord {
		w.onElection(n)
	}
}

// checkVoteIsNew finds a vote that has survived from an older term.
func (w *world) checkVoteIsNew(n *node, t *termRecord) {
	term, vote := n.saved.CurrentTerm, n.saved.VotedFor
	hasAdoptedTerm := n.heardTerm == term && n.heardAt == n.termBegan
	isForCandidate := vote != n.ID && t.lastSent[link{w.nodeOf(memberNamed(vote)), n}] != nil
	mayBeOwnElection := vote == n.ID && !(hasAdoptedTerm && w.isTooEarly(n.process))
	if vote == t.votedFor[n] || isForCandidate || mayBeOwnElection {
		return
	}
	if n.heardTerm > term {
		w.fail(n, newerTermRule, "%v has got a message of term %d, but saves votedFor %q in its old term %d.", n, n.heardTerm, vote, term)
	}
	w.fail(n, "A new term begins without a vote (Figure 2, State)", "%v saves votedFor %q in term %d, in which that server has not "+
		`asked for its vote. Has a vote survived from an older term? A server that adopts a newer term must set votedFor to "".`, n, vote, term)
}

// restartHint applies to the first save of a process, which may have lost the state of its start.
func (n *node) restartHint() string {
	if n.process.hasSaved {
		return ""
	}
	return " This is its first save since it started. Does newRaft take the term, the vote and the log from the saved state?"
}

// onVoteGranted judges a reply of a node that had saved the state before when the request arrived.
func (w *world) onVoteGranted(c *call, before State) {
	n := c.to
	t := w.term(c.Term)
	if t.votedFor[n] == "" && n.saved.CurrentTerm > c.Term { // With a newer saved term, it can never vote in this term again.
		t.votedFor[n] = c.CandidateID
		t.votedWith[n] = Log{}
	}
	vote := t.votedFor[n]
	if vote == "" {
		w.fail(n, saveBeforeReplyRule, "%v grants %v its vote in term %d, but has not saved that vote.", n, c.from, c.Term)
	}
	if vote != c.CandidateID && !t.isWonBy(c.CandidateID) {
		w.fail(n, oneVoteRule, "%v grants %v its vote in term %d, in which it has voted for %s.", n, c.from, c.Term, vote)
	}
	isRepeated := before.CurrentTerm == c.Term && before.VotedFor == c.CandidateID
	if isRepeated {
		n.process.timer.mayReset(w.now())
		return
	}
	n.process.timer.mustReset(w.now(), "has granted a vote")
	own := t.votedWith[n].last()
	mayHaveGrown := t.leader != nil && own != before.Log.last() // One save may have the vote, and then the winner's entries.
	if vote == c.CandidateID && !mayHaveGrown && !c.isUpToDate(own) {
		w.failOn(own, n, "Election restriction (§5.4.1)", "%v votes for %v, whose log ends with %d@%d. Its own log ends with %v, and is more up-to-date. "+
			"Does it compare the last terms first, and with no Unlock between the comparison and the vote?",
			n, c.from, c.LastLogIndex, c.LastLogTerm, own)
	}
}

// isUpToDate compares a candidate's log with the last entry of a voter.
func (r request) isUpToDate(voter entryID) bool {
	return cmp.Or(cmp.Compare(r.LastLogTerm, voter.term), cmp.Compare(r.LastLogIndex, voter.index)) >= 0
}
